import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countOf, has } from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import { assignShares } from '../../../../../src/storage-node/groups/share/assignment.ts'

const named = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${i}`)

test('share assignment: up to 1,000 pairs, each member gets all partitions of its topics', () => {
  const members = named(10)
  const assigned = assignShares([
    { id: 'a', partitions: 99, members },
    { id: 'b', partitions: 10, members: ['m3'] },
  ])
  assert.deepEqual(
    members.map(id => countOf(assigned.get(id)!)),
    [99, 99, 99, 109, 99, 99, 99, 99, 99, 99],
  )
})

for (const [partitions, count] of [
  [101, 10],
  [6, 200],
  [1_001, 1],
] as const)
  test(`share assignment: ${partitions} partitions are dealt out evenly to ${count} members, and none is left without`, () => {
    const assigned = [...assignShares([{ id: 'a', partitions, members: named(count) }]).values()]
    const sizes = assigned.map(countOf)
    const readers = Array.from(
      { length: partitions },
      (_, i) => assigned.filter(own => has(own, 'a', i)).length,
    )
    assert.equal(
      sizes.reduce((a, b) => a + b),
      Math.max(partitions, count),
    )
    for (const counts of [sizes, readers]) {
      assert.ok(Math.min(...counts) >= 1)
      assert.ok(Math.max(...counts) - Math.min(...counts) <= 1)
    }
  })
