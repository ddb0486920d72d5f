import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Chance } from '../../../../harness/chance.ts'
import {
  countersOfNewLeader,
  isKnownRun,
  runOf,
} from '../../../../src/storage-node/delivery/tracked/counters.ts'
import { type Row, StatusTable } from '../../../../src/storage-node/queues/tracked/status-table.ts'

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
        list: chance.pick(lists),
        sortKey: chance.between(0, 20),
        turn: chance.between(-5, 5),
      })
      table.set(model.get(number)!)
    }
    assert.deepEqual([table.get(id), table.size], [model.get(number), model.size])
    if (offset % 1_000 !== 0) continue

    for (const list of lists) {
      const rows = [...model.values()]
        .filter(row => row.list === list)
        .sort((a, b) => a.sortKey - b.sortKey || a.turn - b.turn || a.offset - b.offset)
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
