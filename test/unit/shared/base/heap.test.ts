import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstOf } from '../../../../src/shared/base/heap.ts'

const shuffled = (length: number) => Array.from({ length }, (_, i) => (i * 7_919) % length)

test('firstOf: returns what a sort of the items that count would begin with, and their number', () => {
  const items = shuffled(100)
  const isOdd = (item: number) => item % 2 === 1
  const sorted = items.filter(isOdd).sort((a, b) => a - b)
  for (const limit of [1, 2, 20, 50, 51])
    assert.deepEqual(
      firstOf(items, limit, (a, b) => a < b, isOdd),
      { first: sorted.slice(0, limit), total: 50 },
    )
  assert.deepEqual(
    firstOf([], 1, () => true),
    { first: [], total: 0 },
  )
})

test('firstOf: compares most of 100,000 items only once', () => {
  let comparisons = 0
  firstOf(shuffled(100_000), 20, (a, b) => ++comparisons > 0 && a < b)
  assert.ok(comparisons < 110_000, `${comparisons} comparisons`)
})
