import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Loan } from '../../../../src/shared/base/memory-pool.ts'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { append } from './compacted.ts'
import { openRecordsOn } from './store.ts'

const OPEN_FILES_MAX = 3

test('sendfile: consumers keep no more files open than the limit; further ones are served from memory', async () => {
  const device = asyncDisk(new MemoryDisk())
  const disk: AsyncDisk = {
    ...device,
    open: async (path, mode) => ({ ...(await device.open(path, mode)), descriptor: 3 }),
  }
  const { records } = await openRecordsOn(disk, { folder: '/data', openFilesMax: OPEN_FILES_MAX })
  const log = records.create('t', 0)
  await append(log, ...Array.from({ length: 20 }, () => batchOf({ payload: 'x'.repeat(100_000) })))
  await records.rewrites.roll(log)

  const loan = new Loan()
  const isLent = async (): Promise<boolean> =>
    (await log.reader.trustedRange(0, log.end, 2 ** 20, loan)) !== null
  for (let i = 0; i < OPEN_FILES_MAX; i++) assert.equal(await isLent(), true)
  assert.equal(await isLent(), false)
  loan.end()
  await records.close()
})
