import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { nodeAsyncDisk } from '../../../../src/shared/io/node-async-disk.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk, systemError } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { contentOf, durable, logOf, openRecords, openRecordsOn, SMALL } from './store.ts'

const PIECE = Buffer.alloc(300_000, 1)
const turn = () => new Promise(resolve => setImmediate(resolve))

/** A disk on which writes end some turns of the event loop later, and those of the journal last. A busy disk may do that. */
function slowDisk(disk: MemoryDisk): AsyncDisk {
  const fast = asyncDisk(disk)
  const open: AsyncDisk['open'] = async (path, mode) => {
    const file = await fast.open(path, mode)
    const writeDurably = async (bytes: Buffer, position: number): Promise<void> => {
      for (let turns = path.includes('/journal/') ? 5 : 1; turns > 0; turns--) await turn()
      await file.writeDurably(bytes, position)
    }
    return { ...file, writeDurably }
  }
  return { ...fast, open }
}

test('a large log of which the newest is not durable yet holds up nobody', async () => {
  const { records } = await openRecordsOn(slowDisk(new MemoryDisk()), { folder: '/data' })
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 10; i++) {
    log.append(batchOf({ payload: PIECE }), 1)
    await turn()
  }
  await durable(log)
  await records.close()
})

test('under a load without a pause old parts of the journal go, and a deletion ends', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecordsOn(slowDisk(disk), { folder: '/data', partBytesMin: 1_000_000 })
  const [busy, gone] = [records.create('busy', 0), records.create('gone', 0)]
  for (const log of [busy, gone]) log.beginEpoch(1)
  gone.append(batchOf(), 1)
  let isDeleted = false
  const deletion = records.delete(gone).then(() => {
    isDeleted = true
  })
  // Keeps three batches under way at all times.
  for (let i = 0; i < 60; i++) {
    busy.append(batchOf({ payload: PIECE }), 1)
    while (busy.end - busy.durableEnd > 2) await turn()
    await records.capacity()
  }
  assert.ok(isDeleted)
  const parts = disk.list('/data/journal').length
  assert.ok(parts < 10, `${parts} parts are there, of about 20`)
  await deletion
  await records.close()
})

test('who waits for a batch of a log that is deleted is told when it is durable', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf(), 1)
  const written = durable(log)
  await Promise.all([records.delete(log), written])
  await records.close()
})

test('a log that was deleted before a crash stays so, be its last batches in segments or not', async () => {
  for (const isClosedBefore of [false, true]) {
    const disk = new MemoryDisk()
    let { records } = await openRecords(disk)
    let log = records.create('topic', 0)
    log.beginEpoch(1)
    if (isClosedBefore) {
      log.append(batchOf(), 1)
      await records.close()
      records = (await openRecords(disk)).records
      log = logOf(records, 'topic')
    }
    log.append(batchOf(), 1)
    await records.delete(log)
    const again = await openRecords(disk.killed())
    assert.deepEqual([[...again.records.logs], again.failures, again.damage], [[], [], []])
  }
})

test('a log can be deleted at any moment of its flushing', async () => {
  // Deletes the log at each position in a part of the journal. Once, the deletion begins the next part.
  for (let filled = 0; filled < 4_000; filled += 50) {
    const disk = new MemoryDisk()
    const { records, failures } = await openRecords(disk, { ...SMALL, segmentBytes: 100_000 })
    const [gone, other] = [records.create('gone', 0), records.create('other', 0)]
    for (const log of [gone, other]) log.beginEpoch(1)
    gone.append(batchOf(), 1)
    await durable(gone)
    other.append(batchOf({ payload: Buffer.alloc(filled) }), 1)
    await Promise.all([gone, other].map(durable))
    await records.delete(gone)
    await records.close()
    const left = [failures, disk.list('/data/logs'), records.unflushedBytes]
    assert.deepEqual(left, [[], ['other-0.2'], 0], `${filled} bytes before`)
  }
})

test('a log without a segment can be deleted on a real disk', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-records-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { records, failures } = await openRecordsOn(nodeAsyncDisk, { folder })
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf(), 1)
  await records.delete(log)
  await records.close()
  assert.deepEqual(failures, [])
})

test('what was appended before a stop is there after it, with its producers', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, { ...SMALL, unflushedBytesMax: 50_000 })
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  const written = Array.from({ length: 9 }, (_, baseSequence) => {
    const batch = batchOf({ producerId: 7, producerEpoch: 0, baseSequence, payload: Buffer.alloc(10_000, 1) })
    log.append(batch, 1)
    return batch
  })
  await records.close()
  assert.throws(() => log.append(batchOf(), 1), /closed/)
  const again = await openRecords(disk)
  assert.deepEqual(await contentOf(logOf(again.records, 'topic')), written)
})

test('the journal stays while what it has cannot be flushed', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  const batch = batchOf()
  log.append(batch, 1)
  await durable(log)
  const left = disk.killed()
  left.fault = ({ kind, path }) => {
    if (kind === 'write' && path.includes('/logs/')) throw systemError('EIO', path)
  }
  const failing = await openRecords(left)
  await failing.records.close()
  assert.equal(failing.failures.length, 1)
  left.fault = () => {}
  const again = await openRecords(left)
  assert.deepEqual(await contentOf(logOf(again.records, 'topic')), [batch])
})

/** Makes the disk full, for all that needs new space. */
function fill(disk: MemoryDisk): void {
  disk.fault = ({ kind, path }) => {
    const isNew = kind === 'create' || !path.endsWith('.journal')
    if (['create', 'write'].includes(kind) && isNew) throw systemError('ENOSPC', path)
  }
}

test('a disk that is full holds up new records, and with room all of them are durable', async () => {
  const disk = new MemoryDisk()
  const { records, failures, waits } = await openRecords(disk)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf(), 1)
  await durable(log)
  fill(disk)
  const written = Array.from({ length: 9 }, () => log.append(batchOf({ payload: Buffer.alloc(1_000) }), 1))
  while (waits.length === 0) await turn()
  for (let turns = 0; turns < 20; turns++) await turn()
  assert.ok(log.durableEnd <= written.at(-1)!)
  assert.equal((await contentOf(log)).length, 10)

  disk.fault = () => {}
  await durable(log)
  await records.close()
  assert.deepEqual(failures, [])
  assert.equal((await contentOf(logOf((await openRecords(disk)).records, 'topic'))).length, 10)
})

test('on a full disk logs can be deleted, and a node stops without losing what was durable', async () => {
  const disk = new MemoryDisk()
  const { records, failures, waits } = await openRecords(disk, { ...SMALL, partBytesMin: 1_000_000 })
  const [kept, gone] = [records.create('kept', 0), records.create('gone', 0)]
  for (const log of [kept, gone]) log.beginEpoch(1)
  kept.append(batchOf(), 1)
  await durable(kept)
  fill(disk)
  gone.append(batchOf({ payload: Buffer.alloc(300_000) }), 1)
  await durable(gone)
  while (waits.length === 0) await turn()

  await records.delete(gone)
  await records.close()
  assert.deepEqual(failures, [])
  const again = await openRecords(disk.killed())
  assert.deepEqual(
    Array.from(again.records.logs, ({ topicId, end }) => [topicId, end]),
    [['kept', 1]],
  )
})

test('a start on a full disk waits for room', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  records.create('topic', 0).beginEpoch(1)
  while (records.nextFrame === 1) await turn()
  const left = disk.killed()
  left.damage('/data/journal/0000000001.journal', bytes => void bytes.fill(1, 600, 700))
  fill(left)
  const starting = openRecords(left)
  for (let turns = 0; turns < 20; turns++) await turn()
  left.fault = () => {}
  const { waits, failures } = await starting
  assert.deepEqual([waits.length > 0, failures], [true, []])
})

test('a start does not wait for segments, and one that is killed at once leaves the next what it has written', async () => {
  let disk = new MemoryDisk()
  const written: Buffer[] = []
  const write = async (log: PartitionLog): Promise<void> => {
    const batch = batchOf({ payload: `${log.end}` })
    log.append(batch, 1)
    await durable(log)
    written.push(batch)
  }
  const first = (await openRecords(disk)).records.create('topic', 0)
  first.beginEpoch(1)
  await write(first)
  for (let start = 0; start < 4; start++) {
    disk = disk.killed()
    const { records } = await openRecords(disk)
    assert.ok(records.unflushedBytes > 0)
    const log = logOf(records, 'topic')
    assert.deepEqual(await contentOf(log), written)
    await write(log)
  }
})

test('old records go while a segment gets more of them: what is kept is not in a file that is gone', async () => {
  // Start 5 keeps some of the new records, and start 8 none.
  for (const start of [5, 8]) {
    const disk = new MemoryDisk()
    const append = (log: PartitionLog, count: number): void => {
      log.beginEpoch(1)
      for (let i = 0; i < count; i++) log.append(batchOf({ payload: `${log.end}` }), 1)
    }
    const first = await openRecords(disk)
    append(first.records.create('topic', 0), 3)
    await first.records.close()

    const { records, failures } = await openRecords(disk)
    const log = logOf(records, 'topic')
    append(log, 5)
    await durable(log)
    const release = disk.hold()
    const flushing = log.flusher.flush(1_000)
    const deleting = records.deleteBefore(log, start)
    release()
    await Promise.all([flushing, deleting])
    append(log, 2)
    const kept = await contentOf(log)
    assert.equal(kept.length, 10 - start)
    await records.close()
    const again = await openRecords(disk)
    assert.deepEqual([failures, await contentOf(logOf(again.records, 'topic'))], [[], kept])
  }
})

test('a search by time finds a batch that is flushed meanwhile', async () => {
  const disk = new MemoryDisk()
  const first = await openRecords(disk)
  const before = first.records.create('topic', 0)
  before.beginEpoch(1)
  before.append(batchOf({ timestamp: 1 }), 1)
  await first.records.close()

  const { records } = await openRecords(disk)
  const log = logOf(records, 'topic')
  const [five, nine] = [batchOf({ timestamp: 5 }), batchOf({ timestamp: 9 })]
  for (const batch of [five, nine]) log.append(batch, 1)
  await durable(log)
  const [found, latest] = [log.reader.firstSince(5), log.reader.latest()]
  await log.flusher.flush(1)
  assert.deepEqual([await found, await latest], [five, nine])
})

test('capacity: producers go on as soon as there is room, and not when much is free', async () => {
  const options = {
    folder: '/data',
    partBytesMin: 1_000_000,
    pieceBytes: 1_000,
    placedBytesMin: 2 ** 30,
    unflushedBytesMax: 4.5 * PIECE.length,
  }
  const { records } = await openRecordsOn(slowDisk(new MemoryDisk()), options)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 6; i++) log.append(batchOf({ payload: PIECE }), 1)
  const first = records.capacity()
  assert.notEqual(first, null)

  await first
  assert.equal(records.unflushedBytes, 4 * batchOf({ payload: PIECE }).length)
  assert.equal(records.capacity(), null)
  await records.close()
})
