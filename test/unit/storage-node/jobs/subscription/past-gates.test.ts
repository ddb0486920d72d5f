import assert from 'node:assert/strict'
import { test } from 'node:test'
import { growthsOf } from '../../../../../src/storage-node/jobs/subscription/past-gates.ts'

const guessed = (times: (number | null)[]) => growthsOf(times.map(firstTime => ({ createdAt: 0, firstTime })))

test('each growth that the metadata knows is one, however many there are and though its partitions are empty', () => {
  const partitions = Array.from({ length: 42 }, (_, i) => ({ createdAt: 100 * (i >> 1), firstTime: null }))
  assert.deepEqual(
    growthsOf(partitions),
    Array.from({ length: 20 }, (_, i) => 100 * (i + 1)),
  )
})

test('a topic may have grown where all later partitions begin after an earlier one', () => {
  assert.deepEqual(guessed([10, 10, 500, 400, 900, null]), [400, 900])
  for (const times of [[], [5], [5, 5, 5], [9, 7, 5], [null, null], [5, null]])
    assert.deepEqual(guessed(times), [])
})

test('of many, the longest pauses count', () => {
  const times = Array.from({ length: 1_000 }, (_, i) => i + (i < 600 ? 0 : 60_000))
  const growths = guessed(times)
  assert.equal(growths.length, 16)
  assert.ok(growths.includes(60_600))
})
