import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { Kafka, logLevel, type Producer, type Transaction } from 'kafkajs'
import { addPartitionsToTxn } from '../../src/shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import { fetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { type Owner, RawTransactions, READ_COMMITTED, TRANSACTIONAL_ID } from './raw-transactions.ts'

function clientOf(cluster: Cluster): Kafka {
  return new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } })
}

async function producerOf(cluster: Cluster, transactionalId: string): Promise<Producer> {
  const producer = clientOf(cluster).producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  return producer
}

/** Reads committed values. They become visible a moment after the producer knows of the commit: `atLeast` waits for them. */
async function valuesIn(cluster: Cluster, topic: string, atLeast = 0): Promise<(string | null)[]> {
  return (await cluster.records(topic, { atLeast })).map(({ value }) => value)
}

/** Reads `count` values with a new group. */
async function consume(cluster: Cluster, topic: string, count: number): Promise<string[]> {
  const consumer = clientOf(cluster).consumer({ groupId: `of ${topic}`, maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })

  const values: string[] = []
  await new Promise<void>((resolve, reject) => {
    const eachMessage = async ({ message }: { message: { value: Buffer | null } }) => {
      if (values.push(`${message.value}`) === count) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })

  await consumer.disconnect()
  return values
}

describe('transactions', () => {
  let cluster: Cluster
  before(async () => {
    cluster = await startCluster({ brokers: 3 })
  })
  after(() => cluster?.stop())
  beforeEach(() => cluster.reset())

  test('consumers see what is committed, and get past what is aborted', async () => {
    await cluster.createTopic('bills')
    const producer = await producerOf(cluster, 'billing')
    for (const [value, isCommitted] of [
      ['1', true],
      ['2', false],
      ['3', true],
      ['4', false],
      ['5', true],
    ] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'bills', messages: [{ value }, { value }] })
      await (isCommitted ? transaction.commit() : transaction.abort())
    }
    await producer.disconnect()
    assert.deepEqual(await consume(cluster, 'bills', 6), ['1', '1', '3', '3', '5', '5'])
    assert.deepEqual(await valuesIn(cluster, 'bills', 6), ['1', '1', '3', '3', '5', '5'])
  })

  test('a producer that comes by the same id aborts what the one before has left open, and fences it', async () => {
    await cluster.createTopic('bills')
    const first = await producerOf(cluster, 'billing')
    const left = await first.transaction()
    await left.send({ topic: 'bills', messages: [{ value: 'left open' }] })
    const second = await producerOf(cluster, 'billing')
    const transaction = await second.transaction()
    await transaction.send({ topic: 'bills', messages: [{ value: 'committed' }] })
    await transaction.commit()
    await assert.rejects(left.commit())
    assert.deepEqual(await valuesIn(cluster, 'bills', 1), ['committed'])
    await Promise.all([first.disconnect(), second.disconnect()])
  })

  test('what a pipeline reads and writes is there once, whoever is killed meanwhile', async () => {
    await cluster.createTopic('orders')
    await cluster.createTopic('bills', { partitions: 3 })
    const count = 30
    await cluster.produce('orders', ...Array.from({ length: count }, (_, i) => ({ value: `${i}` })))
    let isDone = false
    const kills = (async () => {
      for (let id = 1; !isDone; id = (id % 3) + 1) {
        await cluster.broker(id).kill()
        await cluster.broker(id).start()
        await cluster.settled({ withinMs: 60_000 })
      }
    })()
    await pipeline(cluster, count)
    isDone = true
    await kills
    const values = (await valuesIn(cluster, 'bills', count)).map(Number).sort((a, b) => a - b)
    assert.deepEqual(
      values,
      Array.from({ length: count }, (_, i) => i),
    )
  })
})

/** Copies orders, a few in each transaction. After any failure it starts again from the committed offset. */
async function pipeline(cluster: Cluster, count: number): Promise<void> {
  const admin = clientOf(cluster).admin()
  await admin.connect()
  for (let at = 0; at < count;) {
    const producer = await producerOf(cluster, 'pipeline')
    try {
      // kafkajs takes over the transactional id with the first transaction. That ends any transaction that was still open, and the offset
      // cannot change any more.
      let transaction = await producer.transaction()
      const [found] = await admin.fetchOffsets({ groupId: 'pipeline', topics: ['orders'] })
      at = Math.max(0, Number(found!.partitions[0]!.offset))
      while (at < count) {
        at = await copy(transaction, at)
        transaction = await producer.transaction()
      }
    } catch {
      // The next producer learns from the group how far this one has come.
    } finally {
      await producer.disconnect().catch(() => {})
    }
  }
  await admin.disconnect()
}

async function copy(transaction: Transaction, from: number): Promise<number> {
  const messages = [0, 1, 2].map(i => ({ key: `${from + i}`, value: `${from + i}` }))
  // One message after the other: of several at once, kafkajs forgets some if a leader changes meanwhile.
  for (const message of messages) await transaction.send({ topic: 'bills', messages: [message] })
  const partitions = [{ partition: 0, offset: `${from + messages.length}` }]
  await transaction.sendOffsets({ consumerGroupId: 'pipeline', topics: [{ topic: 'orders', partitions }] })
  await transaction.commit()
  return from + messages.length
}

describe('the rules of transactions', () => {
  let cluster: Cluster
  let client: RawClient
  let raw: RawTransactions
  before(async () => {
    cluster = await startCluster()
    client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    raw = new RawTransactions(client, 1)
  })
  after(async () => {
    client?.close()
    await cluster?.stop()
  })
  beforeEach(() => cluster.reset())

  async function begin(...topics: string[]): Promise<Owner> {
    for (const topic of topics) await cluster.createTopic(topic)
    return raw.begin()
  }

  test('consumers of what is committed wait at the first open record', async () => {
    const owner = await begin('t')
    await cluster.produce('t', { value: 'plain' })
    assert.equal(await raw.add(owner, 't'), KAFKA_ERRORS.NONE)
    assert.equal(await raw.write(owner, 't', 0), KAFKA_ERRORS.NONE)
    await cluster.produce('t', { value: 'plain' })
    assert.equal(await raw.lastStableOffset('t'), 1)

    const wanted = { partition: 0, currentLeaderEpoch: -1, fetchOffset: 0, lastFetchedEpoch: -1 }
    const partitions = [{ ...wanted, logStartOffset: -1, partitionMaxBytes: 1_000_000 }]
    const request = {
      replicaId: -1,
      replicaState: { replicaId: -1, replicaEpoch: -1 },
      rackId: '',
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 1_000_000,
      sessionId: 0,
      sessionEpoch: -1,
      forgottenTopics: [],
      topics: [{ name: 't', topicId: NO_UUID, partitions }],
    }
    const read = async (isolationLevel: number) =>
      (await client.ask(fetch, 11, { ...request, isolationLevel })).topics[0]!.partitions[0]!
    const [all, committed] = [await read(0), await read(READ_COMMITTED)]
    assert.deepEqual([all.highWatermark, all.lastStableOffset, all.abortedTransactions], [3, 1, null])
    assert.ok(committed.records[0]!.length < all.records[0]!.length)

    assert.equal((await raw.end(owner, false)).errorCode, KAFKA_ERRORS.NONE)
    while ((await raw.lastStableOffset('t')) < 4);
    const aborted = await read(READ_COMMITTED)
    assert.deepEqual(aborted.abortedTransactions, [{ producerId: owner.producerId, firstOffset: 1 }])
  })

  test('a transaction gets all partitions that a producer names, or none', async () => {
    const owner = await begin('t')
    const topics = ['t', 'nowhere'].map(name => ({ name, partitions: [0] }))
    const request = { ...owner, transactionalId: TRANSACTIONAL_ID, topics, transactions: [] }
    const answer = await client.ask(addPartitionsToTxn, 3, request)
    assert.deepEqual(
      answer.topics.map(({ partitions }) => partitions[0]!.errorCode),
      [KAFKA_ERRORS.OPERATION_NOT_ATTEMPTED, KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION],
    )
    assert.equal(await raw.write(owner, 't', 0), KAFKA_ERRORS.INVALID_TXN_STATE)
  })

  test('a write that comes after its transaction has ended begins none that nobody ends', async () => {
    const owner = await begin('t', 'other')
    await raw.add(owner, 't')
    assert.equal(await raw.write(owner, 'other', 0), KAFKA_ERRORS.INVALID_TXN_STATE, 'it was not added')
    const newer = await raw.write(owner, 'other', 0, 11)
    assert.equal(newer, KAFKA_ERRORS.TRANSACTION_ABORTABLE, 'newer clients then abort, and go on')
    assert.equal(await raw.write(owner, 't', 0), KAFKA_ERRORS.NONE)
    assert.equal((await raw.end(owner, true)).errorCode, KAFKA_ERRORS.NONE)
    while ((await raw.lastStableOffset('t')) < 2);
    assert.equal(await raw.write(owner, 't', 1), KAFKA_ERRORS.INVALID_TXN_STATE)
    assert.equal(await raw.lastStableOffset('t'), 2)
    assert.equal(await raw.write(owner, 't', 0), KAFKA_ERRORS.NONE, 'the first one, sent again, is known')
  })

  test('a producer that takes too long is fenced, and its records do not count', async () => {
    const owner = await begin('t')
    const { errorCode, ...next } = await raw.own(owner, 30_000)
    assert.equal(errorCode, KAFKA_ERRORS.NONE)
    await raw.add(next, 't')
    assert.equal(await raw.write(next, 't', 0), KAFKA_ERRORS.NONE)
    await cluster.advance(31_000)
    while ((await raw.lastStableOffset('t')) < 2);
    assert.equal((await raw.end(next, true)).errorCode, KAFKA_ERRORS.PRODUCER_FENCED)
    assert.deepEqual(await valuesIn(cluster, 't'), [])
  })

  test('while a transaction is open nobody writes in it with another epoch, nor what the group has read', async () => {
    const owner = await begin('t')
    await raw.add(owner, 't')
    const other = { ...owner, producerEpoch: owner.producerEpoch + 1 }
    assert.equal(await raw.write(owner, 't', 0), KAFKA_ERRORS.NONE)
    assert.equal(await raw.write(other, 't', 0), KAFKA_ERRORS.INVALID_PRODUCER_EPOCH)

    await raw.findGroup()
    assert.equal(await raw.addOffsets(owner), KAFKA_ERRORS.NONE)
    assert.equal(await raw.commitOffset(owner, 'gone'), KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(await raw.commitOffset(owner, 't'), KAFKA_ERRORS.NONE)
    assert.equal(await raw.commitOffset(other, 't'), KAFKA_ERRORS.INVALID_PRODUCER_EPOCH)

    // Consumers ask like this when they take over a partition: for an offset that no open transaction can change.
    assert.equal(await raw.committedOffset('t'), null)
    assert.equal((await raw.end(owner, true)).errorCode, KAFKA_ERRORS.NONE)
    while ((await raw.committedOffset('t')) === null);
    assert.equal(await raw.committedOffset('t'), 1)
    while ((await raw.lastStableOffset('t')) < 2);
  })

  test('a timeout of more than 15 minutes is refused', async () => {
    const { errorCode } = await raw.own({ producerId: -1, producerEpoch: -1 }, 86_400_000)
    assert.equal(errorCode, KAFKA_ERRORS.INVALID_TRANSACTION_TIMEOUT)
  })
})
