import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { countOf } from '../../../../src/shared/metadata/replication.ts'
import { CompactedEnds } from '../../../../src/storage-node/broker/cleanup/compacted-ends.ts'
import { Compactor } from '../../../../src/storage-node/broker/cleanup/compactor.ts'
import type { HostedPartition } from '../../../../src/storage-node/broker/hosted-partition.ts'
import { BROKER_LIMITS } from '../../../../src/storage-node/broker/limits.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { until as eventually } from '../../../harness/until.ts'
import { raised } from '../../shared/metadata/machine.ts'
import { recordsOf, type Said, said } from '../records/compacted.ts'
import { appendTo, Brokers, until } from './brokers.ts'

const CONFIG = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '0',
  'min.cleanable.dirty.ratio': '0',
  'min.insync.replicas': '1',
}

/** Starts two brokers that both have a value for the key `gone`. Broker 1 leads. */
async function started(diskOfSecond?: AsyncDisk): Promise<Brokers> {
  const brokers = new Brokers()
  brokers.machine.accept(raised(14))
  brokers.createTopic('t', 1, CONFIG)
  await brokers.start(1)
  await brokers.start(2, diskOfSecond)
  await write(brokers, [1, 2], { key: 'gone', value: 'old' })
  return brokers
}

/** Writes a record, and so many of another key that it is in a closed segment on these brokers. */
async function write(brokers: Brokers, ids: readonly number[], record: Said = { key: 'other', value: '' }) {
  const leader = brokers.hosted(1)
  appendTo(leader, said([record]))
  for (let i = 0; i < 30; i++) appendTo(leader, said([{ key: 'other', value: '.'.repeat(300) }]))
  await until(
    () => 'all is committed',
    () => ids.every(id => brokers.hosted(id).highWatermark === leader.end),
  )

  for (const id of ids) await brokers.start(id)
  await until(
    () => 'all is committed again',
    () => ids.every(id => brokers.hosted(id).highWatermark === brokers.hosted(id).end),
  )
}

function endsOf(brokers: Brokers, brokerId: number): CompactedEnds {
  const { clusterView, peers: served, peerClient } = brokers.broker(brokerId)
  const peers = { serve: served.serve.bind(served), ask: peerClient.ask.bind(peerClient) }
  return new CompactedEnds({ clusterView, peers, hosted: () => brokers.hosted(brokerId) })
}

async function compact(brokers: Brokers, brokerId: number): Promise<void> {
  const compactor = new Compactor({
    limits: BROKER_LIMITS,
    clusterView: brokers.broker(brokerId).clusterView,
    records: brokers.records(brokerId),
    clock: nodeClock,
    hosted: () => [brokers.hosted(brokerId)],
    space: () => Number.POSITIVE_INFINITY,
    hasSpace: () => true,
    events: { compacted() {}, notCompacted() {} },
    compactedEnds: endsOf(brokers, brokerId),
  })
  await compactor.runDueWork()
  compactor.stop()
}

async function valuesOfGone(brokers: Brokers, brokerId: number): Promise<(string | null)[]> {
  const records = await recordsOf(brokers.hosted(brokerId).log)
  return records.filter(({ key }) => `${key}` === 'gone').map(({ value }) => value?.toString() ?? null)
}

test('a tombstone stays while a replica is away, and until that has compacted its key', async () => {
  await using brokers = await started()
  await brokers.stop(2)
  // Batches of two leader epochs are never joined. So the replica will go on at its end, and keep what it has.
  for (const status of ['OFFLINE', 'ONLINE'] as const) brokers.setStatus(1, status)
  await write(brokers, [1], { key: 'gone', value: null })
  await compact(brokers, 1)
  await write(brokers, [1])
  await compact(brokers, 1)
  assert.deepEqual(await valuesOfGone(brokers, 1), [null], 'the replica is away')

  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  await write(brokers, [1, 2])
  await compact(brokers, 1)
  assert.deepEqual(await valuesOfGone(brokers, 2), ['old', null])
  assert.deepEqual(await valuesOfGone(brokers, 1), [null], 'the replica has the old value')

  await compact(brokers, 2)
  await write(brokers, [1, 2])
  // A broker that has just restarted may miss the other's question, and the next pass asks again.
  for (const id of [1, 2])
    await eventually(`broker ${id} has removed the tombstone`, async () => {
      await compact(brokers, id)
      return (await valuesOfGone(brokers, id)).length === 0
    })
})

test('a replica does not say how far it is compacted to one with older metadata, which may not know all replicas', async () => {
  await using brokers = await started()
  await compact(brokers, 2)
  const hosted = brokers.hosted(1)
  assert.equal(await endsOf(brokers, 1).ofOthers(hosted), brokers.hosted(2).log.compaction.end)
  assert.ok(brokers.hosted(2).log.compaction.end > 0)

  const { partition } = hosted.replica
  const replica = { partition: { ...partition, partitionEpoch: partition.partitionEpoch - 1 } }
  const older = { topicId: hosted.topicId, id: hosted.id, replica } as HostedPartition
  assert.equal(await endsOf(brokers, 1).ofOthers(older), 0)
})

/** Starts a broker again, out of the ISR, with this disk; left out: with an empty one. */
async function restart(
  brokers: Brokers,
  brokerId: number,
  disk = asyncDisk(new MemoryDisk()),
): Promise<void> {
  await brokers.stop(brokerId)
  brokers.setStatus(brokerId, 'ONLINE')
  await brokers.start(brokerId, disk)
}

function bothInSync(brokers: Brokers): Promise<void> {
  return until(
    () => `both are in sync; faults: ${brokers.faults}`,
    () =>
      countOf(brokers.hosted(1).replica.partition.isr) === 2 &&
      brokers.hosted(1).durableEnd === brokers.hosted(2).durableEnd,
  )
}

/** Deletes the key `gone`, and removes its tombstone, while broker 2 runs without the volume that has the old value. Broker 1 leads. */
async function volumeAway(): Promise<{ readonly brokers: Brokers; readonly volume: AsyncDisk }> {
  const volume = asyncDisk(new MemoryDisk())
  const brokers = await started(volume)
  await brokers.stop(2)
  // Batches of two leader epochs are never joined. So the volume's log ends where a batch of the leader begins.
  for (const status of ['OFFLINE', 'ONLINE'] as const) brokers.setStatus(1, status)
  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2, asyncDisk(new MemoryDisk()))
  await write(brokers, [1, 2], { key: 'gone', value: null })
  for (let round = 0; round < 2; round++) {
    for (const id of [1, 2]) await compact(brokers, id)
    await write(brokers, [1, 2])
  }
  assert.deepEqual(await valuesOfGone(brokers, 1), [])
  // Each restart of the leader may have come before it proposed broker 2 for the ISR.
  await bothInSync(brokers)
  // Each fetch gets one batch, so that a copy ends before the leader's delete horizon for a while.
  brokers.limits = { fetchPartitionBytes: 1 }
  return { brokers, volume }
}

test('compaction: a volume that has missed a removed tombstone is copied anew, once', async () => {
  const { brokers, volume } = await volumeAway()
  await using _ = brokers
  await restart(brokers, 2, volume)
  await bothInSync(brokers)
  assert.deepEqual(await valuesOfGone(brokers, 2), [])
  assert.deepEqual(brokers.copiedAgain, [2])
})

test('compaction: a new copy goes on after a restart, and tells a stale volume of tombstones that it never had', async () => {
  const { brokers, volume } = await volumeAway()
  await using _ = brokers
  const [disk, halfway] = [asyncDisk(new MemoryDisk()), Promise.withResolvers<void>()]
  brokers.answering = async () => {
    if (!brokers.hosted(2).hasLog || brokers.hosted(2).end === 0) return
    halfway.resolve()
    await new Promise(() => {})
  }
  await restart(brokers, 2, disk)
  await halfway.promise
  assert.ok(brokers.hosted(2).end < brokers.hosted(1).deleteHorizon)
  brokers.answering = async () => {}
  await restart(brokers, 2, disk)
  await bothInSync(brokers)
  assert.deepEqual(brokers.copiedAgain, [])

  await brokers.start(2)
  await restart(brokers, 1, volume)
  await bothInSync(brokers)
  assert.deepEqual(await valuesOfGone(brokers, 1), [])
  assert.deepEqual(brokers.copiedAgain, [1])
})

test('compaction: a stale volume keeps its records while the leader has damaged ones', async () => {
  const { brokers, volume } = await volumeAway()
  await using _ = brokers
  const isDamaged = mock.getter(brokers.hosted(1), 'isDamaged', () => true)
  await restart(brokers, 2, volume)
  await until(
    () => 'the follower says why it waits',
    () => brokers.faults.some(fault => fault.includes('must be copied again')),
  )
  assert.deepEqual(await valuesOfGone(brokers, 2), ['old'])

  isDamaged.mock.restore()
  await bothInSync(brokers)
  assert.deepEqual(await valuesOfGone(brokers, 2), [])
})

test('compaction: a replica that the metadata has in the ISR never discards its log', async () => {
  const { brokers, volume } = await volumeAway()
  await using _ = brokers
  await brokers.start(2, volume)
  await bothInSync(brokers)
  assert.deepEqual(brokers.copiedAgain, [])
})
