import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import { batchOf } from './batches.ts'
import { append } from './compacted.ts'
import { contentOf, filesIn, logOf, openRecords, openRecordsOn, SMALL } from './store.ts'

const OPTIONS = {
  ...SMALL,
  partBytesMin: 2 ** 20,
  partBytesMax: 2 ** 20,
  segmentBytes: 2 ** 20,
  placedBytesMin: 20_000,
}

const batches = (text: string, count: number, bytes: number) =>
  Array.from({ length: count }, () => batchOf({ payload: text.padEnd(bytes, '.') }))
const isInJournal = (disk: MemoryDisk, text: string) =>
  filesIn(disk).some(path => path.includes('/journal/') && disk.readFile(path).includes(text))

/** Returns a disk that calls `before` at each sync of a segment, and waits for it. */
function watched(memory: MemoryDisk, before: () => unknown): AsyncDisk {
  const real = asyncDisk(memory)
  return {
    ...real,
    async open(path, mode) {
      const file = await real.open(path, mode)
      const sync = async () => {
        await before()
        return file.sync()
      }
      return path.endsWith('.log') ? { ...file, sync } : file
    },
  }
}

async function turns(): Promise<void> {
  for (let i = 0; i < 20; i++) await nextTurn()
}

/** Returns a log that has just placed a run, on a disk where that takes so long. Time passes in no other way by itself. */
async function afterRun(syncMs: number) {
  const [disk, clock, syncs] = [new MemoryDisk(), new FakeClock(), { count: 0 }]
  const sync = () => {
    syncs.count += 1
    clock.now += syncMs
  }
  const { records } = await openRecordsOn(watched(disk, sync), OPTIONS, clock)
  const log = records.create('t', 0)
  await append(log, ...batches('FIRST', 10, 2_000))
  /** Appends, and leaves the journal time for several rounds. Returns whether all is durable then. */
  const isDurableAfter = async (more: readonly Buffer[]): Promise<boolean> => {
    for (const batch of more) log.append(batch, 1)
    await turns()
    return log.durableEnd === log.end
  }
  return { disk, clock, syncs, records, log, isDurableAfter }
}

async function assertDurable(disk: MemoryDisk, logs: readonly PartitionLog[]): Promise<void> {
  const { records, damage } = await openRecords(
    disk.outage(() => 0),
    OPTIONS,
  )
  assert.deepEqual(damage, [])
  for (const log of logs) assert.deepEqual(await contentOf(logOf(records, log.topicId)), await contentOf(log))
}

test('a log goes past the journal by what it brings to a round, and the others in that round do not', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const [busy, quiet, tiny] = ['busy', 'quiet', 'tiny'].map(name => records.create(name, 0))
  await Promise.all([
    append(busy!, ...batches('BUSY', 10, 2_000)),
    append(quiet!, ...batches('QUIET', 9, 2_000)),
    append(tiny!, ...batches('TINY', 400, 10)),
  ])
  assert.deepEqual(
    ['BUSY', 'QUIET', 'TINY'].map(text => isInJournal(disk, text)),
    [false, true, true],
  )

  // What a log has brought to earlier rounds does not count.
  await append(busy!, ...batches('LATER', 1, 2_000))
  assert.ok(isInJournal(disk, 'LATER'))
  await assertDurable(disk, [busy!, quiet!, tiny!])
})

test('a steady load stays past the journal, in full runs, though no round brings one', async () => {
  const { disk, clock, syncs, log, isDurableAfter } = await afterRun(2)
  for (let run = 0; run < 3; run++) {
    assert.equal(await isDurableAfter(batches('STEADY', 4, 2_000)), false)
    await clock.pass(1)
    assert.equal(await isDurableAfter(batches('STEADY', 4, 2_000)), false)
    assert.equal(await isDurableAfter(batches('STEADY', 2, 2_000)), true)
  }
  assert.deepEqual([syncs.count, isInJournal(disk, 'STEADY')], [4, false])
  await assertDurable(disk, [log])
})

for (const [syncMs, waitMs] of [
  [3, 3],
  [50, 10],
] as const)
  test(`after a run of ${syncMs} ms, less than a run waits ${waitMs} ms, once, and pays no second sync`, async () => {
    const { disk, clock, syncs, log, isDurableAfter } = await afterRun(syncMs)
    log.append(batches('REST', 1, 2_000)[0]!, 1)
    await clock.pass(waitMs - 1)
    assert.equal(await isDurableAfter([]), false)
    await clock.pass(1)
    assert.equal(await isDurableAfter([]), true)
    assert.equal(await isDurableAfter(batches('LATER', 9, 2_000)), true)
    assert.deepEqual([syncs.count, isInJournal(disk, 'REST'), isInJournal(disk, 'LATER')], [1, true, true])
    await assertDurable(disk, [log])
  })

test('a tiny batch, another entry and the closing do not wait for a run to fill', async () => {
  type Busy = Awaited<ReturnType<typeof afterRun>>
  for (const hurry of [
    ({ isDurableAfter }: Busy) => isDurableAfter(batches('TINY', 1, 10)),
    ({ records, log }: Busy) => records.deleteBefore(log, 1),
    ({ records }: Busy) => records.close(),
  ]) {
    const busy = await afterRun(5)
    assert.equal(await busy.isDurableAfter(batches('REST', 1, 2_000)), false)
    await hurry(busy)
    assert.deepEqual([busy.log.durableEnd, busy.clock.timers], [busy.log.end, 0])
  }
})

test('entries between the batches of a round keep their order', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const log = records.create('t', 0)
  for (const [epoch, text, count] of [
    [1, 'BEFORE', 3],
    [2, 'LONG', 12],
    [3, 'AFTER', 3],
  ] as const) {
    log.beginEpoch(epoch)
    for (const batch of batches(text, count, 2_000)) log.append(batch, epoch)
  }
  await records.deleteBefore(log, 1)
  assert.deepEqual(
    [log.durableEnd, ...['BEFORE', 'LONG', 'AFTER'].map(text => isInJournal(disk, text))],
    [18, true, false, true],
  )
  await assertDurable(disk, [log])
})

test('batches that wait for their round are durable when the records are closed', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  for (const count of [3, 12]) {
    const log = records.create(`t${count}`, 0)
    log.beginEpoch(1)
    for (const batch of batches('', count, 2_000)) log.append(batch, 1)
  }
  await records.close()
  const again = await openRecords(
    disk.outage(() => 0),
    OPTIONS,
  )
  assert.deepEqual([logOf(again.records, 't3').end, logOf(again.records, 't12').end], [3, 12])
})

test('however many logs are busy, eight segments are synced at a time, so that the journal finds a thread', async () => {
  const memory = new MemoryDisk()
  let [syncing, most] = [0, 0]
  const disk = watched(memory, async () => {
    most = Math.max(most, ++syncing)
    await turns()
    syncing -= 1
  })
  const { records } = await openRecordsOn(disk, OPTIONS)
  const logs = Array.from({ length: 20 }, (_, i) => records.create(`t${i}`, 0))
  await Promise.all(logs.map(log => append(log, ...batches('BUSY', 10, 2_000))))
  assert.deepEqual([most, isInJournal(memory, 'BUSY')], [8, false])
  await assertDurable(memory, logs)
})
