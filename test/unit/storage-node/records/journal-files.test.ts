import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failOnce, MemoryDisk, systemError } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { append, RULES, said } from './compacted.ts'
import { checkpoint, contentOf, filesIn, logOf, openRecords, SMALL } from './store.ts'

const withText = (disk: MemoryDisk, text: string) =>
  filesIn(disk).filter(path => disk.readFile(path).includes(text))
const bytesWritten = (disk: MemoryDisk) =>
  disk.operations.reduce((sum, { kind, bytes }) => sum + (kind === 'write' ? bytes! : 0), 0)

async function settledDown(disk: MemoryDisk): Promise<void> {
  for (let count = -1; count !== disk.operations.length; await new Promise(setImmediate))
    count = disk.operations.length
}

test('the files of the journal are used again, and what their older parts had is no part of it', async () => {
  const disk = new MemoryDisk()
  const log = (await openRecords(disk)).records.create('t', 0)
  for (let i = 0; i < 100; i++) {
    await append(log, batchOf({ payload: `${i}`.repeat(100 + ((i * 37) % 300)) }))
    await settledDown(disk)
    const again = await openRecords(disk.killed())
    assert.deepEqual([again.damage, logOf(again.records, 't').end], [[], i + 1])
  }
  const created = disk.operations.filter(({ kind, path }) => kind === 'create' && path.includes('/journal/'))
  assert.ok(created.length <= 3, `${created.length} files`)
})

test('a large batch is written once, and outlasts a power failure when it is durable', async () => {
  const disk = new MemoryDisk()
  const options = { ...SMALL, segmentBytes: 1_000_000, placedBytesMin: 50_000 }
  const { records } = await openRecords(disk, options)
  const log = records.create('t', 0)
  for (let i = 0; i < 10; i++) await append(log, batchOf(), batchOf({ payload: Buffer.alloc(50_000, i) }))
  assert.ok(bytesWritten(disk) < 1.1 * 500_000, `${bytesWritten(disk)} bytes`)
  assert.equal(records.measures.bytes, log.bytes)
  const again = await openRecords(
    disk.outage(() => 0),
    options,
  )
  assert.deepEqual(await contentOf(logOf(again.records, 't')), await contentOf(log))
})

test('on a full disk a large batch takes the journal, and holds up no deletion', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, { ...SMALL, placedBytesMin: 500 })
  const log = records.create('t', 0)
  await append(log, batchOf())
  disk.fault = ({ kind, path }) => {
    if (kind === 'create') throw systemError('ENOSPC', path)
  }
  await append(log, batchOf({ payload: 'x'.repeat(500) }))
  await records.delete(log)
  assert.equal(records.unflushedBytes, 0)
})

for (const how of ['its log', 'the records before an offset', 'its key'])
  test(`a record is in no file soon after ${how} is deleted, though nothing more is written`, async () => {
    const disk = new MemoryDisk()
    const { records } = await openRecords(disk)
    const log = records.create('t', 0)
    await append(log, said([{ key: 'k', value: 'SECRET' }]), said([{ key: 'k', value: null }]))
    assert.equal(withText(disk, 'SECRET').length, 1)
    if (how === 'its key')
      await records.rewrites.roll(log).then(() => records.rewrites.compact(log, { ...RULES, before: 2 }))
    else await (how === 'its log' ? records.delete(log) : records.deleteBefore(log, 2))
    await records.runDueWork()
    await settledDown(disk)
    assert.deepEqual(withText(disk, 'SECRET'), [])
  })

test('on a quiet node the journal is emptied after ten minutes', async () => {
  const disk = new MemoryDisk()
  const { records, time } = await openRecords(disk)
  await append(records.create('t', 0), batchOf())
  time.now += 600_000
  await records.runDueWork()
  await settledDown(disk)
  assert.deepEqual(
    [records.unflushedBytes, disk.list('/data/journal').filter(name => name.endsWith('.journal'))],
    [0, []],
  )
})

test('a sync of a segment that fails ends the node, even for lack of space, and the journal still has the records', async () => {
  const disk = new MemoryDisk()
  const opened = await openRecords(disk)
  const log = opened.records.create('t', 0)
  await append(log, batchOf())
  await opened.records.rewrites.roll(log)
  disk.fault = failOnce('sync', 1, 'ENOSPC')
  await checkpoint(opened)
  assert.equal(opened.failures.length, 1)
  assert.equal((await contentOf(logOf((await openRecords(disk.outage(() => 0))).records, 't'))).length, 1)
})
