import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { isSound } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { KafkaContext } from '../../../../src/storage-node/kafka-api/handler.ts'
import { handleProduce } from '../../../../src/storage-node/kafka-api/records/produce.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../broker/brokers.ts'
import { producedBatch } from '../records/batches.ts'
import { Client, callOf, contextOf } from './client.ts'

const { NONE, CORRUPT_MESSAGE, NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER } = KAFKA_ERRORS

test('a partition whose batch is damaged refuses it, and the others take theirs', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 3, {}, [1])
  await brokers.start(1)
  const damaged = producedBatch()
  damaged[62]! ^= 1
  const answers = await new Client(brokers.broker(1)).produce([producedBatch(), damaged, producedBatch()])
  assert.deepEqual(answers, [
    [NONE, 0],
    [CORRUPT_MESSAGE, -1],
    [NONE, 0],
  ])
  assert.deepEqual(
    [0, 1, 2].map(partition => brokers.hosted(1, 't', partition).end),
    [1, 0, 1],
  )
})

test('with too few replicas in sync the leader takes records with acks=1, and shows them to nobody yet', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 1, { 'min.insync.replicas': '2' })
  await brokers.start(1)
  brokers.setStatus(2, 'OFFLINE')
  const client = new Client(brokers.broker(1))
  assert.deepEqual(await client.produce([producedBatch()]), [[NOT_ENOUGH_REPLICAS, -1]])
  assert.equal(brokers.hosted(1).end, 0)
  assert.deepEqual(await client.produce([producedBatch()], 1), [[NONE, 0]])
  assert.deepEqual((await client.fetch([{}])).topics[0]!.partitions[0]!.records, [])

  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  const { topics } = await client.fetch([{}], { maxWaitMs: 60_000 })
  assert.equal(topics[0]!.partitions[0]!.records.length, 1)
})

test('a batch that the next leader has already is answered with its offset, and not written again', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  await brokers.start(2)
  const batches = [0, 1, 2].map(baseSequence =>
    producedBatch({ producerId: 7, producerEpoch: 0, baseSequence, count: 1 }),
  )
  const before = new Client(brokers.broker(1))
  for (const batch of batches) await before.produce([batch])
  await brokers.stop(1)
  const next = new Client(brokers.broker(2))
  for (const [offset, batch] of batches.entries())
    assert.deepEqual(await next.produce([batch]), [[NONE, offset]])
  assert.equal(brokers.hosted(2).end, 3)
})

for (const acks of [-1, 1])
  test(`with acks=${acks}, a batch that a new leader replaces while its request waits for another is not acknowledged`, async () => {
    await using brokers = new Brokers()
    brokers.createTopic('t', 2, { 'min.insync.replicas': '1' })
    await brokers.start(1)
    const verified = Promise.withResolvers<number>()
    const writeCheck = { begin: () => verified.promise }
    const context = { ...contextOf(brokers.broker(1)), writeCheck } as unknown as KafkaContext
    const inTransaction = producedBatch({ producerId: 7, producerEpoch: 0, baseSequence: 0, codec: 0x10 })
    const partitions = [producedBatch(), inTransaction].map((records, index) => ({ index, records }))
    const request = { transactionalId: 'x', acks, timeoutMs: 60_000, topics: [{ name: 't', partitions }] }
    const answering = handleProduce.handle(context, request, callOf(9))
    assert.equal(brokers.hosted(1).end, 1)

    brokers.setStatus(1, 'OFFLINE')
    await brokers.start(2)
    appendTo(brokers.hosted(2), producedBatch({ payload: 'of the new leader' }))
    brokers.setStatus(1, 'ONLINE')
    await until(
      () => 'the old leader has the record of the new one',
      () => brokers.hosted(1).highWatermark === 1,
    )
    verified.resolve(NONE)
    assert.deepEqual(
      (await answering)!.topics[0]!.partitions.map(({ errorCode }) => errorCode),
      [NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER],
    )
  })

test('records whose producer leaves out the largest timestamp are found by time', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 1, {}, [1])
  await brokers.start(1)
  const client = new Client(brokers.broker(1))
  const [from, since] = [1_000, 1_500]
  // The log does not look into compressed batches: it cannot know the times of their records.
  await client.produce([producedBatch({ timestamp: from, maxTimestamp: -1, codec: 1, count: 9 })])
  await client.produce([producedBatch({ timestamp: 2_000 })])
  assert.deepEqual(await client.offsetAt(since), [NONE, 0])
  const [batch] = (await client.fetch([{}])).topics[0]!.partitions[0]!.records as Buffer[]
  assert.ok(isSound(batch!))
})
