import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readMarker } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { baseOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import type { HostedPartition } from '../../../../src/storage-node/broker/hosted-partition.ts'
import { isVisible } from '../../../../src/storage-node/broker/partition-reads.ts'
import { handleWriteTxnMarkers } from '../../../../src/storage-node/kafka-api/transactions/write-txn-markers.ts'
import { segmentName } from '../../../../src/storage-node/records/segments/segment.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { RULES, said } from '../records/compacted.ts'
import { contentOf } from '../records/store.ts'
import { inTransaction, lostMarker, marker, visibleKeys } from '../records/transactional.ts'
import { appendTo, Brokers, until } from './brokers.ts'

/** Broker 1 leads, and has all batches. Broker 2 has a hole in the place of the first marker. */
async function withLostMarker(outcome: 'commit' | 'abort'): Promise<Brokers> {
  const brokers = new Brokers()
  brokers.createTopic('t', 1, { 'cleanup.policy': 'compact' })
  for (const id of [1, 2]) await brokers.start(id)

  const { log } = brokers.hosted(2)
  const { replicate } = log
  const hole = await lostMarker(1, brokers.hosted(1).replica.epoch)
  log.replicate = batch => replicate.call(log, baseOffsetOf(batch) === 1 ? hole : batch)

  const next = outcome === 'commit' ? 'abort' : 'commit'
  for (const batch of [inTransaction('first', 0), marker(outcome), inTransaction('second', 1), marker(next)])
    appendTo(brokers.hosted(1), batch)
  await until(
    () => 'all is committed',
    () => brokers.hosted(2).highWatermark === 4,
  )
  assert.equal(brokers.hosted(2).lastStableOffset, 0)
  return brokers
}

/** Repeats an attempt until the doubt is gone: the first one only closes the segment. */
async function resolved(hosted: HostedPartition, attempt: () => Promise<unknown>): Promise<void> {
  while (hosted.transactionsInDoubt.length > 0) {
    await attempt()
    await new Promise(resolve => setImmediate(resolve))
  }
}

for (const [outcome, keys] of [
  ['commit', ['first']],
  ['abort', ['second']],
] as const) {
  test(`doubts: a lost ${outcome} comes from another replica, and outlasts a restart`, async () => {
    await using brokers = await withLostMarker(outcome)
    await resolved(brokers.hosted(2), () => brokers.broker(2).doubts.runDueWork())
    await brokers.start(2)
    assert.deepEqual(await visibleKeys(brokers.hosted(2).log), keys)
    assert.equal(brokers.hosted(2).lastStableOffset, 4)
  })

  test(`doubts: while no other replica knows, the transaction waits until its ${outcome} is given`, async () => {
    await using brokers = await withLostMarker(outcome)
    await brokers.stop(1)
    await brokers.start(2)
    const [hosted, { doubts }] = [brokers.hosted(2), brokers.broker(2)]
    for (let i = 0; i < 3; i++) await doubts.runDueWork()
    const [doubt] = hosted.transactionsInDoubt
    assert.equal(doubt?.first, 0)

    await resolved(hosted, () => doubts.decide(hosted, doubt.first, outcome === 'commit'))
    assert.deepEqual(await visibleKeys(hosted.log), keys)
  })
}

test('doubts: WriteTxnMarkers aborts the transaction in doubt, and not the later one of its producer', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 1, { 'cleanup.policy': 'compact' }, [1])
  await brokers.start(1)
  const hosted = brokers.hosted(1)
  for (const batch of [
    inTransaction('first', 0),
    await lostMarker(1, hosted.replica.epoch),
    inTransaction('second', 1),
  ])
    appendTo(hosted, batch)
  await until(
    () => 'all is committed',
    () => hosted.highWatermark === 3,
  )
  const { producerId, producerEpoch, currentTxnStartOffset } = hosted.activeProducers()[0]!
  assert.equal(currentTxnStartOffset, 0)

  const topics = [{ name: 't', partitionIndexes: [0] }]
  const abort = {
    producerId,
    producerEpoch,
    coordinatorEpoch: 0,
    transactionResult: false,
    transactionVersion: 0,
    topics,
  }
  const codes = new Set<number>()
  await resolved(hosted, async () => {
    const answer: any = await handleWriteTxnMarkers.handle(
      { broker: brokers.broker(1) } as any,
      { markers: [abort] },
      {} as any,
    )
    codes.add(answer.markers[0].topics[0].partitions[0].errorCode)
  })
  assert.deepEqual([...codes], [KAFKA_ERRORS.REPLICA_NOT_AVAILABLE, KAFKA_ERRORS.NONE])
  appendTo(hosted, marker('commit'))
  await until(
    () => 'the marker is committed',
    () => hosted.highWatermark === 4,
  )
  assert.deepEqual(await visibleKeys(hosted.log), ['second'])
})

test('giving up damaged records keeps the marker of a transaction that is known as aborted', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 1, {}, [1])
  const disk = new MemoryDisk()
  await brokers.start(1, asyncDisk(disk))
  const batches = [inTransaction('first', 0), marker('abort'), inTransaction('second', 1), marker('commit')]
  for (const batch of batches) appendTo(brokers.hosted(1), batch)
  await brokers.start(1)

  const hosted = brokers.hosted(1)
  const from = batches[0]!.length
  disk.damage(`${hosted.log.segments.folder}/${segmentName(0)}`, bytes =>
    bytes.fill(0, from, from + batches[1]!.length),
  )
  await hosted.log.damage.scrub(async () => {})
  assert.deepEqual(await brokers.broker(1).lostRecords.giveUp(hosted), [{ from: 1, to: 2 }])
  assert.equal(readMarker((await contentOf(hosted.log))[1]!)?.isCommitted, false)
})

test('read: a compaction during the read does not separate aborted records from their transaction', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 1, { 'cleanup.policy': 'compact' }, [1])
  await brokers.start(1)
  const filling = Array.from({ length: 30 }, () => said([{ key: '0', value: '.'.repeat(300) }]))
  for (const batch of [inTransaction('aborted', 0), marker('abort'), ...filling])
    appendTo(brokers.hosted(1), batch)
  await brokers.start(1)

  const hosted = brokers.hosted(1)
  const { read } = hosted.log
  hosted.log.read = async (offset, bytesMax) => {
    hosted.log.read = read
    const old = await hosted.log.read(offset, bytesMax)
    await brokers.records(1).rewrites.compact(hosted.log, { ...RULES, before: hosted.end })
    return old
  }
  const found = await hosted.read({ offset: 0, bytesMax: 1, upTo: 'lastStableOffset' })
  assert.ok(found.kind === 'records' && hosted.log.compaction.end > 0)
  assert.deepEqual(found.batches.filter(batch => isVisible(batch, found.aborted)).flatMap(recordsIn), [])
})
