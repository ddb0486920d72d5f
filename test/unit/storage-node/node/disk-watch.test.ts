import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskWatch } from '../../../../src/storage-node/node/disk-watch.ts'

test('a disk hangs when one write takes ten seconds, and not when this process stood still meanwhile', () => {
  let now = 0
  let write: number | null = null
  const hangReports: boolean[] = []
  const watch = new DiskWatch({
    clock: { monotonic: () => now },
    events: { diskHangs: ({ hangs }) => void hangReports.push(hangs) },
    recordsWrite: () => write,
  })
  const checkAt = (under: number | null, seconds: readonly number[]) =>
    seconds.map(second => {
      write = under
      now = second * 1_000
      return watch.check()
    })
  assert.deepEqual(checkAt(1, [0, 2, 4, 6, 8, 9, 10]), [false, false, false, false, false, false, true])
  assert.deepEqual(checkAt(2, [11, 60, 61, 62, 63]), [false, false, false, false, false])
  assert.deepEqual(checkAt(null, [64, 70, 80]), [false, false, false])
  assert.deepEqual(hangReports, [true, false])
})
