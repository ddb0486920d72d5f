import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../../src/shared/io/node-clock.ts'
import { readMarker } from '../../../../../src/shared/protocol/kafka/end-marker.ts'
import { TRANSACTIONAL } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../../src/shared/protocol/kafka/records.ts'
import type { GroupCoordinator } from '../../../../../src/storage-node/coordinators/groups/group-coordinator.ts'
import { MarkerSender } from '../../../../../src/storage-node/coordinators/transactions/marker-sender.ts'
import { MarkerWriter } from '../../../../../src/storage-node/coordinators/transactions/marker-writer.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../../broker/brokers.ts'
import { contentOf } from '../../records/store.ts'

async function start(brokers: Brokers, brokerId: number): Promise<void> {
  await brokers.start(brokerId)
  new MarkerWriter(brokers.broker(brokerId), {} as GroupCoordinator).serve()
}

test('the end of a transaction that is lost with a leader is told to the next one, and its records can be read', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1, 2, 3))
  brokers.createTopic('t')
  for (const brokerId of [1, 2, 3]) await start(brokers, brokerId)
  const producer = { producerId: 7, producerEpoch: 0 }
  const written = { timestamp: 0, producer, baseSequence: 0, attributes: TRANSACTIONAL }
  appendTo(brokers.hosted(1), batchWith([{ key: null, value: null }], written))
  await until(
    () => 'both have the record',
    () => brokers.hosted(2).highWatermark === 1,
  )

  const { promise: isOver, resolve: leaderIsGone } = Promise.withResolvers<void>()
  brokers.answering = async to => {
    if (to === 2) await isOver
  }
  const marker = { ...producer, isCommitted: true, coordinatorEpoch: 0 }
  const partitions = new Map([['t', new Set([0])]])
  const sending = new MarkerSender(brokers.broker(3), nodeClock).send(marker, partitions, () => false)
  await until(
    () => 'the first leader has the end, alone',
    () => brokers.hosted(1).durableEnd === 2,
  )
  assert.deepEqual([brokers.hosted(1).lastStableOffset, brokers.hosted(2).lastStableOffset], [0, 0])
  await brokers.stop(1)
  leaderIsGone()
  await sending
  const [, batch] = await contentOf(brokers.hosted(2).log)
  assert.deepEqual(readMarker(batch!), marker)
  assert.equal(brokers.hosted(2).lastStableOffset, 2)
})
