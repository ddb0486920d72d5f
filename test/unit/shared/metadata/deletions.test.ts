import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DELETIONS_MAX, type Deletion, withDeletion } from '../../../../src/shared/metadata/deletions.ts'

const range = (from: number, to: number, partition = 0): Deletion => ({
  topicId: 't',
  partition,
  from,
  to,
  at: to,
})
const listOf = (all: Deletion[]) => all.reduce<Deletion[]>((known, one) => withDeletion(known, one), [])

test('beyond four ranges of a partition the oldest that touch are joined, and what retention took between two is in none', () => {
  const ranges = [range(0, 2), range(3, 5), range(5, 8), range(8, 9), range(9, 12)]
  assert.deepEqual(listOf([range(0, 5, 1), ...ranges]), [
    range(0, 5, 1),
    range(0, 2),
    range(3, 8),
    range(8, 9),
    range(9, 12),
  ])
})

test('offsets that are deleted again are those of a log that was set back, and their older range goes', () => {
  assert.deepEqual(listOf([range(0, 10), range(10, 90), range(15, 16)]), [range(0, 10), range(15, 16)])
})

test('the cluster keeps the newest deletions', () => {
  const all = Array.from({ length: DELETIONS_MAX + 2 }, (_, at) => ({ topicId: `${at}`, at }))
  assert.deepEqual(listOf(all), all.slice(2))
})
