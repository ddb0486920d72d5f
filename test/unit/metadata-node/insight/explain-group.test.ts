import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explainGroup, type KnownGroup } from '../../../../src/metadata-node/insight/explain/explain-group.ts'
import { type Finding, finding } from '../../../../src/metadata-node/insight/explain/finding.ts'

const assignment = [{ topic: 'orders', partitions: [0, 1] }]
const member = { memberId: 'm-1', clientId: 'billing', host: '10.0.0.7', isAwaited: false, assignment }
const read = { topic: 'orders', partition: 0, committedAt: 5_000, lag: 0, lagMs: 0 }
const group: KnownGroup = {
  groupId: 'billing',
  state: 'Stable',
  members: [member],
  offsets: [read],
  uncommitted: 0,
  now: 2e12,
}

/** Returns each finding with its causes, as text. */
function findingTexts(change: Partial<KnownGroup>): string[] {
  const text = ({ what, because }: Finding): string => [what, ...because.map(text)].join(' < ')
  return explainGroup({ ...group, ...change }, (topic, partition) => [
    finding('NO_LEADER', `nobody leads ${topic}-${partition}`),
  ]).map(text)
}

test('a group that has read everything, or began just now, keeps up', () => {
  assert.deepEqual(findingTexts({}), ['group billing keeps up: 1 member reads 1 partition'])
  assert.match(
    findingTexts({ uncommitted: 5 }).join(),
    /1 partition, not counting 5 partitions without a commit/,
  )
  assert.deepEqual(findingTexts({ offsets: [{ ...read, lag: 500, lagMs: 20_000 }] }), findingTexts({}))
})

test('a group without members tells how much nobody reads, and since when', () => {
  const offsets = [
    { ...read, lag: 40, lagMs: 1_000 },
    { ...read, partition: 1, committedAt: 7_000 },
  ]
  assert.deepEqual(findingTexts({ members: [], state: 'Empty', offsets }), [
    'group billing has no members, and is behind by 40 records',
  ])
  assert.equal(explainGroup({ ...group, members: [], offsets }, () => [])[0]!.since, 7_000)
})

test('the lag of a group without members says which partitions it leaves out', () => {
  assert.deepEqual(findingTexts({ members: [], offsets: [{ ...read, lag: 15, lagMs: 1 }], uncommitted: 2 }), [
    'group billing has no members, and is behind by 15 records, not counting 2 partitions without a commit',
  ])
})

test('a member that waits for an open transaction is not blamed, and a short transaction is no finding', () => {
  const waiting = { ...read, lag: 60, waitsForTransaction: true }
  assert.deepEqual(findingTexts({ offsets: [{ ...waiting, lagMs: 5_000 }] }), findingTexts({}))
  assert.deepEqual(findingTexts({ offsets: [{ ...waiting, lagMs: 180_000 }] }), [
    'orders-0 is behind by 60 records, the first of them 3 minutes old < ' +
      'a transaction is open there, and read_committed consumers wait for its end',
  ])
  assert.equal(
    explainGroup({ ...group, offsets: [{ ...waiting, lagMs: 11_000 }] }, () => [])[0]!.code,
    'LAGS',
  )
})

test('a group that is rebalancing names the members that it waits for', () => {
  const members = [member, { ...member, memberId: 'm-2', isAwaited: true }]
  assert.deepEqual(findingTexts({ state: 'PreparingRebalance', members }), [
    'group billing is rebalancing, and may read nothing until that is done < ' +
      'it waits for member m-2 (billing at 10.0.0.7)',
  ])
})

test('a partition that is behind names who reads it; one without a leader says why; the oldest come first', () => {
  const offsets = [
    { ...read, lag: 7, lagMs: 180_000 },
    { ...read, partition: 5, lag: 1, lagMs: 3_600_000 * 3 },
    { ...read, partition: 6, lag: null, lagMs: null },
  ]
  assert.deepEqual(findingTexts({ offsets }), [
    'nobody leads orders-6',
    'orders-5 is behind by 1 record, the first of them 3 hours old < no member reads it',
    'orders-0 is behind by 7 records, the first of them 3 minutes old < ' +
      'member m-1 (billing at 10.0.0.7) reads it, and has committed nothing',
  ])
  const healthy = finding('HEALTHY', 'orders-6 is healthy')
  assert.equal(explainGroup({ ...group, offsets: [offsets[2]!] }, () => [healthy]).length, 1)
  const many = Array.from({ length: 30 }, (_, partition) => ({ ...offsets[0]!, partition }))
  assert.equal(findingTexts({ offsets: many }).at(-1), '10 more partitions behind, for less time')
})

test('a consumer that has just committed is slow, and not said to have committed nothing', () => {
  const causeAt = (now: number) =>
    explainGroup({ ...group, now, offsets: [{ ...read, lag: 900, lagMs: 600_000 }] }, () => [])[0]!
      .because[0]!.what
  assert.match(causeAt(6_000), /reads it, and commits, but has not caught up$/)
  assert.match(causeAt(600_000), /reads it, and has committed nothing$/)
})
