import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { durable, logOf, openRecords, openRecordsOn, SMALL } from './store.ts'

test('files go while a search by time is on its way: it finds what is left', async () => {
  const disk = new MemoryDisk()
  const before = await openRecords(disk)
  const old = before.records.create('topic', 0)
  old.beginEpoch(1)
  for (let i = 0; i < 40; i++) old.append(batchOf({ payload: 'x'.repeat(900), timestamp: i }), 1)
  await durable(old)
  await before.records.close()
  let opening: Promise<unknown> = Promise.resolve()
  const plain = asyncDisk(disk)
  const { records } = await openRecordsOn(
    {
      ...plain,
      async open(path, mode) {
        if (path.endsWith('.log')) await opening
        return plain.open(path, mode)
      },
    },
    SMALL,
  )
  const log = logOf(records, 'topic')
  opening = new Promise(resolve => setImmediate(resolve)).then(() => records.deleteBefore(log, 30))
  const searching = [log.reader.firstSince(35), log.reader.latest()]
  const found = await Promise.all(searching)
  assert.deepEqual(
    found.map(batch => batch && baseOffsetOf(batch)),
    [35, 39],
  )
})

test('the latest record of all is found among those that are not deleted, wherever they lie', async () => {
  const disk = new MemoryDisk()
  const before = await openRecordsOn(asyncDisk(disk), SMALL)
  const old = before.records.create('topic', 0)
  old.beginEpoch(1)
  // Three batches fill a segment.
  for (const timestamp of [9, 1, 5, 4, 3, 3, 2])
    old.append(batchOf({ payload: 'x'.repeat(900), timestamp }), 1)
  const latest = async (log: PartitionLog) => {
    const batch = await log.reader.latest()
    return batch && baseOffsetOf(batch)
  }
  const found = []
  await before.records.deleteBefore(old, 1)
  found.push(await latest(old))
  await before.records.close()
  const { records } = await openRecordsOn(asyncDisk(disk), SMALL)
  const log = logOf(records, 'topic')
  for (const start of [1, 2, 3, 4, 6, 7]) {
    await records.deleteBefore(log, start)
    found.push(await latest(log))
  }
  assert.deepEqual(found, [2, 2, 2, 3, 4, 6, null])
})
