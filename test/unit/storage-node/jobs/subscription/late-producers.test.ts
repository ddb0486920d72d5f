import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mergedByTime, mergeEndOf } from '../../../../../src/storage-node/jobs/subscription/late-producers.ts'

const head = (isWhole: boolean, ...times: number[]) => ({
  isWhole,
  events: times.map(timestamp => ({ timestamp })),
})
const timesOf = (...heads: ReturnType<typeof head>[]) => mergedByTime(heads).map(({ timestamp }) => timestamp)

test('only a topic that has grown is merged, until ten minutes after its last growth', () => {
  assert.deepEqual([mergeEndOf([5, 5]), mergeEndOf([5, 7, 9])], [0, 600_009])
})

test('a merge goes by the times, and keeps the order of each partition', () => {
  assert.deepEqual(timesOf(head(true, 1, 6, 2), head(true), head(true, 3, 7)), [1, 3, 6, 2, 7])
})

test('a merge ends where a partition has events that are not fetched', () => {
  assert.deepEqual(timesOf(head(false, 1, 4), head(true, 2, 5)), [1, 2, 4])
  assert.deepEqual(timesOf(head(false), head(true, 2, 5)), [])
})
