import assert from 'node:assert/strict'
import { test } from 'node:test'
import { REBALANCE_LINES_MAX, rebalanceLogger } from '../../../src/server/storage/rebalance-log.ts'
import type { Rebalance } from '../../../src/storage-node/groups/rebalance.ts'
import { FakeClock } from '../metadata-node/consensus/fake-clock.ts'

const member = (id: string) => ({ id, details: { clientId: 'billing', clientHost: '10.0.0.7' } })
const LEFT: Rebalance = { cause: 'left', generation: 4, members: [member('a')], reason: null }

function logger() {
  const clock = new FakeClock()
  const lines: string[] = []
  return { clock, lines, note: rebalanceLogger((_level, _event, text) => lines.push(text), clock) }
}

test("rebalance log: a line has the group, the member, the cause, and the beginning of the client's reason", () => {
  const { lines, note } = logger()
  note('g', { ...LEFT, members: [member('a'), member('b')], reason: `poll\n${'x'.repeat(1_000)}` })
  assert.deepEqual(lines, [
    `the group "g" rebalances after generation 4: member "a" at 10.0.0.7 and 1 other left. The client says: "poll\\n${'x'.repeat(195)}"`,
  ])
})

test('rebalance log: a group beyond its limit silences no other, and its next line counts what was left out', () => {
  const { clock, lines, note } = logger()
  for (let i = 0; i < REBALANCE_LINES_MAX.ofAGroup + 5; i++) note('restless', LEFT)
  note('calm', LEFT)
  assert.equal(lines.length, REBALANCE_LINES_MAX.ofAGroup + 1)
  clock.now += 60_000
  for (let i = 0; i < 2; i++) note('restless', LEFT)
  assert.deepEqual(
    lines.slice(-2).map(line => line.split('left')[1]),
    ['. 5 rebalances before this one got no line', ''],
  )
})

test('rebalance log: all groups together get a limited number of lines in a minute', () => {
  const { lines, note } = logger()
  for (let i = 0; i < 2 * REBALANCE_LINES_MAX.inAll; i++) note(`group-${i}`, LEFT)
  assert.equal(lines.length, REBALANCE_LINES_MAX.inAll)
})
