import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Chance } from '../../../../harness/chance.ts'
import {
  countersOfNewLeader,
  isKnownRun,
  runOf,
} from '../../../../src/storage-node/delivery/tracked/counters.ts'
import {
  beginRule,
  begun,
  endRule,
  inQueue,
  type Status,
} from '../../../../src/storage-node/queues/tracked/status.ts'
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

const position = { partition: 0, offset: 7 }
const claimOf = (lock: number, deliveryCount = lock) => ({ ...position, stateEpoch: 0, lock, deliveryCount })
const counts = { turn: 1, priority: 0, addedAt: 0, dataAt: 0, revision: 0, attempts: 0, starts: 0, stalls: 0 }
const waiting = inQueue({ ...counts, id: 'a', list: 'ready', run: 'x.1' }, position)

test('a late worker may end its attempt until another has begun, and an expired lock is a stall', () => {
  const first = begun(waiting, claimOf(1), 'one', 2, 0)
  assert.deepEqual(
    [endRule(inQueue(first, position), 1), beginRule(first, claimOf(1), false)],
    ['end', 'repeat'],
  )
  const second = begun(first, claimOf(2), 'two', 3, 0)
  assert.deepEqual(
    [endRule(second, 1), endRule(second, 2), second.stalls, second.attempts],
    ['lockLost', 'end', 1, 0],
  )
  // A job that was given back keeps its count of deliveries.
  assert.equal(begun(first, claimOf(2, 1), 'two', 3, 0).stalls, 0)
  assert.equal(beginRule(second, { ...claimOf(3), offset: 8 }, false), 'accept')
})

test('the record of a failed job that comes again still gets its dead letter, and only a redrive runs it', () => {
  const failed: Status = {
    ...begun(waiting, claimOf(1), 'one', 2, 0),
    list: 'failed',
    ended: { ...claimOf(1), type: 'reject', at: 0 },
  }
  assert.deepEqual(
    [beginRule(failed, claimOf(2), false), beginRule(failed, claimOf(2), true), endRule(failed, 1)],
    ['reject', 'begin', 'repeat'],
  )
  assert.equal(
    beginRule(
      { ...failed, list: 'completed', ended: { ...failed.ended!, type: 'accept' } },
      claimOf(2),
      true,
    ),
    'accept',
  )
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
