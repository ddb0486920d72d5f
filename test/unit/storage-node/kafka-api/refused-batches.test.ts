import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { headerOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { RefusedBatches } from '../../../../src/storage-node/kafka-api/records/refused-batches.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { Brokers, until } from '../broker/brokers.ts'
import { producedBatch } from '../records/batches.ts'
import { Client } from './client.ts'

const { NONE, NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER } = KAFKA_ERRORS
const { MESSAGE_TOO_LARGE, UNKNOWN_TOPIC_OR_PARTITION } = KAFKA_ERRORS

const numbered = (baseSequence: number, more = {}) =>
  producedBatch({ producerId: 7, producerEpoch: 0, baseSequence, count: 3, ...more })

/** Sends batches of three records, and expects the same code for all. */
async function expectCode(client: Client, sequences: number[], code: number) {
  for (const sequence of sequences)
    assert.deepEqual(await client.produce([numbered(sequence)]), [[code, code === NONE ? sequence : -1]])
}

async function twoBrokers(config = {}) {
  const brokers = new Brokers()
  brokers.createTopic('t', 1, config)
  for (const id of [1, 2]) await brokers.start(id)
  return brokers
}

test('batches behind one that found too few replicas get the same error, though the replicas are back', async () => {
  await using brokers = await twoBrokers({ 'min.insync.replicas': '2' })
  const client = new Client(brokers.broker(1))
  await expectCode(client, [0], NONE)
  brokers.setStatus(2, 'OFFLINE')
  await expectCode(client, [3], NOT_ENOUGH_REPLICAS)
  brokers.setStatus(2, 'ONLINE')
  await until(
    () => 'both are in sync',
    () => brokers.hosted(1).replica.isCommitting,
  )
  await expectCode(client, [6, 9], NOT_ENOUGH_REPLICAS)
  await expectCode(client, [3, 6, 9, 12], NONE)
})

test('the second batch of a new producer does not overtake the first, which came before the election', async () => {
  await using brokers = await twoBrokers()
  const client = new Client(brokers.broker(2))
  await expectCode(client, [0], NOT_LEADER_OR_FOLLOWER)
  await brokers.stop(1)
  await expectCode(client, [3], NOT_LEADER_OR_FOLLOWER)
  await expectCode(client, [0, 3, 6], NONE)
})

test('the second batch does not overtake the first, which came before the broker knew the topic', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  await brokers.start(1)
  const client = new Client(brokers.broker(1))
  await expectCode(client, [0], UNKNOWN_TOPIC_OR_PARTITION)
  brokers.createTopic('t', 1, {}, [1])
  await expectCode(client, [3], UNKNOWN_TOPIC_OR_PARTITION)
  await expectCode(client, [0, 3], NONE)
})

test('a batch is accepted if another leader has stored the refused one before it', async () => {
  await using brokers = await twoBrokers()
  const client = new Client(brokers.broker(2))
  await expectCode(client, [0], NOT_LEADER_OR_FOLLOWER)
  await expectCode(new Client(brokers.broker(1)), [0], NONE)
  await brokers.stop(1)
  await expectCode(client, [3], NONE)
})

test('a producer that gives up a refused batch is told of the gap at its next retry', async () => {
  await using brokers = await twoBrokers()
  await expectCode(new Client(brokers.broker(1)), [0], NONE)
  const client = new Client(brokers.broker(2))
  await expectCode(client, [3], NOT_LEADER_OR_FOLLOWER)
  await brokers.stop(1)
  await expectCode(client, [6, 9], NOT_LEADER_OR_FOLLOWER)
  await expectCode(client, [6, 9], OUT_OF_ORDER_SEQUENCE_NUMBER)
})

test('a refusal holds for one producer, epoch and partition, and only if it is retriable', () => {
  const refused = new RefusedBatches()
  const codeFor = (name: string, partition: number, batch: Buffer) =>
    refused.faultBefore({ name }, partition, headerOf(batch))?.errorCode
  refused.note({ name: 't' }, 0, numbered(2 ** 31 - 1), NOT_ENOUGH_REPLICAS)
  assert.equal(codeFor('t', 0, numbered(2)), NOT_ENOUGH_REPLICAS)
  assert.equal(codeFor('u', 0, numbered(2)), undefined)
  assert.equal(codeFor('t', 1, numbered(2)), undefined)
  assert.equal(codeFor('t', 0, numbered(2, { producerId: 8 })), undefined)
  assert.equal(codeFor('t', 0, numbered(2, { producerEpoch: 1 })), undefined)

  refused.note({ name: 't' }, 2, numbered(0), MESSAGE_TOO_LARGE)
  for (const bytes of [null, numbered(0).subarray(0, 60)])
    refused.note({ name: 't' }, 2, bytes, NOT_ENOUGH_REPLICAS)
  assert.equal(codeFor('t', 2, numbered(3)), undefined)
})

test('refusals take bounded memory: the oldest goes, and an illegal name is not kept', () => {
  const refused = new RefusedBatches()
  const isKept = (name: string, partition: number) =>
    refused.faultBefore({ name }, partition, headerOf(numbered(3))) !== null
  const long = 'x'.repeat(250)
  for (let i = 0; i <= 10_000; i++) refused.note({ name: 't' }, i, numbered(0), UNKNOWN_TOPIC_OR_PARTITION)
  refused.note({ name: long }, 0, numbered(0), UNKNOWN_TOPIC_OR_PARTITION)
  assert.deepEqual([isKept('t', 0), isKept('t', 1), isKept(long, 0)], [false, true, false])
})
