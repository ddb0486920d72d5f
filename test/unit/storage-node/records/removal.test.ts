import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { nodeAsyncDisk } from '../../../../src/shared/io/node-async-disk.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import type { RecordsOptions } from '../../../../src/storage-node/records/records-parts.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { fill } from './compacted.ts'
import { contentOf, durable, logOf, type Opened, openRecords, openRecordsOn, SMALL } from './store.ts'

// These tests use a real disk: a removed file still exists for a process that has it open, and for nobody else.

type RealDisk = Disposable & { open(disk?: typeof nodeAsyncDisk): Promise<Opened>; readonly logs: string }

function realDisk(options: Partial<RecordsOptions> = {}): RealDisk {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-records-'))
  return {
    logs: join(folder, 'logs'),
    open: (disk = nodeAsyncDisk) => openRecordsOn(disk, { ...SMALL, folder, ...options }),
    [Symbol.dispose]: () => rmSync(folder, { recursive: true }),
  }
}

async function write(log: PartitionLog, count: number, epoch: number): Promise<Buffer[]> {
  log.beginEpoch(epoch)
  const batches = Array.from({ length: count }, (_, i) =>
    batchOf({ payload: `${epoch}.${i}`.padStart(900, '.') }),
  )
  for (const batch of batches) log.append(batch, epoch)
  await durable(log)
  return batches
}

/** Writes a log in which three batches fill a segment. */
async function withSegments(disk: RealDisk): Promise<void> {
  const { records } = await disk.open()
  await write(records.create('topic', 0), 30, 1)
  await records.close()
}

test('a reader opens a file that is about to go: what comes by its name next is written where the next start finds it', async () => {
  using disk = realDisk()
  await withSegments(disk)
  // The first access to an old segment reads all of it for the index, and then opens it once more.
  const { promise: goesOn, resolve: goOn } = Promise.withResolvers<void>()
  let reading: Promise<unknown> | null = null
  const { records } = await disk.open({
    ...nodeAsyncDisk,
    async open(path, mode) {
      const file = await nodeAsyncDisk.open(path, mode)
      const read = file.read.bind(file)
      return Object.assign(file, { read: (...to: Parameters<typeof read>) => goesOn.then(() => read(...to)) })
    },
    async remove(path) {
      goOn()
      await reading
      return nodeAsyncDisk.remove(path)
    },
  })
  const log = logOf(records, 'topic')
  reading = Promise.resolve(log.read(0, 1))
  await records.truncate(log, 0)
  const written = await write(log, 10, 2)
  await records.close()

  const again = await disk.open()
  assert.deepEqual(await contentOf(logOf(again.records, 'topic')), written)
})

test('old records go, the log is cut, and then it is deleted, all at once: each file is removed by one of them', async () => {
  using disk = realDisk()
  await withSegments(disk)
  const { records, failures } = await disk.open()
  const log = logOf(records, 'topic')
  await Promise.all([records.deleteBefore(log, 20), records.truncate(log, 25), records.delete(log)])
  assert.deepEqual([failures, readdirSync(disk.logs)], [[], []])
})

test('a small batch keeps nothing in memory of what was read with it', async () => {
  using disk = realDisk({ segmentBytes: 1_000_000 })
  const { records } = await disk.open()
  const log = records.create('topic', 0)
  await write(log, 200, 1)
  await records.truncate(log, log.end)
  const read = await Promise.all(Array.from({ length: 100 }, (_, offset) => log.read(offset, 1)))
  const batches = read.flat()
  const memory = new Set(batches.map(({ buffer }) => buffer))
  const bytes = Array.from(memory, ({ byteLength }) => byteLength).reduce((sum, each) => sum + each)
  assert.ok(bytes < 5 * 100 * batches[0]!.length, `${bytes} bytes for ${batches.length} batches`)
})

test('files that somebody else has put among the logs outlast a start, and the deletion of the log', async () => {
  const disk = new MemoryDisk()
  const first = await openRecords(disk)
  await fill(first.records.create('topic', 0), 20)
  await first.records.close()
  const foreign = [
    `${logOf(first.records, 'topic').segments.folder}/00000000000000000000.log.bak`,
    '/data/logs/saved/notes',
  ]
  disk.makeFolder('/data/logs/saved')
  for (const path of foreign) disk.replaceFile(path, Buffer.from('mine'))

  const { records, failures } = await openRecords(disk)
  await records.delete(logOf(records, 'topic'))
  await records.close()
  await openRecords(disk)
  assert.deepEqual([foreign.filter(path => disk.exists(path)), failures], [foreign, []])
})
