import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { baseOffsetOf, stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { SharedLogParts } from '../../../../src/storage-node/records/partition-log.ts'
import { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import {
  DamagedRecords,
  UnavailableRecords,
} from '../../../../src/storage-node/records/unreadable-records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { contentOf, durable, openRecordsOn, SMALL } from './store.ts'

const pause = async (): Promise<void> => {}

/** Opens a log whose twenty batches are in segments. `fault` returns the error code for each opening of a file, or null. `count`: records in each batch. */
async function flushed(fault: () => string | null = () => null, count = 1) {
  const disk = asyncDisk(new MemoryDisk())
  const open: AsyncDisk['open'] = (path, mode) => {
    const code = fault()
    return code === null ? disk.open(path, mode) : Promise.reject(Object.assign(new Error(code), { code }))
  }
  const before = await openRecordsOn({ ...disk, open }, SMALL)
  const log = before.records.create('topic', 0)

  log.beginEpoch(0)
  for (let i = 0; i < 20; i++) log.append(batchOf({ count, payload: 'x'.repeat(900) }), 0)
  await durable(log)
  await before.records.close()

  const { records, failures } = await openRecordsOn({ ...disk, open }, SMALL)
  return { disk, records, failures, log: [...records.logs][0]! }
}

test('a file that cannot be opened just now is no damage', async () => {
  let fault: string | null = null
  const { log } = await flushed(() => fault)
  fault = 'EMFILE'
  await assert.rejects(async () => log.read(0, 1), UnavailableRecords)
  assert.equal(log.damage.isDamaged, false)
  fault = 'EIO'
  await assert.rejects(async () => log.read(0, 1), DamagedRecords)
  assert.equal(log.damage.isDamaged, true)
  fault = null
  await log.damage.scrub(pause)
  assert.equal(log.damage.isDamaged, false, 'all of it was read')
})

test('damage goes with the records that are deleted', async () => {
  let fault: string | null = null
  const { records, log } = await flushed(() => fault)
  fault = 'EIO'
  await assert.rejects(async () => log.read(0, 1), DamagedRecords)
  fault = null
  await records.deleteBefore(log, 20)
  assert.equal(log.damage.isDamaged, false)
})

test('compaction finds no room: all is as it was, and the process goes on', async () => {
  let fault: string | null = null
  const { records, log, failures } = await flushed(() => fault)
  const before = await contentOf(log)
  const rules = { before: 20, olderThan: 1e15, deletedBefore: 0, dirtyRatio: 0 }
  fault = 'ENOSPC'
  await records.rewrites.compact(log, rules)
  fault = null
  assert.deepEqual([failures, await contentOf(log)], [[], before])
})

test('a log that is deleted is neither looked through nor written anew', async () => {
  const { records, log, failures } = await flushed()
  const [range] = log.closedRanges
  const batches = await contentOf(log)
  await records.delete(log)
  await log.damage.scrub(pause)
  assert.equal(log.damage.isDamaged, false)
  const copied = async function* () {
    yield* batches.slice(range!.from, range!.to)
  }
  assert.equal(await records.rewrites.repair(log, range!, copied()), false)
  assert.deepEqual(failures, [])
})

test('a log whose folder is gone is repaired, and the process goes on', async () => {
  const { disk, records, log, failures } = await flushed()
  const batches = await contentOf(log)
  const { folder } = log.segments
  await log.files.removeSegments((await disk.list(folder)).map(name => `${folder}/${name}`))
  await disk.removeFolder(folder)
  await log.damage.scrub(pause)
  assert.equal(log.damage.isDamaged, true)

  for (const range of log.damage.ranges) {
    const copied = async function* () {
      yield* batches.slice(range.from, range.to)
    }
    assert.equal(await records.rewrites.repair(log, range, copied(), { isSame: true }), true)
  }
  assert.deepEqual([failures, await contentOf(log)], [[], batches])
})

test('a log can be deleted while one repair follows the other', async () => {
  const { records, log, failures } = await flushed()
  const [range] = log.closedRanges
  const batches = await contentOf(log)
  let more = true
  const copied = async function* () {
    for (const batch of batches.slice(range!.from, range!.to)) {
      yield batch
      await new Promise(resolve => setImmediate(resolve))
    }
    if (more) throw new DamagedRecords('the other replica lacks the rest')
  }
  const repairs = (async () => {
    for (let i = 0; i < 5; i++) await records.rewrites.repair(log, range!, copied())
    more = false
    await records.rewrites.repair(log, range!, copied())
  })()
  await new Promise(resolve => setImmediate(resolve))
  await records.delete(log)
  await repairs
  assert.deepEqual(failures, [])
})

test('a cut takes no batch before it, also in a segment that was repaired', async () => {
  const { records, log } = await flushed()
  const batches = await contentOf(log)
  const { from, to } = log.closedRanges[1]!
  async function* copies() {
    yield* batches.slice(from, to)
  }
  assert.ok(await records.rewrites.repair(log, { from, to }, copies()))

  await records.truncate(log, to - 1)
  assert.deepEqual(await contentOf(log), batches.slice(0, to - 1))
})

test('a cut inside a batch takes all of it: a leader may have joined the batches that another one has apart', async () => {
  const { records, log } = await flushed()
  const batches = await contentOf(log)
  log.append(batchOf({ count: 10 }), 0)

  await records.truncate(log, 25)
  assert.deepEqual([log.end, await contentOf(log)], [20, batches])
})

test('a batch that could not be read at a cut inside it is never served', async () => {
  const faults: string[] = []
  const { records, log } = await flushed(() => faults.pop() ?? null, 10)
  faults.push('EMFILE')
  await records.truncate(log, 195)
  assert.equal(log.end, 195, 'the log did not learn where the batch begins')

  log.append(batchOf({ count: 8 }), 0)
  await assert.rejects(async () => log.read(190, 1), DamagedRecords)
  assert.deepEqual(
    (await log.read(195, 1)).map(batch => baseOffsetOf(batch)),
    [195],
  )
})

/** Lets the log notice damage in its last segment. The disk gives the records back afterwards. */
async function withLastDamaged() {
  const faults: string[] = []
  const opened = await flushed(() => faults.pop() ?? null)
  const batches = await contentOf((await flushed()).log)
  faults.push('EIO')
  await assert.rejects(async () => opened.log.read(19, 1), DamagedRecords)
  return { ...opened, batches, faults, range: opened.log.damage.ranges[0]! }
}

test('a repair of the last segment loses nothing that is written meanwhile, even if the damage has passed', async () => {
  const { records, log, batches, range } = await withLastDamaged()
  async function* copies() {
    await log.damage.scrub(pause)
    log.append(batchOf({ payload: 'meanwhile' }), 0)
    await durable(log)
    await log.flusher.flush(4_096)
    yield* batches.slice(range.from, range.to)
  }

  assert.ok(await records.rewrites.repair(log, range, copies()))
  assert.equal((await contentOf(log)).length, 21)
})

test('a damaged last segment does not seem to have the batches that could not be written to the next one', async () => {
  const { log, faults, range } = await withLastDamaged()
  log.append(batchOf({}), 0)
  await durable(log)

  faults.push('ENOSPC')
  await assert.rejects(log.flusher.flush(4_096), { code: 'ENOSPC' })
  assert.deepEqual(log.damage.ranges, [range])
})

test('a range that ends inside a segment is not repaired: the rest of the segment would be lost', async () => {
  const { records, log } = await flushed()
  const batches = await contentOf(log)
  const { from, to } = log.closedRanges[0]!
  async function* copies() {
    yield* batches.slice(from, to - 1)
  }

  assert.equal(await records.rewrites.repair(log, { from, to: to - 1 }, copies()), false)
  assert.deepEqual(await contentOf(log), batches)
})

test('a gap before a batch that never became durable is forgotten: new records get its offsets', async () => {
  const { log } = await flushed()
  const behind = batchOf({})
  stamp(behind, 22, 0)
  log.skipTo(22)
  log.replicate(behind)

  const recovered = new PartitionLog(log.state, { now: () => 0 } as SharedLogParts, '/data')
  assert.deepEqual([recovered.end, recovered.gaps.all], [20, []])
})
