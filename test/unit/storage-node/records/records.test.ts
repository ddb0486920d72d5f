import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffsetOf, headerOf, leaderEpochOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { type BatchContent, batchOf } from './batches.ts'
import { contentOf, durable, logOf, openRecords, SMALL } from './store.ts'

function append(log: PartitionLog, contents: readonly BatchContent[], epoch = 0): Buffer[] {
  log.beginEpoch(epoch)
  return contents.map(content => {
    const batch = batchOf(content)
    log.append(batch, epoch)
    return batch
  })
}

const many = (count: number, content: BatchContent = {}): BatchContent[] =>
  Array.from({ length: count }, (_, i) => ({
    payload: `${i}`.padStart(200, '.'),
    count: 1 + (i % 3),
    ...content,
  }))

test('batches get offsets without a gap, and are read as they were written, from memory and from segments', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 3)
  const written: Buffer[] = []
  for (let round = 0; round < 10; round++) {
    written.push(...append(log, many(7)))
    await durable(log)
    assert.deepEqual(await contentOf(log), written)
  }
  assert.equal(baseOffsetOf(written.at(-1)!), log.end - 1)
  assert.ok(log.segments.state.length > 2, 'some are in segments by now')
  await records.close()

  const again = await openRecords(disk)
  const found = logOf(again.records, 'topic', 3)
  assert.deepEqual(await contentOf(found), written)
  assert.deepEqual([found.end, found.durableEnd, again.damage], [log.end, log.end, []])
  await again.records.close()
})

test('many logs share one journal, and each has only what is its own', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const logs = Array.from({ length: 20 }, (_, i) => records.create(`topic ${i % 4}`, i))
  const written = logs.map(log => append(log, many(1 + (log.partition % 5))))
  const writes = disk.count('write')
  await Promise.all(logs.map(durable))
  assert.ok(
    disk.count('write') - writes < 12,
    'one write for all of them, and those that prepare the journal',
  )

  const again = await openRecords(disk.killed())
  for (const [i, log] of logs.entries())
    assert.deepEqual(await contentOf(logOf(again.records, log.topicId, log.partition)), written[i])
})

test('a read begins with the batch that holds the offset, and ends where the bytes end, but never before one batch', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  const written = append(log, many(30, { count: 10 }))
  await durable(log)
  for (const offset of [0, 5, 9, 10, 111, 299]) {
    const [first] = await log.read(offset, 1)
    assert.deepEqual(first, written[Math.floor(offset / 10)], `offset ${offset}`)
  }
  const few = await log.read(290, 10_000)
  assert.equal(few.length, 1)
  assert.deepEqual(await log.read(300, 10_000), [])
  await records.close()
})

test('a time leads to the first batch, in the order of offsets, that reaches it', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  const times = [5, 3, 9, 7, 2, 30, 20, 31]
  append(
    log,
    times.map(timestamp => ({ timestamp, payload: 'x'.repeat(900) })),
  )
  await durable(log)
  const offsetAt = async (time: number) => {
    const batch = await log.reader.firstSince(time)
    return batch === null ? null : baseOffsetOf(batch)
  }
  assert.deepEqual(
    [await offsetAt(0), await offsetAt(6), await offsetAt(10), await offsetAt(31), await offsetAt(32)],
    [0, 2, 5, 7, null],
  )
  await records.deleteBefore(log, 3)
  assert.equal(await offsetAt(6), 3, 'what is deleted does not count, though its file may be there')
  await records.close()
})

test('epochs are known with their ends, also one in which nobody wrote', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  const [batch] = append(log, many(3, { count: 2 }), 1)
  assert.equal(leaderEpochOf(batch!), 1)
  log.beginEpoch(4)
  append(log, many(1), 6)
  await durable(log)
  const check = (found: PartitionLog): void => {
    assert.equal(found.endOfEpoch(0), null)
    assert.deepEqual(found.endOfEpoch(1), { epoch: 1, end: 6 })
    assert.deepEqual(found.endOfEpoch(5), { epoch: 4, end: 6 })
    assert.deepEqual(found.endOfEpoch(9), { epoch: 6, end: 7 })
    assert.deepEqual([found.epochAt(0), found.epochAt(5), found.epochAt(6)], [1, 1, 6])
  }
  check(log)
  check(logOf((await openRecords(disk.killed())).records, 'topic'))
  await records.close()
  check(logOf((await openRecords(disk)).records, 'topic'))
})

test('each of the last five batches of a producer is known by its offset, after a crash and a stop, and to a follower', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const [log, copy] = [records.create('topic', 0), records.create('copy', 0)]
  const contents = Array.from({ length: 7 }, (_, i) => ({
    producerId: 7,
    producerEpoch: 0,
    baseSequence: 2 * i,
    count: 2,
  }))
  const written = append(log, contents)
  for (const batch of written) copy.replicate(Buffer.from(batch))
  await Promise.all([durable(log), durable(copy)])
  const killed = await openRecords(disk.killed())
  await records.close()
  const stopped = await openRecords(disk)
  for (const opened of [records, killed.records, stopped.records])
    for (const name of ['topic', 'copy'])
      for (const batch of written.slice(2)) {
        const { producers } = logOf(opened, name)
        const expected = { kind: 'duplicate', baseOffset: baseOffsetOf(batch) }
        assert.deepEqual(producers.judge(headerOf(batch)), expected)
      }
})

test('a log of which all leaders had epoch 0 knows it after a crash', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  append(log, many(2))
  await durable(log)
  const found = logOf((await openRecords(disk.killed())).records, 'topic')
  assert.deepEqual([found.lastEpoch, found.endOfEpoch(0)], [0, { epoch: 0, end: found.end }])
  assert.ok(found.end > 0)
})

test('a deleted log is gone, with its files, and one that is created again has nothing of it', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  append(log, many(40))
  await durable(log)
  await records.delete(log)
  assert.deepEqual([...records.logs], [])
  assert.deepEqual(disk.list('/data/logs'), [])
  const next = records.create('topic', 0)
  append(next, many(1))
  await durable(next)
  for (const left of [disk.killed(), disk.outage(() => 0)]) {
    const again = await openRecords(left)
    assert.equal([...again.records.logs].length, 1)
    assert.equal(logOf(again.records, 'topic').end, 1)
  }
})

test('idle logs need no file', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  for (let i = 0; i < 1_000; i++) records.create('topic', i)
  await records.close()
  const again = await openRecords(disk)
  assert.equal([...again.records.logs].length, 1_000)
  assert.equal(again.records.openFiles, 0)
  assert.deepEqual(disk.list('/data/logs'), [])
})

test('a batch that is larger than a part of the journal and than a segment is taken', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  const written = append(log, [...many(2), { payload: 'x'.repeat(20_000) }, ...many(2)])
  await durable(log)
  assert.deepEqual(await contentOf(log), written)
  assert.deepEqual(await contentOf(logOf((await openRecords(disk.killed())).records, 'topic')), written)
  await records.close()
  assert.deepEqual(await contentOf(logOf((await openRecords(disk)).records, 'topic')), written)
})

test('producers wait while the disk is slower than they are, and go on when there is room', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, { ...SMALL, unflushedBytesMax: 100_000 })
  const log = records.create('topic', 0)
  const release = disk.hold()
  for (let i = 0; i < 30; i++) append(log, [{ payload: Buffer.alloc(5_000, i) }])
  const capacity = records.capacity()
  assert.notEqual(capacity, null)
  release()
  await capacity
  assert.equal(records.capacity(), null)
  assert.ok(log.flusher.unflushedBytes <= 100_000)
  await records.close()
})

test('a write that fails ends the journal: nothing more becomes durable, and it is told once', async () => {
  const disk = new MemoryDisk()
  const { records, failures } = await openRecords(disk)
  const log = records.create('topic', 0)
  append(log, many(1))
  await durable(log)
  disk.fault = ({ kind }) => {
    if (kind === 'sync') throw Object.assign(new Error('EIO'), { code: 'EIO' })
  }
  append(log, many(1))
  await new Promise(resolve => setImmediate(() => setImmediate(resolve)))
  disk.fault = () => {}
  append(log, many(1))
  await new Promise(resolve => setImmediate(() => setImmediate(resolve)))
  assert.deepEqual([failures.length, log.durableEnd], [1, 1])
})
