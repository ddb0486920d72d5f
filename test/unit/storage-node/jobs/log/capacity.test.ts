import assert from 'node:assert/strict'
import { test } from 'node:test'
import { capacityLeft } from '../../../../../src/storage-node/jobs/log/capacity.ts'

test('each schedule that fills its room leaves some to the next, and all together stay within a ninth above the limit', () => {
  const sizes: number[] = []
  for (let used = 0; sizes.length < 6; used += sizes.at(-1)!) sizes.push(capacityLeft(1_000_000, 0, used))
  assert.deepEqual(sizes, [1_000_000, 100_000, 10_000, 1_000, 100, 10])
})
