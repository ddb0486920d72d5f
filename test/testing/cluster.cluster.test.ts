import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, beforeEach, describe, test } from 'node:test'
import { inspect, promisify } from 'node:util'
import { Admin, Producer, stringSerializers } from '@platformatic/kafka'
import { CompressionTypes, type ConsumerConfig, type EachMessageHandler, Kafka, logLevel } from 'kafkajs'
import { fetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import {
  type ApiName,
  type Cluster,
  type ClusterOptions,
  type KafkaErrorName,
  startCluster,
} from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

function clientOf(cluster: Cluster, clientId = 'test'): Kafka {
  return new Kafka({
    clientId,
    brokers: cluster.brokers,
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 20 },
  })
}

/** A service that reads orders and writes a bill for each. */
async function startBilling(cluster: Cluster, more?: Partial<ConsumerConfig>): Promise<AsyncDisposable> {
  const kafka = clientOf(cluster, 'billing')
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 50, ...more })
  const producer = kafka.producer()
  await Promise.all([consumer.connect(), producer.connect()])
  await consumer.subscribe({ topics: ['orders'], fromBeginning: true })

  const eachMessage: EachMessageHandler = async ({ message }) => {
    await producer.send({ topic: 'bills', messages: [{ key: message.key, value: 'billed' }] })
  }
  await consumer.run({ eachMessage })

  return {
    async [Symbol.asyncDispose]() {
      await Promise.all([consumer.disconnect(), producer.disconnect()])
    },
  }
}

describe('a cluster of one broker', () => {
  let cluster: Cluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster?.stop())
  beforeEach(() => cluster.reset())

  test('a service is tested by what it reads and writes', async () => {
    await cluster.createTopic('orders', { partitions: 3 })
    await cluster.createTopic('bills')
    await using _billing = await startBilling(cluster, { sessionTimeout: 5_999, heartbeatInterval: 100 })
    await cluster.produce('orders', { key: 'o-1', value: '{"sum":12}' }, { key: 'o-2', value: '{"sum":7}' })
    await cluster.consumed('billing')
    const bills = await cluster.records('bills')
    assert.deepEqual(bills.map(({ key }) => key).sort(), ['o-1', 'o-2'])
  })

  test('an answer gets lost: a producer without idempotence writes twice, one with it does not', async () => {
    await cluster.createTopic('bills')
    for (const [idempotent, expected] of [
      [false, 2],
      [true, 3],
    ] as const) {
      await using fault = await cluster.fail('Produce', { topic: 'bills', drop: 'after' })
      const producer = clientOf(cluster).producer({ idempotent, maxInFlightRequests: 1 })
      await producer.connect()
      await producer.send({ topic: 'bills', messages: [{ value: 'x' }] })
      await producer.disconnect()
      assert.equal(await fault.hits(), 1)
      assert.equal((await cluster.records('bills')).length, expected)
    }
  })

  test('a fault meets the requests that it names, as often as it says, and no others', async () => {
    await cluster.createTopic('a')
    await cluster.createTopic('b')
    const fault = await cluster.fail('Produce', { topic: 'a', clientId: 'unlucky', times: 2, drop: 'before' })
    const [lucky, unlucky] = [clientOf(cluster, 'lucky').producer(), clientOf(cluster, 'unlucky').producer()]
    await Promise.all([lucky.connect(), unlucky.connect()])
    const messages = [{ value: 'x' }]
    await lucky.send({ topic: 'a', messages })
    await unlucky.send({ topic: 'b', messages })
    assert.equal(await fault.hits(), 0)
    await unlucky.send({ topic: 'a', messages })
    assert.equal(await fault.hits(), 2)
    const seen = (await cluster.requests('Produce')).map(({ clientId, topics }) => `${clientId} to ${topics}`)
    assert.deepEqual(seen, ['lucky to a', 'unlucky to b', ...Array(3).fill('unlucky to a')])
    await Promise.all([lucky.disconnect(), unlucky.disconnect()])
  })

  test('records come as they were written, whoever wrote them', async () => {
    await cluster.createTopic('t', { partitions: 2 })
    const positions = await cluster.produce(
      't',
      { key: 'k', value: 'v', headers: { from: 'here' }, partition: 1, timestamp: 1_000 },
      { value: null, partition: 1 },
      { value: Uint8Array.of(0xff), partition: 0 },
    )
    assert.deepEqual(positions, [
      { partition: 1, offset: 0 },
      { partition: 1, offset: 1 },
      { partition: 0, offset: 0 },
    ])
    const producer = clientOf(cluster).producer()
    await producer.connect()
    const messages = [{ value: 'small', partition: 0, headers: { zipped: 'yes' } }]
    await producer.send({ topic: 't', compression: CompressionTypes.GZIP, messages })
    await producer.disconnect()
    const [bytes, zipped, first, second] = await cluster.records('t')
    assert.deepEqual(bytes!.valueBytes, Uint8Array.of(0xff))
    assert.deepEqual([zipped!.value, zipped!.headers], ['small', { zipped: 'yes' }])
    assert.deepEqual(
      [first!.key, first!.value, first!.headers, first!.timestamp],
      ['k', 'v', { from: 'here' }, 1_000],
    )
    assert.deepEqual([second!.key, second!.value, second!.valueBytes], [null, null, null])
  })

  test('who waits in vain hears what there was instead', async () => {
    await cluster.createTopic('bills')
    await cluster.produce('bills', { key: 'o-1', value: 'billed' })
    const withinMs = 50
    await assert.rejects(
      cluster.records('bills', { atLeast: 2, withinMs }),
      /waited 50 ms: bills has 1 records of 2:\n {2}0:0 o-1: billed\nLast in the cluster:\n.*topic bills created/s,
    )
    await assert.rejects(
      cluster.consumed('billing', { withinMs }),
      /group billing is not done: it has not come yet\ntopic bills has 1 records\n {2}0:0 o-1: billed\nGroups: none/,
    )
    await assert.rejects(cluster.createTopic('bills'), /bills exists already/)
    await assert.rejects(
      cluster.produce('bills', { value: 'x', partition: 1 }),
      /topic bills has no partition 1: it has 1/,
    )
    await assert.rejects(cluster.broker(7).kill(), /there is no broker 7; the cluster has 1/)
  })

  test('after a reset there is nothing: no topic, no group, no fault, no quota', async () => {
    await cluster.createTopic('orders')
    await cluster.createTopic('bills')
    await using _billing = await startBilling(cluster)
    await cluster.produce('orders', { value: 'x' })
    await cluster.consumed('billing')
    const quotas = new Admin({ clientId: 'test', bootstrapBrokers: cluster.brokers })
    const slow = { entityType: 'client-id', entityName: 'slow' } as const
    const ops = [{ key: 'producer_byte_rate', value: 1, remove: false } as const]
    await quotas.alterClientQuotas({ entries: [{ entities: [slow], ops }] })
    await cluster.fail('ListGroups', { drop: 'before', times: 1_000 })
    await cluster.reset()
    const components = [{ entityType: slow.entityType, matchType: 0, match: slow.entityName }] as const
    assert.deepEqual(await quotas.describeClientQuotas({ components: [...components] }), [])
    await quotas.close()
    const admin = clientOf(cluster).admin()
    await admin.connect()
    assert.deepEqual([await admin.listTopics(), (await admin.listGroups()).groups], [[], []])
    await admin.disconnect()
  })
})

test('an error has the line of the test that it comes from, and is printed once', async () => {
  await using cluster = await startCluster({ topics: { bills: 1 } })
  const error = await cluster.records('bills', { atLeast: 1, withinMs: 0 }).catch((caught: Error) => caught)
  const printed = inspect(error)
  assert.match(printed, /^Error: .*bills has 0 records of 1[\s\S]*cluster\.cluster\.test\.ts/)
  assert.equal(printed.split('Last in the cluster').length, 2)
})

test('after a reset a consumer of before sees no record of before, and none that belongs to others', async () => {
  await using cluster = await startCluster({ topics: { orders: 1 } })
  const consumer = clientOf(cluster).consumer({ groupId: 'billing', maxWaitTimeInMs: 50 })
  const read: string[] = []
  await consumer.connect()
  await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
  await cluster.produce('orders', { value: 'before' })
  await cluster.consumed('billing')
  await cluster.reset()
  await cluster.createTopic('orders')
  await cluster.produce('orders', { value: 'after' })
  await cluster.consumed('billing', { withinMs: 60_000 })
  await consumer.disconnect()
  assert.deepEqual(read, ['before', 'after'])
})

test('after a reset, who reads on from before gets an error', async () => {
  await using cluster = await startCluster({ topics: { orders: 1 } })
  await cluster.produce('orders', { value: 'before' })
  const client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
  const readOn = async (): Promise<number> => {
    const wanted = { partition: 0, currentLeaderEpoch: -1, fetchOffset: 1, lastFetchedEpoch: -1 }
    const partitions = [{ ...wanted, logStartOffset: -1, partitionMaxBytes: 1_000 }]
    const { topics } = await client.ask(fetch, 11, {
      replicaId: -1,
      replicaState: { replicaId: -1, replicaEpoch: -1 },
      rackId: '',
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: 1_000,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      forgottenTopics: [],
      topics: [{ name: 'orders', topicId: NO_UUID, partitions }],
    })
    return topics[0]!.partitions[0]!.errorCode
  }
  assert.equal(await readOn(), KAFKA_ERRORS.NONE)
  await cluster.reset()
  assert.equal(await readOn(), KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION)
  await cluster.createTopic('orders')
  assert.equal(await readOn(), KAFKA_ERRORS.OFFSET_OUT_OF_RANGE)
  client.close()
})

test('a test that holds up its thread disturbs nobody in the cluster', async () => {
  await using cluster = await startCluster({ brokers: 3, topics: { orders: 1 } })
  const leader = await cluster.leader('orders')
  // This lasts longer than the cluster waits for a silent broker.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_000)
  await cluster.settled({ withinMs: 0 })
  assert.equal((await cluster.leader('orders')).id, leader.id)
})

test('the leader is killed: writes go on, nothing that was acknowledged is lost, and it comes back', async () => {
  await using cluster = await startCluster({ brokers: 3, topics: { orders: 1 } })
  const producer = new Producer({
    clientId: 'shop',
    bootstrapBrokers: cluster.brokers,
    serializers: stringSerializers,
    retries: 100,
    retryDelay: 20,
  })
  const send = (value: string) => producer.send({ messages: [{ topic: 'orders', value }] })
  await send('before')
  const leader = await cluster.leader('orders')
  await leader.kill()
  await send('after')
  assert.notEqual((await cluster.leader('orders')).id, leader.id)
  await leader.start()
  await cluster.settled()
  const values = (await cluster.records('orders')).map(({ value }) => value)
  assert.deepEqual(values, ['before', 'after'])
  await producer.close()
})

test('brokers that are killed: nobody waits for ever, groups come all the same, and a reset starts them', async () => {
  await using cluster = await startCluster({ brokers: 3, topics: { orders: 1, bills: 1 } })
  const leader = await cluster.leader('orders')
  const values = Array.from({ length: 200 }, (_, i) => `${i}`)
  await Promise.all([cluster.produce('orders', ...values.map(value => ({ value }))), leader.kill()])
  assert.deepEqual(
    (await cluster.records('orders')).map(({ value }) => value),
    values,
  )

  await cluster.produce('orders', { value: 'last' })
  {
    await using _billing = await startBilling(cluster)
    await cluster.consumed('billing', { withinMs: 150_000 })
  }

  for (const id of [1, 2, 3]) if (id !== leader.id) await cluster.broker(id).kill()
  await assert.rejects(cluster.settled({ withinMs: 50 }), /not settled: .* is led by/)
  await cluster.reset()
  await cluster.createTopic('orders')
  await cluster.produce('orders', { value: 'anew' })
})

test('who forgets to stop a cluster does not wait for it, and may stop it twice', async () => {
  const file = join(tmpdir(), `dmq-forgotten-${process.pid}.mjs`)
  const source = new URL('../../src/testing/index.ts', import.meta.url)
  writeFileSync(
    file,
    `import { startCluster } from '${source}'
     const stopped = await startCluster()
     await Promise.all([stopped.stop(), stopped.stop()])
     await stopped.records('t').catch(error => console.log(error.message))
     const cluster = await startCluster({ topics: { orders: 1 } })
     await cluster.produce('orders', new Proxy({ value: 'x' }, {})).catch(error => console.log(error.message))
     console.log('the end')`,
  )
  // The thread of the clusters writes no coverage.
  const coverage = mkdtempSync(join(tmpdir(), 'dmq-coverage-'))
  const env = { ...process.env, NODE_V8_COVERAGE: coverage }
  const { stdout } = await promisify(execFile)(process.execPath, [file], { env })
  assert.equal(readdirSync(coverage).length, 1)
  assert.match(stdout, /^the cluster is stopped\n.* could not be cloned\.\nthe end\n$/)
})

test('clients that are still connected when a cluster stops are named', async () => {
  const cluster = await startCluster({ topics: { orders: 1 } })
  const producer = clientOf(cluster, 'forgetful').producer()
  await producer.connect()
  const warned = once(process, 'warning')
  await cluster.stop()
  const [warning] = (await warned) as [Error]
  assert.match(warning.message, /stopped while clients were connected: forgetful\. Disconnect them first/)
  await producer.disconnect()
})

test("configs have Kafka's names, and are there again after a reset", async () => {
  await using cluster = await startCluster({
    config: {
      'message.max.bytes': '1000',
      'num.partitions': '4',
      'auto.create.topics.enable': 'true',
      'group.initial.rebalance.delay.ms': '1',
    },
  })
  const kafka = new Kafka({
    brokers: cluster.brokers,
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
    connectionTimeout: 60_000,
  })
  for (const _round of [1, 2]) {
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    await Promise.all([admin.connect(), producer.connect()])
    const send = (bytes: number) =>
      producer.send({ topic: 'made', messages: [{ value: Buffer.alloc(bytes) }] })
    await send(10)
    await assert.rejects(send(1_000), /larger than the max message size/)
    const { topics } = await admin.fetchTopicMetadata({ topics: ['made'] })
    assert.equal(topics[0]!.partitions.length, 4)
    await Promise.all([admin.disconnect(), producer.disconnect()])
    await cluster.reset()
  }
})

test('an option that cannot be is told at once, and before that by the compiler', async () => {
  // @ts-expect-error There is no such option.
  const wrong = { broker: 3 } satisfies ClusterOptions
  // @ts-expect-error There is no such request.
  const api = 'produce' satisfies ApiName
  // @ts-expect-error There is no such error.
  const error = 'NOT_A_LEADER' satisfies KafkaErrorName
  assert.ok(wrong && api && error)
  await assert.rejects(startCluster({ brokers: 0 }), /brokers is 0; expected a whole number from 1 to 9/)
  await assert.rejects(startCluster({ controllers: 2 }), /controllers is 2; expected 1, 3 or 5/)
  await assert.rejects(
    startCluster({ config: { 'retention.ms': '1' } }),
    /brokers have no config retention.ms; similar ones are ([\w.-]+, ){0,4}log.retention.ms/,
  )
  await assert.rejects(startCluster({ topics: { 'no name': 1 } }), /no name/)
  await assert.rejects(startCluster({ topics: { orders: 0 } }), /topic numPartitions: must be >= 1/)
  const list = ['orders'] as unknown as Record<string, number>
  await assert.rejects(startCluster({ topics: list }), /topics is \[ 'orders' \]; expected .* by name/)
})

test('what JavaScript lets pass is refused with what is expected', async () => {
  await assert.rejects(startCluster({ broker: 3 } as object), /a cluster has no 'broker'; it has brokers, /)
  const topics = { orders: { partition: 3 } } as ClusterOptions['topics'] & object
  await assert.rejects(startCluster({ topics }), /a topic has no 'partition'; it has partitions, /)
  await using cluster = await startCluster({ topics: { orders: 1 } })
  const any = cluster as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>
  const refused: [method: string, args: unknown[], why: RegExp][] = [
    ['produce', ['orders', 'hello'], /a record is { key, value, .* }; this is none: 'hello'/],
    ['produce', ['orders', [{ value: 'x' }]], /a record is .*; this is none: \[ { value: 'x' } \]/],
    ['produce', ['orders', { vlaue: 'x' }], /a record has no 'vlaue'; it has key, value, /],
    ['produce', ['orders', { key: 1 }], /key is 1; expected a text, bytes or null/],
    ['createTopic', ['a', 3], /a topic is { partitions, /],
    ['fail', ['Produce', { topics: 'a' }], /a failure has no 'topics'; it has topic, /],
    ['records', ['orders', { atleast: 1 }], /a query has no 'atleast'/],
    ['consumed', ['billing', 1_000], /a wait is { withinMs }/],
    ['advance', ['1d'], /ms is '1d'; expected a number of milliseconds/],
  ]
  for (const [method, args, why] of refused) await assert.rejects(any[method]!(...args), why)
  await assert.rejects(cluster.records('order', { withinMs: 50 }), /waited 50 ms: .*order/)
  assert.deepEqual(await cluster.records('orders'), [])
})

test('records that brokers do not take are refused here as well', async () => {
  const config = { 'cleanup.policy': 'compact', 'max.message.bytes': '100' }
  await using cluster = await startCluster({ topics: { prices: { config } } })
  await assert.rejects(
    cluster.produce('prices', { value: 'x' }),
    /prices does not take this record: .*compacted/,
  )
  const large = { key: 'k', value: 'x'.repeat(100) }
  await assert.rejects(cluster.produce('prices', large), /max\.message\.bytes of the topic is 100/)
  await cluster.produce('prices', { key: 'k', value: 'x' })
})
