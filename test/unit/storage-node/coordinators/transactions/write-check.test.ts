import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TRANSACTIONS_TOPIC } from '../../../../../src/shared/metadata/internal-topics.ts'
import { markerBatch } from '../../../../../src/shared/protocol/kafka/end-marker.ts'
import { KAFKA_ERRORS } from '../../../../../src/shared/protocol/kafka/error-codes.ts'
import { TRANSACTIONAL } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../../src/shared/protocol/kafka/records.ts'
import * as messages from '../../../../../src/shared/protocol/peers/messages.ts'
import type { Led } from '../../../../../src/storage-node/broker/broker.ts'
import { WriteCheck } from '../../../../../src/storage-node/coordinators/transactions/write-check.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { appendTo, Brokers } from '../../broker/brokers.ts'

const PRODUCER = { producerId: 7, producerEpoch: 1, transactionalId: 'billing' }

/** Starts a node that leads two partitions, and coordinates the transactions. It calls `asked` with the partitions that it is asked to add or to verify. */
async function start(brokers: Brokers, asked: (partitions: readonly number[]) => void) {
  for (const topic of ['t', TRANSACTIONS_TOPIC]) brokers.createTopic(topic, 2, {}, [1])
  await brokers.start(1)
  const broker = brokers.broker(1)
  broker.peers.serve(messages.verifyTransaction, async ({ transactions }) => {
    const topics = transactions[0]!.topics
    asked(topics.flatMap(({ partitions }) => partitions))
    const outcomes = topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(partitionIndex => ({ partitionIndex, errorCode: KAFKA_ERRORS.NONE })),
    }))
    const answer = { transactionalId: PRODUCER.transactionalId, topics: outcomes }
    return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, topics: [], transactions: [answer] }
  })

  const led = (partition: number) => broker.led(broker.clusterView.image.topic('t'), partition) as Led
  return { check: new WriteCheck(broker), led }
}

test('partitions that are written to together join the transaction together', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  const requests: (readonly number[])[] = []
  const { check, led } = await start(brokers, partitions => requests.push(partitions))
  const writer = { ...PRODUCER, addsPartition: true }
  const outcomes = await Promise.all([0, 1].map(partition => check.begin(led(partition), writer, 0)))
  assert.deepEqual([outcomes, requests], [[0, 0], [[0, 1]]])
})

test('a producer that has its next epoch already waits for the end of the transaction before', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  const marker = { ...PRODUCER, coordinatorEpoch: 0, isCommitted: true }
  const { check, led } = await start(brokers, () => appendTo(led(0).hosted, markerBatch(marker, 0)))
  const producer = { ...PRODUCER, producerEpoch: 0 }
  const written = { timestamp: 0, producer, baseSequence: 0, attributes: TRANSACTIONAL }
  appendTo(led(0).hosted, batchWith([{ key: null, value: null }], written))
  const begin = (addsPartition: boolean) => check.begin(led(0), { ...PRODUCER, addsPartition })
  assert.equal(await begin(false), KAFKA_ERRORS.INVALID_PRODUCER_EPOCH)
  assert.equal(await begin(true), KAFKA_ERRORS.NONE)
})

test('a transaction that ends while its coordinator is asked gets no more records', async () => {
  const { NONE, INVALID_TXN_STATE, PRODUCER_FENCED } = KAFKA_ERRORS
  for (const [addsPartition, markerEpoch, expected] of [
    // The coordinator waits for exactly this: the end of the transaction before.
    [true, 1, NONE],
    [true, 2, PRODUCER_FENCED],
    [false, 1, INVALID_TXN_STATE],
    [false, 2, PRODUCER_FENCED],
  ] as const) {
    await using brokers = new Brokers(new Machine().withBrokers(1))
    const marker = { producerId: 7, producerEpoch: markerEpoch, coordinatorEpoch: 0, isCommitted: true }
    const { check, led } = await start(brokers, () => appendTo(led(0).hosted, markerBatch(marker, 0)))
    assert.equal(await check.begin(led(0), { ...PRODUCER, addsPartition }), expected)
  }
})
