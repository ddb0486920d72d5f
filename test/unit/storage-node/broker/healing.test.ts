import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { decompressed } from '../../../../src/shared/protocol/kafka/compression.ts'
import { batchWith, recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { segmentName } from '../../../../src/storage-node/records/segments/segment.ts'
import { DamagedRecords } from '../../../../src/storage-node/records/unreadable-records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { batchOf } from '../records/batches.ts'
import { contentOf } from '../records/store.ts'
import { appendTo, Brokers, until } from './brokers.ts'

const BATCHES = 40
const pause = async (): Promise<void> => {}

/** Starts two brokers with all records of the topic in segments. Then each disk loses some of the records: not the same ones. */
async function damaged(config: Readonly<Record<string, string>> = {}) {
  const brokers = new Brokers(new Machine().withBrokers(1, 2))
  brokers.createTopic('t', 1, config)
  const disks = [new MemoryDisk(), new MemoryDisk()]
  for (const id of [1, 2]) await brokers.start(id, asyncDisk(disks[id - 1]!))
  for (let i = 0; i < BATCHES; i++) appendTo(brokers.hosted(1), batchOf({ payload: 'x'.repeat(900) }))
  await committed(brokers)
  const whole = await contentOf(brokers.hosted(1).log)

  for (const id of [1, 2]) {
    await brokers.start(id)
    const { base } = brokers.hosted(id).files[id]!
    const folder = `/data/logs/${brokers.machine.image.topic('t')!.id}-0.1`
    disks[id - 1]!.damage(
      `${folder}/${String(base).padStart(20, '0')}.log`,
      bytes => void bytes.fill(0, 500, 600),
    )
  }
  // A follower learns with the next record how far the log is committed.
  appendTo(brokers.hosted(1), batchOf({}))
  await committed(brokers)
  return { brokers, whole }
}

async function committed(brokers: Brokers): Promise<void> {
  const ends = () => [1, 2].map(id => [brokers.hosted(id).durableEnd, brokers.hosted(id).highWatermark])
  await until(
    () => `both have all, and know most of it to be committed: ${ends()}`,
    () => {
      const { end } = brokers.hosted(1)
      return ends().every(([durable, known]) => durable === end && known! >= Math.min(end, BATCHES) - 1)
    },
  )
}

test('damage in the newest segment is mended too, also if nothing more is written', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disks = [new MemoryDisk(), new MemoryDisk()]
  for (const id of [1, 2]) await brokers.start(id, asyncDisk(disks[id - 1]!))
  for (let i = 0; i < 5; i++) appendTo(brokers.hosted(1), batchOf({ payload: 'x'.repeat(300) }))
  await until(
    () => 'both have all',
    () => brokers.hosted(2).highWatermark === 5,
  )
  const whole = await contentOf(brokers.hosted(1).log)
  for (const id of [1, 2]) await brokers.start(id)
  const folder = `/data/logs/${brokers.machine.image.topic('t')!.id}-0.1`
  disks[0]!.damage(`${folder}/${segmentName(0)}`, bytes => void bytes.fill(0, 400, 450))

  const { log } = brokers.hosted(1)
  await log.damage.scrub(pause)
  await until(
    () => 'it is whole again',
    () => !log.damage.isDamaged,
  )
  assert.deepEqual(await contentOf(log), whole)
  assert.deepEqual(brokers.repaired, [2])
  // Later records go on behind it, also after a restart.
  for (let i = 0; i < 3; i++) {
    appendTo(brokers.hosted(1), batchOf())
    await until(
      () => 'it is committed',
      () => brokers.hosted(1).highWatermark === 6 + i && brokers.hosted(2).durableEnd === 6 + i,
    )
    await brokers.start(1)
    assert.equal((await contentOf(brokers.hosted(1).log)).length, 6 + i)
  }
})

test('what one disk has lost is copied from another, whoever leads, and nobody leaves the ISR for it', async () => {
  const { brokers, whole } = await damaged()
  await using _ = brokers
  const { partitionEpoch } = brokers.machine.partition('t')
  for (const id of [1, 2]) await brokers.hosted(id).log.damage.scrub(pause)
  await until(
    () => 'both are whole',
    () => [1, 2].every(id => !brokers.hosted(id).log.damage.isDamaged),
  )
  for (const id of [1, 2])
    assert.deepEqual((await contentOf(brokers.hosted(id).log)).slice(0, BATCHES), whole)
  assert.deepEqual(brokers.repaired.toSorted(), [1, 2])
  assert.equal(brokers.machine.partition('t').partitionEpoch, partitionEpoch)
})

test('records are copied from a replica that never had the deleted ones before them', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disk = new MemoryDisk()
  await brokers.start(1, asyncDisk(disk))
  await brokers.start(2)
  const inSync = () =>
    until(
      () => 'both have all',
      () => brokers.hosted(2).highWatermark === 5,
    )
  for (let i = 0; i < 5; i++) appendTo(brokers.hosted(1), batchOf({ payload: 'x'.repeat(300) }))
  await inSync()
  await brokers.start(1)
  await inSync()
  await brokers.hosted(1).deleteBefore(2)
  await brokers.start(2, asyncDisk(new MemoryDisk()))
  await inSync()

  for (const id of [1, 2]) await brokers.start(id)
  const folder = `/data/logs/${brokers.machine.image.topic('t')!.id}-0.1`
  disk.damage(`${folder}/${segmentName(0)}`, bytes => void bytes.fill(0, 1_000, 1_100))
  const { log } = brokers.hosted(1)
  await log.damage.scrub(pause)
  await until(
    () => 'it is whole again',
    () => !log.damage.isDamaged,
  )
  assert.equal((await contentOf(log)).length, 3)
})

test('a leader is repaired although its followers wait for the damaged records, and nothing can be committed', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 1, { 'min.insync.replicas': '2' })
  const disk = new MemoryDisk()
  await brokers.start(1, asyncDisk(disk))
  await brokers.start(2)
  for (let i = 0; i < 5; i++) appendTo(brokers.hosted(1), batchOf({ payload: 'x'.repeat(300) }))
  await until(
    () => 'both have all',
    () => brokers.hosted(2).highWatermark === 5,
  )
  await brokers.stop(2)
  for (let i = 0; i < 2; i++) appendTo(brokers.hosted(1), batchOf())
  await brokers.start(1)
  const { log, highWatermark } = brokers.hosted(1)
  assert.deepEqual([log.end, highWatermark], [7, 5])
  const whole = await contentOf(log)

  const folder = `/data/logs/${brokers.machine.image.topic('t')!.id}-0.1`
  disk.damage(`${folder}/${segmentName(0)}`, bytes => void bytes.fill(0, 400, 450))
  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  await log.damage.scrub(pause)
  await until(
    () => 'the leader is whole again',
    () => !log.damage.isDamaged,
  )
  assert.deepEqual(await contentOf(log), whole)
})

/** Starts a leader whose first records are damaged. */
async function damagedLeader(brokers: Brokers, beforeDamage: () => Promise<unknown>): Promise<PartitionLog> {
  const disk = new MemoryDisk()
  brokers.createTopic('t')
  await brokers.start(1, asyncDisk(disk))
  await brokers.start(2)
  for (let i = 0; i < BATCHES; i++) appendTo(brokers.hosted(1), batchOf({ payload: 'x'.repeat(900) }))
  await committed(brokers)
  await brokers.start(1)
  await beforeDamage()
  disk.damage(
    `/data/logs/${disk.list('/data/logs')[0]}/${segmentName(0)}`,
    bytes => void bytes.fill(0, 400, 450),
  )
  return brokers.hosted(1).log
}

test('repair: a leader deletes damaged records that an in-sync replica has deleted already', async () => {
  await using brokers = new Brokers()
  const log = await damagedLeader(brokers, () => brokers.hosted(2).deleteBefore(30))
  await log.damage.scrub(pause)
  await until(
    () => 'the damage is gone',
    () => !log.damage.isDamaged,
  )
  assert.deepEqual([log.start, log.end], [30, BATCHES])
})

test('a follower that gets many errors for a partition asks again with one timer', async t => {
  await using brokers = new Brokers()
  await damagedLeader(brokers, () => brokers.stop(2))
  const waiting = new Set<() => void>()
  const { timer } = nodeClock
  t.mock.method(nodeClock, 'timer', (ms: number, callback: () => void) => {
    if (ms !== 1_000) return timer(ms, callback)
    waiting.add(callback)
    return { cancel: () => void waiting.delete(callback) }
  })

  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2, asyncDisk(new MemoryDisk()))
  const errors = () => brokers.faults.filter(fault => fault === 'error code 56').length
  for (let count = 1; count <= 5; count++) {
    await until(
      () => `the follower has got ${count} errors: ${brokers.faults}`,
      () => errors() >= count,
    )
    // It names the partition again, as it does after any work on it.
    brokers.hosted(2).fetcher!.synced(brokers.hosted(2))
  }
  assert.equal(waiting.size, 1)
})

test('a log that cannot be repaired yet is tried again, whatever else is repaired meanwhile', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1, 2, 3))
  const disk = new MemoryDisk()
  await brokers.start(1, asyncDisk(disk))
  for (const other of [2, 3]) {
    brokers.createTopic(`t${other}`, 1, {}, [1, other])
    await brokers.start(other)
    for (let i = 0; i < 5; i++)
      appendTo(brokers.hosted(1, `t${other}`), batchOf({ payload: 'x'.repeat(300) }))
    await until(
      () => 'both have all',
      () => brokers.hosted(other, `t${other}`).highWatermark === 5,
    )
  }
  await brokers.start(1)
  await brokers.stop(2)
  for (const log of disk.list('/data/logs'))
    disk.damage(`/data/logs/${log}/${segmentName(0)}`, bytes => void bytes.fill(0, 400, 450))

  const [waits, other] = [2, 3].map(id => brokers.hosted(1, `t${id}`).log) as [PartitionLog, PartitionLog]
  await waits.damage.scrub(pause)
  await other.damage.scrub(pause)
  await until(
    () => 'the other log is whole',
    () => !other.damage.isDamaged,
  )
  assert.ok(waits.damage.isDamaged)
  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  await until(
    () => 'it is whole',
    () => !waits.damage.isDamaged,
  )
})

test('a consumer that meets the damage is enough', async () => {
  const { brokers } = await damaged()
  await using _ = brokers
  const { base } = brokers.hosted(1).files[1]!
  await assert.rejects(async () => brokers.hosted(1).log.read(base, 1), DamagedRecords)
  await until(
    () => 'it is whole',
    () => !brokers.hosted(1).log.damage.isDamaged,
  )
})

const RULES = { olderThan: Number.POSITIVE_INFINITY, dirtyRatio: 0 }
/** These rules also delete tombstones. */
const LATER = { ...RULES, deletedBefore: 2_000_000 }

/** Returns the newest value of each key, as a consumer knows it that has read everything. */
async function valuesIn(log: PartitionLog): Promise<Record<string, string | undefined>> {
  const batches = await Promise.all((await contentOf(log)).map(decompressed))
  const records = batches.flatMap(recordsIn)
  return Object.fromEntries(records.map(({ key, value }) => [`${key}`, value?.toString()]))
}

/** Appends records of another key, up to this offset: only full segments are compacted. */
async function others(brokers: Brokers, end: number): Promise<void> {
  const record = { key: Buffer.from('other'), value: Buffer.alloc(300) }
  while (brokers.hosted(1).end < end) appendTo(brokers.hosted(1), batchWith([record], { timestamp: 1 }))
  await until(
    () => 'both have all, and know it to be committed',
    () => [1, 2].every(id => brokers.hosted(id).highWatermark === end),
  )
}

for (const [what, compacted] of [
  ['less', [1]],
  ['more', [2]],
  ['as much', [1, 2]],
] as const)
  test(`a compacted log is copied from one that is compacted ${what}, and no key that is gone comes back`, async () => {
    await using brokers = new Brokers()
    brokers.createTopic('t', 1, { 'cleanup.policy': 'compact', 'retention.ms': '-1' })
    const disks = [new MemoryDisk(), new MemoryDisk()]
    for (const id of [1, 2]) await brokers.start(id, asyncDisk(disks[id - 1]!))
    // Every third key is deleted in the end.
    for (let i = 0; i < 60; i++) {
      const isLast = i >= 45
      const value = isLast && i % 3 === 0 ? null : Buffer.from(`${i}`.padStart(300, '.'))
      appendTo(brokers.hosted(1), batchWith([{ key: Buffer.from(`${i % 15}`), value }], { timestamp: 1 }))
    }
    await others(brokers, 84)
    const known = await valuesIn(brokers.hosted(1).log)
    for (const id of [1, 2]) await brokers.start(id)
    for (const id of compacted) {
      const { log } = brokers.hosted(id)
      assert.ok(await log.compaction.run({ ...RULES, before: 60, deletedBefore: 0 }, async () => {}))
      assert.ok(await log.compaction.run({ ...LATER, before: 76 }, async () => {}))
    }

    const { log } = brokers.hosted(1)
    const { base, round } = log.segments.state[0]!
    const name = segmentName(base, round)
    disks[0]!.damage(`/data/logs/${log.topicId}-0.1/${name}`, bytes => void bytes.fill(0, 100, 150))
    await log.damage.scrub(pause)
    await until(
      () => `it is whole: ${JSON.stringify(log.damage.ranges)}`,
      () => !log.damage.isDamaged,
    )
    assert.deepEqual(brokers.repaired, [2])
    const isGone = ([, value]: [string, string | undefined]): boolean => value === undefined
    const left = (values: Record<string, string | undefined>) =>
      Object.fromEntries(Object.entries(values).filter(each => !isGone(each)))
    assert.deepEqual(left(await valuesIn(log)), left(known))

    await others(brokers, 100)
    await brokers.start(1)
    const later = brokers.hosted(1).log
    assert.ok(await later.compaction.run({ ...LATER, before: 92 }, async () => {}))
    assert.deepEqual(left(await valuesIn(later)), left(known), 'nor later')
  })
