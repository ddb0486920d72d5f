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

test('ranges that touch are one deletion, and what retention took between two is in none', () => {
  assert.deepEqual(listOf([range(0, 5), range(0, 5, 1), range(5, 8), range(9, 12)]), [
    range(0, 5, 1),
    range(0, 8),
    range(9, 12),
  ])
})

test('the cluster keeps the newest deletions', () => {
  const all = Array.from({ length: DELETIONS_MAX + 2 }, (_, at) => ({ topicId: `${at}`, at }))
  assert.deepEqual(listOf(all), all.slice(2))
})
