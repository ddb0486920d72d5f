import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  awaitedBy,
  type Barrier,
  barrierFor,
  completed,
  turnAt,
} from '../../../../../src/storage-node/jobs/rules/barriers.ts'

const backlog = (first: number, end: number) => ({ first, end })
const turnsOf = (all: Barrier[], partition: number, ...offsets: number[]) =>
  offsets.map(offset => turnAt(all, { partition, offset }))

const FIRST = barrierFor('topic', [backlog(5, 7), backlog(0, 1), backlog(3, 3)], undefined, 10)!

test('barriers: each record of a backlog gets a turn of its own before the barrier, and no other record does', () => {
  assert.deepEqual(turnsOf([FIRST], 0, 4, 5, 6, 7), [undefined, 11, 12, undefined])
  assert.deepEqual(turnsOf([FIRST], 1, 0, 1), [13, undefined])
  assert.equal(FIRST.turn, 14)
})

test('barriers: none is raised for records that are taken in or covered, unless the topic is another', () => {
  assert.equal(barrierFor('topic', [backlog(7, 7)], undefined, 10), null)
  assert.equal(barrierFor('topic', [backlog(5, 7)], FIRST, 20), null)
  assert.equal(barrierFor('created again', [backlog(5, 7)], FIRST, 20)!.turn, 23)
})

test('barriers: a later one has only the new records, also of a new partition and beside a log that was cut', () => {
  const all = [
    FIRST,
    barrierFor('topic', [backlog(5, 8), backlog(0, 0), backlog(3, 3), backlog(0, 1)], FIRST, 20)!,
  ]
  assert.deepEqual(turnsOf(all, 0, 6, 7, 8), [12, 21, undefined])
  assert.deepEqual(turnsOf(all, 1, 0), [13])
  assert.deepEqual(turnsOf(all, 3, 0), [22])
})

test('barriers: one waits for the partitions whose records are not known to be taken in or cut', () => {
  assert.deepEqual(awaitedBy(FIRST, [backlog(6, 9), backlog(1, 9), backlog(3, 9)]), [0])
  assert.deepEqual(awaitedBy(FIRST, [backlog(7, 9), null, null]), [1])
  assert.deepEqual(awaitedBy(FIRST, [backlog(6, 6), backlog(1, 1), null]), [])
})

test('barriers: the first one of an outage gets the records of that partition, when its leader answers', () => {
  const first = barrierFor('topic', [null, backlog(0, 1)], undefined, 10)!
  assert.equal(barrierFor('topic', [null, backlog(0, 1)], first, first.turn), null)
  const second = barrierFor('topic', [null, backlog(0, 2)], first, first.turn)!
  assert.equal(second.turn, first.turn + 2)
  assert.deepEqual(turnsOf([first, second], 0, 0), [null])
  assert.deepEqual(awaitedBy(first, [backlog(9, 9), backlog(2, 2)]), [0])
  assert.equal(completed(first, undefined, [null, backlog(0, 9)]), first)

  const known = completed(first, undefined, [backlog(3, 5), backlog(0, 9)])
  const all = [known, completed(second, known, [backlog(3, 6), null])]
  assert.deepEqual(turnsOf(all, 0, 3, 4, 5), [11, 12, undefined])
  assert.deepEqual(turnsOf(all, 1, 0, 1, 2), [first.turn - 1, second.turn - 1, undefined])
})
