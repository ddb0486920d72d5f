import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  markerOfRetry,
  roomLeft,
  verdictOf,
} from '../../../../../src/storage-node/delivery/schedule/unique-rules.ts'

test('between taking its id and its reopening, a dead job neither frees the id nor makes a duplicate', () => {
  const markerOf = (isReopened: boolean) =>
    markerOfRetry({ sendId: 's' }, { partition: 0, offset: 1 }, isReopened, 1_000)
  assert.deepEqual(
    [
      verdictOf(markerOf(false), 'finished', 30_999),
      verdictOf(markerOf(false), 'finished', 31_000),
      verdictOf(markerOf(false), 'unfinished', 1_000),
      verdictOf(markerOf(true), 'finished', 1_000),
    ],
    ['unknown', 'free', 'duplicate', 'free'],
  )
})

test('each schedule that fills its room leaves some to the next, and all together stay within a ninth above the limit', () => {
  const sizes: number[] = []
  for (let used = 0; sizes.length < 6; used += sizes.at(-1)!) sizes.push(roomLeft(1_000_000, 0, used))
  assert.deepEqual(sizes, [1_000_000, 100_000, 10_000, 1_000, 100, 10])
})
