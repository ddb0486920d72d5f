import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GroupInvariants } from '../invariants/groups.ts'
import { OffsetInvariants } from '../invariants/groups-offsets.ts'
import { OutputInvariants } from '../invariants/outputs.ts'

/** Returns the committed offset that a member finds when it asks at this time. `metadata`: that of the commit. */
function finder(offsets: OffsetInvariants) {
  return (asked: number, generation: number, metadata = '') =>
    offsets.found({ group: 'g', partition: 0, generation, asked }, metadata)
}

test('two members with one partition are noticed in the same generation, and not in the next one', () => {
  const groups = new GroupInvariants()
  groups.owns('g', { instanceId: null, memberId: 'a', generation: 1, partitions: [0, 1] })
  groups.owns('g', { instanceId: null, memberId: 'b', generation: 2, partitions: [0] })
  assert.throws(
    () => groups.owns('g', { instanceId: null, memberId: 'b', generation: 1, partitions: [1] }),
    /G1: a and b/,
  )
})

test('a commit that was answered is missed when the next owner goes on from an older one', () => {
  const offsets = new OffsetInvariants(new GroupInvariants(), () => {})
  const found = finder(offsets)
  const first = offsets.begins(found(0, 1), 1)
  offsets.answered(first, 2)
  const second = offsets.begins(found(0, 1), 3)
  offsets.answered(second, 4)
  offsets.answered(offsets.begins(found(5, 2, String(second.id)), 6), 7)
  const behind = offsets.begins(found(8, 3, String(first.id)), 9)
  assert.throws(() => offsets.answered(behind, 10), /G2: .* commit 1 was answered, .* goes on from 0/)
})

test('a commit without an answer may count or not, and whoever was refused may have found anything', () => {
  const offsets = new OffsetInvariants(new GroupInvariants(), () => {})
  const found = finder(offsets)
  const first = offsets.begins(found(0, 1), 1)
  offsets.answered(first, 2)
  const unanswered = offsets.begins(found(0, 1), 3)
  offsets.begins(found(4, 1), 5)
  offsets.answered(offsets.begins(found(4, 2, String(first.id)), 5), 6)
  offsets.answered(offsets.begins(found(4, 2, String(unanswered.id)), 5), 6)
})

test('a member that commits after its partition has gone to another one is noticed', () => {
  const groups = new GroupInvariants()
  const offsets = new OffsetInvariants(groups, () => {})
  const found = finder(offsets)(0, 1)
  const before = offsets.begins(found, 1)
  groups.owns('g', { instanceId: null, memberId: 'b', generation: 2, partitions: [0] })
  offsets.answered(before, 2)
  const late = offsets.begins(found, 3)
  assert.throws(() => offsets.answered(late, 4), /G1: .* went to another one in 2/)
})

test('a record that is there twice, or of an aborted transaction, is noticed', () => {
  const outputs = new OutputInvariants({ add() {} })
  const record = (attempt: number, value: string, offset: number) => ({
    partition: 0,
    offset,
    timestamp: 0,
    headers: [],
    key: Buffer.from(String(attempt)),
    value: Buffer.from(value),
  })
  const [committed, aborted] = [outputs.begins(), outputs.begins()]
  outputs.aborted(aborted)
  outputs.read(record(committed, '1', 0))
  assert.throws(() => outputs.read(record(committed, '1', 1)), /G3/)
  assert.throws(() => outputs.read(record(aborted, '2', 2)), /G4/)
})
