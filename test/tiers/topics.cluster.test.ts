import assert from 'node:assert/strict'
import { after, before, beforeEach, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { Later } from '../../src/clients/copy/patience.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { targetAt } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { until, within } from '../harness/until.ts'

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000]
const TIERED = {
  'remote.storage.enable': 'true',
  'local.retention.ms': `${HOUR_MS}`,
  'retention.ms': `${30 * DAY_MS}`,
}

let cluster: Cluster
let kafka: Kafka
before(async () => {
  cluster = await startCluster({ brokers: 3 })
  kafka = new Kafka({ logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 }, brokers: cluster.brokers })
})
beforeEach(() => cluster.reset())
after(() => cluster?.stop())

const api = (method: string, path: string, body?: object) =>
  ask(method, `${cluster.restUrl}/api/v1/metadata${path}`, body)
const logOf = async (topic: string) => (await api('GET', `/topics/${topic}/logs`)).body.partitions[0] ?? {}
const valuesOf = async (topic: string) => (await cluster.records(topic)).map(({ value }) => value)

/** Lets time pass until the leader has nothing before this offset on its disk. */
function evicted(topic: string, offset: number): Promise<unknown> {
  return until(`${topic} is evicted`, async () => {
    await cluster.advance(HOUR_MS)
    return (await logOf(topic)).localStartOffset >= offset
  })
}

async function consumed(topic: string, count: number): Promise<string[]> {
  const [consumer, values, done] = [
    kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 }),
    [] as string[],
    Promise.withResolvers<void>(),
  ]
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => void (values.push(`${message.value}`) === count && done.resolve()),
  })
  await within('all records are consumed', done.promise).finally(() => consumer.disconnect())
  return values
}

test('a consumer reads both tiers, also from the next leader, and misses aborted records', async () => {
  await cluster.createTopic('orders', { config: TIERED })
  const producer = kafka.producer({ transactionalId: 'till', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  for (const [value, end] of [
    ['a', 'commit'],
    ['aborted', 'abort'],
    ['b', 'commit'],
  ] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'orders', messages: [{ value }] })
    await transaction[end]()
  }
  await producer.disconnect()
  await evicted('orders', 6)
  await (await cluster.leader('orders')).kill()
  await cluster.produce('orders', { value: 'c' })

  assert.deepEqual(await consumed('orders', 3), ['a', 'b', 'c'])
  const { startOffset, records } = await logOf('orders')
  assert.deepEqual([startOffset, records], [0, 3])
})

test('each time finds the same offset as in an untiered twin, also after a deletion', async () => {
  const now = Date.now()
  const times = [5, 1, 9, 3, 7, 12, 2, 11].map(second => now - 60_000 + 1_000 * second)
  await cluster.createTopic('tiered', { config: TIERED })
  await cluster.createTopic('twin', { config: { 'retention.ms': '-1' } })
  for (let at = 0; at < times.length; at += 2) {
    const records = times.slice(at, at + 2).map(timestamp => ({ value: 'x', timestamp }))
    for (const topic of ['tiered', 'twin']) await cluster.produce(topic, ...records)
    if (at < 6) await evicted('tiered', at + 2)
  }
  const admin = kafka.admin()
  await admin.connect()
  for (const topic of ['tiered', 'twin']) await admin.fetchTopicOffsets(topic)
  for (const start of [0, 3]) {
    for (const topic of ['tiered', 'twin'])
      await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: `${start}` }] })
    for (const time of times.flatMap(one => [one, one + 1]))
      assert.deepEqual(
        await admin.fetchTopicOffsetsByTimestamp('tiered', time),
        await admin.fetchTopicOffsetsByTimestamp('twin', time),
      )
  }
  await admin.disconnect()
})

test('in an outage, producers go on, nothing is evicted, and the cause is named', async () => {
  await cluster.createTopic('orders', { config: TIERED })
  const outage = await cluster.failBucket()
  await cluster.produce('orders', { value: 'a' })
  await until('the cause is named', async () => {
    await cluster.advance(HOUR_MS)
    return /tiered storage of orders-0 fails.*the bucket is down/.test(
      JSON.stringify((await api('GET', '/explain')).body),
    )
  })
  assert.deepEqual(await valuesOf('orders'), ['a'])
  const refused = await api('POST', '/topics', {
    topicName: 'more',
    numPartitions: 1,
    replicationFactor: 1,
    config: TIERED,
  })
  assert.match(
    refused.body.error.message,
    /more cannot have remote.storage.enable=true: broker \d: .*the bucket is down/,
  )

  await outage.heal()
  await evicted('orders', 1)
  assert.deepEqual(await valuesOf('orders'), ['a'])
})

test('retention covers both tiers, and a future timestamp pins no file', async () => {
  await cluster.createTopic('orders', {
    config: { ...TIERED, 'message.timestamp.after.max.ms': `${1_000 * DAY_MS}` },
  })
  await cluster.produce('orders', { value: 'old' })
  await evicted('orders', 1)
  await cluster.produce('orders', { value: 'future', timestamp: Date.now() + 900 * DAY_MS })
  await evicted('orders', 2)
  await cluster.advance(31 * DAY_MS)
  assert.deepEqual(await valuesOf('orders'), ['future'])
})

test('switching off needs a confirmation, and keeps what is on the disk', async () => {
  await cluster.createTopic('orders', { config: TIERED })
  await cluster.produce('orders', { value: 'remote' })
  await evicted('orders', 1)
  await cluster.produce('orders', { value: 'local' })
  const off = { 'remote.storage.enable': 'false' }
  assert.match(
    (await api('PATCH', '/topics/orders', { config: off })).body.error.message,
    /remote.log.delete.on.disable=true/,
  )
  assert.equal(
    (await api('PATCH', '/topics/orders', { config: { ...off, 'remote.log.delete.on.disable': 'true' } }))
      .status,
    200,
  )
  await until('the log begins on the disk', async () => (await logOf('orders')).startOffset === 1)
  assert.deepEqual(await valuesOf('orders'), ['local'])
})

test('a queue reads events that are only in the bucket', async () => {
  await cluster.createTopic('mail', { partitions: 1 })
  await api('PATCH', '/topics/mail', { config: TIERED })
  await cluster.produce('mail', { value: '"hello"' })
  await evicted('mail', 1)
  await cluster.createQueue('mail')
  const { body } = await ask('POST', `${cluster.urls[0]}/api/v1/storage/queues/mail/receive`, {
    worker: 'w',
    waitMs: 30_000,
  })
  assert.deepEqual(
    body.records.map(({ value }: { value: string }) => value),
    ['"hello"'],
  )
})

test('a copy waits for the bucket of its target, and its topic stays tiered', async t => {
  const target = targetAt(cluster.restUrl)
  t.after(() => target.close())
  const topic = { name: 'copied', origin: 'there', partitions: 1, replicationFactor: 1, config: TIERED }
  const outage = await cluster.failBucket()
  await assert.rejects(
    target.ensure(topic, true),
    error => error instanceof Later && /the bucket is down/.test(error.message),
  )
  await outage.heal()
  await target.ensure(topic, true)
  assert.equal((await target.topics()).get('copied')!.config['remote.storage.enable'], 'true')
})
