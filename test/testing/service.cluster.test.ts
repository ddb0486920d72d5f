import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { dmq } from '../harness/cli.ts'

/** Tests what the tests of a service need beside records. */
const withinMs = 120_000

async function consumerOf({ brokers }: Cluster, seen: string[] = []) {
  const consumer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).consumer({
    groupId: 'billing',
    maxWaitTimeInMs: 50,
  })
  await consumer.connect()
  await consumer.subscribe({ topics: ['orders'] })
  void consumer.run({ eachMessage: async ({ message }) => void seen.push(`${message.value}`) })
  return { [Symbol.asyncDispose]: () => consumer.disconnect() }
}

test('what is written once a group is assigned reaches a consumer that begins at the end', async () => {
  await using cluster = await startCluster({ topics: { orders: 2 } })
  await assert.rejects(cluster.assigned('billing', { withinMs: 10 }), /it has not come yet/)
  assert.deepEqual(await cluster.committed('billing'), [])
  // The consumer has its partitions long before it knows their ends.
  await cluster.fail('ListOffsets', { delayMs: 200 })
  const seen: string[] = []
  await using _ = await consumerOf(cluster, seen)
  await cluster.assigned('billing', { withinMs })
  await cluster.produce('orders', { value: 'a', partition: 1 })
  await cluster.consumed('billing', { withinMs })

  assert.deepEqual(seen, ['a'])
  assert.deepEqual(await cluster.committed('billing'), [{ topic: 'orders', partition: 1, offset: 1 }])
  await assert.rejects(cluster.assigned('billing', { members: 2, withinMs: 10 }), /it has 1 members of 2/)
})

test('a consumer that joined too late is named as the cause', async () => {
  await using cluster = await startCluster({ topics: { orders: 1 } })
  await cluster.produce('orders', { value: 'early' })
  await using _ = await consumerOf(cluster)
  await cluster.assigned('billing', { withinMs })
  await assert.rejects(
    cluster.consumed('billing', { withinMs: 10 }),
    /0:0 null: early\nIt joined too late for them.*cluster\.assigned/,
  )
})

test('a reset can keep the first topics, empty and as they were; a topic can be deleted', async () => {
  await using cluster = await startCluster({
    topics: { orders: { partitions: 2, config: { 'retention.ms': '1d' } }, bills: 1 },
  })
  await cluster.createTopic('later')
  await cluster.produce('orders', { value: 'old' })
  await cluster.deleteTopic('bills')
  await assert.rejects(cluster.records('bills', { withinMs: 0 }), /there is no topic bills/)
  await assert.rejects(cluster.deleteTopic('bills'), /"bills" does not exist/)

  await assert.rejects(cluster.reset({ topics: true } as never), /a reset has no 'topics'; it has keepTopics/)
  await cluster.reset({ keepTopics: true })
  const topics = JSON.parse(await dmq([cluster.restUrl], 'topic', 'list', '--json'))
  assert.deepEqual(
    topics.map(({ topicName }: { topicName: string }) => topicName),
    ['bills', 'orders'],
  )
  assert.deepEqual(await cluster.produce('orders', { partition: 1 }, { partition: 0 }), [
    { partition: 1, offset: 0 },
    { partition: 0, offset: 0 },
  ])
  assert.ok((await cluster.logs()).some(line => /^metadata node 1001: .*later/.test(line)))
})

test('repeated and binary headers are there, and whole records compare as before', async () => {
  await using cluster = await startCluster({ topics: { orders: 1 } })
  const headers = [
    { name: 'via', value: Uint8Array.of(0xff) },
    { name: 'none', value: null },
    { name: 'via', value: 'b' },
  ]
  await cluster.produce('orders', { headers, timestamp: 5 })
  const [record] = await cluster.records('orders')
  assert.deepEqual(record!.headerList, [
    { name: 'via', value: '\ufffd', valueBytes: Uint8Array.of(0xff) },
    { name: 'none', value: null, valueBytes: null },
    { name: 'via', value: 'b', valueBytes: Uint8Array.of(98) },
  ])
  await cluster.produce('orders', { headers: record!.headerList })
  assert.deepEqual(
    (await cluster.records('orders'))[1]!.headerList,
    record!.headerList,
    'a copy keeps the bytes',
  )
  const empty = { key: null, value: null, keyBytes: null, valueBytes: null }
  assert.deepEqual(record, {
    partition: 0,
    offset: 0,
    timestamp: 5,
    headers: { via: 'b', none: '' },
    ...empty,
  })
})

test('brokers listen at the host that is given, and tell clients the name that is given', async () => {
  await using cluster = await startCluster({ host: '0.0.0.0', advertisedHost: 'localhost' })
  const port = cluster.brokers[0]!.replace('localhost:', '')
  const admin = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING }).admin()
  const { brokers } = await admin.describeCluster().finally(() => admin.disconnect())
  assert.deepEqual(brokers, [{ nodeId: 1, host: 'localhost', port: Number(port) }])
  assert.ok((await cluster.logs()).some(line => line.includes('listener KAFKA at 0.0.0.0')))
  await assert.rejects(
    startCluster({ host: 'localhost:9092' }),
    /expected a name or an address, without a port/,
  )
})

test('under a runner that ends a test after 5 s, a wait says its reason early, and goes on', async t => {
  await using cluster = await startCluster({ topics: { orders: 1 } })
  process.env.VITEST = 'true'
  t.after(() => delete process.env.VITEST)
  const told = Promise.withResolvers<string>()
  t.mock.method(console, 'warn', told.resolve)
  const waiting = cluster.records('orders', { atLeast: 1 })
  assert.match(await told.promise, /^dmq\/testing still waits after 2000 ms: orders has 0 records of 1/)
  await cluster.produce('orders', { value: 'late' })
  assert.equal((await waiting).length, 1)
})
