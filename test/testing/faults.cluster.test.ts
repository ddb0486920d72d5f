import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { partitionOfKey } from '../../src/shared/protocol/kafka/partitioner.ts'
import { SERVED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import { type Cluster, type Fault, startCluster } from '../../src/testing/index.ts'
import type { ApiName } from '../../src/testing/types.ts'
import { ask } from '../harness/http.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

function clientOf(cluster: Cluster, clientId = 'test'): Kafka {
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 20 }
  return new Kafka({ clientId, brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry })
}

async function send(cluster: Cluster, value: string, topic = 'orders'): Promise<void> {
  const producer = clientOf(cluster).producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const sending = producer.send({ topic, messages: [{ value }] })
  await sending.finally(() => producer.disconnect())
}

const valuesIn = async (cluster: Cluster): Promise<(string | null)[]> =>
  (await cluster.records('orders')).map(({ value }) => value)

describe('three brokers', () => {
  let cluster: Cluster
  before(async () => {
    cluster = await startCluster({ brokers: 3 })
  })
  beforeEach(async () => {
    await cluster.reset()
    await cluster.createTopic('orders')
  })
  after(() => cluster?.stop())

  test('a leader stands still, and another takes over; when it goes on, it leads no more', async () => {
    const leader = await cluster.leader('orders')
    const producer = clientOf(cluster).producer()
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ value: 'before' }] })
    await leader.pause()
    const late = producer.send({ topic: 'orders', messages: [{ value: 'late' }] })
    await cluster.produce('orders', { value: 'meanwhile' })
    assert.notEqual((await cluster.leader('orders')).id, leader.id)

    await leader.resume()
    await late
    await cluster.settled()
    assert.deepEqual(await valuesIn(cluster), ['before', 'meanwhile', 'late'])
    await producer.disconnect()
  })

  test('a broker is cut off from the others, and is in sync again when it is not', async () => {
    const leader = await cluster.leader('orders')
    const cut = await cluster.cut(leader.id)
    await cluster.produce('orders', { value: 'meanwhile' })
    const next = await cluster.leader('orders')
    assert.notEqual(next.id, leader.id)
    await cut.heal()
    await cluster.settled()

    // The healed broker has all records, so it can take over.
    await next.kill()
    await cluster.produce('orders', { value: 'after' })
    assert.deepEqual(await valuesIn(cluster), ['meanwhile', 'after'])
  })

  test('a broker that has not yet heard of its successor is not named as the leader', async () => {
    await cluster.createTopic('spread', { partitions: 3 })
    const leaders = () => Promise.all([0, 1, 2].map(async id => (await cluster.leader('spread', id)).id))
    assert.ok((await leaders()).includes(1))
    const cut = await cluster.cut(1)
    const successors = await leaders()
    const [, healed] = await Promise.all([cut.heal(), leaders()])
    assert.deepEqual(healed, successors)
  })

  test('with too few in sync a write fails in time, and who stood still can be cut off later', async () => {
    const leader = await cluster.leader('orders')
    const others = [1, 2, 3].filter(id => id !== leader.id)
    await cluster.broker(others[0]!).pause()
    await cluster.broker(others[0]!).resume()
    await cluster.settled()
    for (const id of others) await cluster.cut(id)
    // The error is the same whether or not the leader already knows that it is alone.
    await assert.rejects(cluster.produce('orders', { value: 'x' }), /too few/)
  })

  test('a broker that goes on after a pause counts for a new topic, though it was taken for gone', async () => {
    const leader = await cluster.leader('orders')
    await leader.pause()
    assert.notEqual((await cluster.leader('orders')).id, leader.id)
    await leader.resume()
    await cluster.createTopic('everywhere', { replicas: 3 })
    await assert.rejects(cluster.createTopic('more', { replicas: 4 }), /needs 4 brokers/)
  })

  test('a reset heals what is cut, and wakes who stands still', async () => {
    await cluster.cut(1, 2)
    await cluster.broker(3).pause()
    await cluster.reset()
    await cluster.createTopic('orders')
    await cluster.settled()
    await send(cluster, 'anew')
  })
})

test('the controller is killed: another one decides, and it comes back with what it had', async () => {
  await using cluster = await startCluster({ brokers: 1, controllers: 3, topics: { orders: 1 } })
  const killed = await cluster.controller()
  await killed.kill()
  await cluster.createTopic('bills')
  const next = await cluster.controller()
  assert.notEqual(next.id, killed.id)

  // Two of three controllers are a majority. The one that was killed is now one of them.
  await killed.start()
  await next.kill()
  await cluster.createTopic('more')
  await cluster.produce('orders', { value: 'x' })
})

describe('one broker', () => {
  let cluster: Cluster
  before(async () => {
    cluster = await startCluster()
  })
  beforeEach(async () => {
    await cluster.reset()
    await cluster.createTopic('orders')
  })
  after(() => cluster?.stop())

  test('an error twice: the client tries again, and other requests do not use it up', async () => {
    await cluster.createTopic('other')
    const fault = await cluster.fail('Produce', {
      topic: 'orders',
      error: 'NOT_LEADER_OR_FOLLOWER',
      times: 2,
    })
    await send(cluster, 'x', 'other')
    assert.equal(await fault.hits(), 0)

    await send(cluster, 'third time')
    assert.equal(await fault.hits(), 2)
    assert.deepEqual(await valuesIn(cluster), ['third time'])
  })

  test('an error that no client gets over reaches the program', async () => {
    await cluster.fail('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await assert.rejects(send(cluster, 'x'), /Not authorized to access topics/)
  })

  test('fail: takes an error for every served API, and the request gets it', async () => {
    const client = await RawClient.connect(Number(cluster.brokers[0]!.split(':').at(-1)))
    const topics = [{ name: 'orders', partitions: [{}], partitionIndexes: [0] }]
    const requests: Record<string, object> = {
      ApiVersions: {},
      SaslHandshake: { mechanism: 'PLAIN' },
      DescribeTopicPartitions: { topics },
      DescribeTransactions: { transactionalIds: ['t'] },
      ElectLeaders: { topicPartitions: null },
      CreateAcls: { creations: [{}] },
    }
    for (const api of SERVED_APIS) {
      const fault = await cluster.fail(api.name as ApiName, { error: 'POLICY_VIOLATION' })
      if (api.name in requests) {
        const answer = await client.ask(api, api.versions.max, requests[api.name]!)
        assert.match(JSON.stringify(answer), /"errorCode":44\b/, api.name)
      }
      await fault.heal()
    }
    client.close()
  })

  test('the APIs of a consumer fail in a way that clients can read', async () => {
    const admin = clientOf(cluster).admin()
    const consumer = clientOf(cluster).consumer({
      groupId: 'billing',
      maxWaitTimeInMs: 50,
      heartbeatInterval: 10,
    })
    const errors = {
      FindCoordinator: 'COORDINATOR_NOT_AVAILABLE',
      JoinGroup: 'NOT_COORDINATOR',
      SyncGroup: 'REBALANCE_IN_PROGRESS',
      Heartbeat: 'REBALANCE_IN_PROGRESS',
      OffsetFetch: 'COORDINATOR_LOAD_IN_PROGRESS',
      Fetch: 'NOT_LEADER_OR_FOLLOWER',
      ListOffsets: 'NOT_LEADER_OR_FOLLOWER',
    } as const
    const faults = new Map<string, Fault>()
    for (const [api, error] of Object.entries(errors))
      faults.set(api, await cluster.fail(api as keyof typeof errors, { error }))
    await cluster.produce('orders', { value: 'x' })
    await Promise.all([admin.connect(), consumer.connect()])
    await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
    await consumer.run({ eachMessage: async ({ heartbeat }) => heartbeat() })
    await cluster.consumed('billing', { withinMs: 30_000 })
    await admin.fetchTopicOffsets('orders')
    await Promise.all([admin.disconnect(), consumer.disconnect()])
    for (const [api, fault] of faults) assert.equal(await fault.hits(), 1, api)
  })

  test('what clients ask about the cluster fails with an error, too', async () => {
    const metadata = await cluster.fail('Metadata', {
      topic: 'orders',
      error: 'LEADER_NOT_AVAILABLE',
      times: 2,
    })
    await send(cluster, 'third time')
    assert.equal(await metadata.hits(), 2)
    const admin = clientOf(cluster).admin()
    await admin.connect()
    await cluster.fail('CreateTopics', { topic: 'bills', error: 'POLICY_VIOLATION' })
    const topics = [{ topic: 'bills' }]
    await assert.rejects(admin.createTopics({ topics }), /Topic creation errors/)
    assert.equal(await admin.createTopics({ topics }), true)
    await admin.disconnect()
  })

  test('names that Kafka does not have are refused, with those that it has', async () => {
    await assert.rejects(
      cluster.fail('produce' as 'Produce', {}),
      /there is no request produce; there are Produce, /,
    )
    const error = 'NOT_A_LEADER' as 'NOT_LEADER_OR_FOLLOWER'
    await assert.rejects(cluster.fail('Produce', { error }), /Kafka has no error NOT_A_LEADER/)
  })

  test('the only broker stands still: what is asked of the cluster fails with a reason', async () => {
    await cluster.broker(1).pause()
    await assert.rejects(cluster.settled({ withinMs: 50 }), /not settled: orders-0 is led by 1/)
    await cluster.broker(1).resume()
  })

  test('settled waits until the broker knows of each change at the controller', async () => {
    for (let numPartitions = 2; numPartitions < 12; numPartitions++) {
      await cluster.broker(1).pause()
      const url = `${cluster.restUrl}/api/v1/metadata/topics/orders/partitions`
      assert.equal((await ask('POST', url, { numPartitions })).status, 200)
      await Promise.all([cluster.broker(1).resume(), cluster.settled()])
      const [position] = await cluster.produce('orders', { key: 'k', value: 'x' })
      assert.equal(position?.partition, partitionOfKey(Buffer.from('k'), numPartitions))
    }
  })

  test('a slow broker answers, later', async () => {
    const slow = await cluster.broker(1).slow(50)
    const began = performance.now()
    await send(cluster, 'late')
    assert.ok(performance.now() - began >= 50)
    assert.ok((await slow.hits()) > 0)
    await slow.heal()
  })
})
