import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { type Consumer, Kafka, logLevel } from 'kafkajs'
import { describeProducers } from '../../src/shared/protocol/kafka/apis/describe-producers.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

const DAY_MS = 86_400_000
const KAFKA = { logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } }

describe('time that leaps', () => {
  let cluster: Cluster
  let kafka: Kafka
  before(async () => {
    cluster = await startCluster()
    kafka = new Kafka({ ...KAFKA, brokers: cluster.brokers })
  })
  beforeEach(() => cluster.reset())
  after(() => cluster?.stop())

  test('records are forgotten when their time is over, and not before', async () => {
    await cluster.createTopic('orders', { config: { 'retention.ms': String(7 * DAY_MS) } })
    await cluster.produce('orders', { value: 'old' })
    await cluster.advance(6 * DAY_MS)
    assert.equal((await cluster.records('orders')).length, 1)
    await cluster.produce('orders', { value: 'new' })
    await cluster.advance(2 * DAY_MS)
    assert.deepEqual(
      (await cluster.records('orders')).map(({ value }) => value),
      ['new'],
    )
  })

  test('a member that is gone is out at once, and those that are there stay', async () => {
    await cluster.createTopic('orders', { partitions: 2 })
    const joined: string[] = []
    // The request to leave is lost, so the member looks like one that was killed.
    await cluster.fail('LeaveGroup', { clientId: 'goes', drop: 'before', times: 100 })
    const join = async (name: string): Promise<Consumer> => {
      const own = new Kafka({ ...KAFKA, clientId: name, brokers: cluster.brokers })
      const consumer = own.consumer({
        groupId: 'billing',
        maxWaitTimeInMs: 50,
        sessionTimeout: 300_000,
        heartbeatInterval: 50,
      })
      consumer.on('consumer.group_join', ({ payload }) =>
        joined.push(`${name} ${Object.keys(payload.memberAssignment.orders ?? []).length}`),
      )
      await consumer.connect()
      await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
      await consumer.run({ eachMessage: async () => {} })
      return consumer
    }
    const stays = await join('stays')
    const goes = await join('goes')
    await cluster.settled()
    await goes.disconnect()
    await cluster.produce('orders', ...[0, 1].map(partition => ({ partition, value: 'x' })))
    await cluster.advance(DAY_MS)
    await cluster.consumed('billing')
    assert.deepEqual([joined[0], joined.at(-1)], ['stays 2', 'stays 2'])

    const rounds = joined.length
    await cluster.advance(DAY_MS)
    await cluster.produce('orders', { value: 'x' })
    await cluster.consumed('billing')
    assert.equal(joined.length, rounds, 'whoever is there does not have to join again')
    await stays.disconnect()
  })

  test('a transaction that nobody ends is aborted', async () => {
    await cluster.createTopic('orders')
    const producer = kafka.producer({
      transactionalId: 'billing',
      transactionTimeout: 60_000,
      maxInFlightRequests: 1,
    })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'orders', messages: [{ value: 'never' }] })
    await cluster.produce('orders', { value: 'after it' })
    assert.deepEqual(await cluster.records('orders'), [], 'nobody knows yet whether the first one counts')
    await cluster.advance(61_000)
    const [record] = await cluster.records('orders', { atLeast: 1 })
    assert.equal(record!.value, 'after it')
    await assert.rejects(transaction.commit())
    await producer.disconnect()
  })
  test('a producer that writes nothing for days is forgotten', async () => {
    await cluster.createTopic('orders')
    const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ value: 'x' }] })
    await producer.disconnect()
    const client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    const known = async (): Promise<number> => {
      const request = { topics: [{ name: 'orders', partitionIndexes: [0] }] }
      const { topics } = await client.ask(describeProducers, 0, request)
      return topics[0]!.partitions[0]!.activeProducers.length
    }
    assert.equal(await known(), 1)
    await cluster.advance(3 * DAY_MS)
    assert.equal(await known(), 0)
    client.close()
  })
})
