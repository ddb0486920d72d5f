import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  placeOf,
  type Row,
  StatusTable,
} from '../../../../../src/storage-node/jobs/rules/table/status-table.ts'
import { MARKS, sequenceOf, turnOf } from '../../../../../src/storage-node/jobs/rules/table/turn.ts'
import {
  countersOfNewLeader,
  isKnownRun,
  runOf,
} from '../../../../../src/storage-node/jobs/store/counters.ts'
import { Chance } from '../../../../harness/chance.ts'

test('the table of statuses has what a sorted list has, while it grows and shrinks, and after a snapshot', () => {
  const chance = new Chance(1)
  const lists = ['delayed', 'prioritized', 'completed'] as const
  const model = new Map<number, Row>()
  let table = new StatusTable()
  for (let offset = 0; offset < 40_000; offset++) {
    const number = chance.between(1, 4_000)
    const id = [number % 1_500, number] as const
    if (chance.happens(offset % 20_000 < 8_000 ? 0.1 : 0.97)) {
      table.delete(id)
      model.delete(number)
    } else {
      model.set(number, {
        id,
        offset,
        keyHash: number % 3,
        list: chance.pick(lists),
        sortKey: chance.between(0, 20),
        turn: turnOf(chance.between(-5, 5)),
      })
      table.set(id, offset, model.get(number)!)
    }
    assert.deepEqual([table.get(id), table.size], [model.get(number), model.size])
    if (offset % 1_000 !== 0) continue

    for (const list of lists) {
      const rows = [...model.values()]
        .filter(row => row.list === list)
        .sort(
          (a, b) => a.sortKey - b.sortKey || sequenceOf(a.turn) - sequenceOf(b.turn) || a.offset - b.offset,
        )
      const from = chance.between(0, rows.length)
      assert.deepEqual(
        [table.count(list), table.slice(list, from, from + 300), table.countUpTo(list, 7)],
        [rows.length, rows.slice(from, from + 300), rows.filter(({ sortKey }) => sortKey <= 7).length],
      )
    }
    if (offset % 7_000 !== 0) continue
    const snapshot = table.snapshot()
    table = new StatusTable()
    table.load(snapshot)
  }
})

test('a restored schedule does not take the runs of its original for its own, also when it has counted past them', () => {
  const saved = { ...countersOfNewLeader(undefined, 'first'), lastTurn: 10 }
  const restored = { ...countersOfNewLeader(saved, 'restored'), lastTurn: 50 }
  const runs = [runOf(saved, 10), runOf(saved, 11), runOf(restored, 11), runOf(restored, 51)]
  assert.deepEqual(
    runs.map(run => isKnownRun(restored, run)),
    [true, false, true, false],
  )
})

test('rows are counted and paged by their marks, also after a snapshot, and a change of marks keeps a place', () => {
  const rowOf = (turn: number, marks: number): Row => ({
    id: [turn + 10, 0],
    offset: turn + 10,
    keyHash: 0,
    list: 'delayed',
    sortKey: 7,
    turn: turnOf(turn, marks),
  })
  const { known, retrying, nextRun } = MARKS
  const first = new StatusTable()
  for (const row of [rowOf(-2, known | retrying), rowOf(1, 0), rowOf(2, known | nextRun), rowOf(3, known)])
    first.set(row.id, row.offset, row)
  const table = new StatusTable()
  table.load(first.snapshot())
  const figures = () => [
    table.count('scheduled'),
    table.count('retrying'),
    table.countMarked('delayed', known),
    table.countMarked('delayed', nextRun),
  ]
  assert.deepEqual(figures(), [3, 1, 3, 1])
  const retried = rowOf(1, known | retrying)
  table.set(retried.id, retried.offset, retried)
  table.delete(rowOf(2, 0).id)
  assert.deepEqual(figures(), [1, 2, 3, 0])
  assert.deepEqual(table.following('delayed', placeOf(rowOf(1, 0)), 5, false), [rowOf(3, known)])
  assert.deepEqual(table.following('retrying', placeOf(retried), 5, true), [rowOf(-2, known | retrying)])
})
