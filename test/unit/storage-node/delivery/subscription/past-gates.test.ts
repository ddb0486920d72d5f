import assert from 'node:assert/strict'
import { test } from 'node:test'
import { growthsOf } from '../../../../../src/storage-node/delivery/subscription/past-gates.ts'

test('a topic may have grown where all later partitions begin after an earlier one', () => {
  assert.deepEqual(growthsOf([10, 10, 500, 400, 900, null]), [900, 400])
  for (const times of [[], [5], [5, 5, 5], [9, 7, 5], [null, null], [5, null]])
    assert.deepEqual(growthsOf(times), [])
})

test('of many, the longest pauses count', () => {
  const times = Array.from({ length: 1_000 }, (_, i) => i + (i < 600 ? 0 : 60_000))
  const growths = growthsOf(times)
  assert.equal(growths.length, 16)
  assert.ok(growths.includes(60_600))
})
