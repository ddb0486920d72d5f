import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judgeRecovery } from '../../../../src/metadata-node/controller/brokers/recovery-verdict.ts'

const log = (end: number, epoch: number | null = end === 0 ? null : 1) => ({ end, epoch })
const deleted = (end: number, more = {}) => ({
  start: 0,
  end,
  epoch: 1,
  epochStart: 0,
  inSyncFrom: {},
  ...more,
})
const judge = (reports: object[], more = {}) =>
  judgeRecovery({ replicas: [1], tier: null, silent: [], blank: [], heard: [], reports, ...more } as never)
const elect = (brokerId: number) => ({ kind: 'elect', brokerId })
const missing = (from: number, to: number | null, deletedBy: number | null = 2) => ({
  kind: 'missing',
  brokerId: 1,
  from,
  to,
  deletedBy,
})

test('recovery: nobody leads while a broker is silent, or lacks its volume', () => {
  for (const absent of [{ silent: [2] }, { blank: [2] }])
    assert.equal(judge([{ brokerId: 1, log: log(5) }], absent).kind, 'waits')
})

test('recovery: the log with the latest epoch leads, and then the longest', () => {
  const reports = [log(9, 1), log(5, 2), log(6, 2)].map((one, i) => ({ brokerId: i + 1, log: one }))
  assert.deepEqual(judge(reports, { replicas: [1, 2, 3] }), elect(3))
})

test('recovery: a kept log is taken back only if it is longer than those of the replicas', () => {
  const withKept = (end: number) =>
    judge([
      { brokerId: 2, kept: log(end) },
      { brokerId: 1, log: log(5) },
    ])
  assert.deepEqual([withKept(5), withKept(6)], [elect(1), { kind: 'takeBack', brokerId: 2 }])
})

test('recovery: offsets that only a deleted log had are missing', () => {
  const beside = (own: object, gone: object) =>
    judge([
      { brokerId: 1, log: own },
      { brokerId: 2, deleted: gone },
    ])
  assert.deepEqual(beside(log(3), deleted(10)), missing(3, 10))
  assert.deepEqual(beside(log(10), deleted(10)), elect(1))
  assert.deepEqual(
    beside(log(0), deleted(10, { start: 7 })),
    missing(7, 10),
    'retention had deleted the others',
  )
  assert.deepEqual(beside(log(0), deleted(10, { start: 10 })), elect(1))
  assert.deepEqual(beside(log(4, 2), deleted(10)), elect(1), 'an unclean election has given them up')
  assert.deepEqual(
    beside(log(12), deleted(10, { epoch: 2, epochStart: 6 })),
    missing(6, 10),
    'its tail was never committed',
  )
})

test('recovery: a short log that was in sync at its snapshot lacks nothing', () => {
  const since = (offset: number, own = {}) =>
    judge([
      { brokerId: 1, log: log(3), ...own },
      { brokerId: 2, deleted: deleted(10, { inSyncFrom: { 1: offset } }) },
    ])
  assert.deepEqual([since(3), since(4)], [elect(1), missing(3, 10)])
  assert.equal(
    since(0, { deleted: deleted(10, { inSyncFrom: { 2: 0 } }) }).kind,
    'missing',
    'it has deleted that log too',
  )
})

test('recovery: the bucket is searched for what neither a disk nor the tier row has', () => {
  const tiered = (end: number, search?: object) =>
    judge(
      [
        { brokerId: 1, log: log(0), search },
        { brokerId: 2, deleted: deleted(10) },
      ],
      { tier: { start: 0, end } },
    )
  assert.deepEqual(tiered(10), elect(1))
  assert.deepEqual(tiered(6), { kind: 'search', brokerId: 1, to: 10, fault: null })
  assert.deepEqual(tiered(6, { end: 10, fault: 'down' }), {
    kind: 'search',
    brokerId: 1,
    to: 10,
    fault: 'down',
  })
  assert.deepEqual(tiered(6, { end: 10, fault: null }), missing(6, 10))
})

test('recovery: the word of a disk from before its replica came counts only beside that of a former replica', () => {
  const newcomer = { brokerId: 1, log: log(0), wasReplica: false }
  assert.deepEqual(judge([newcomer]), missing(0, null, null))
  assert.deepEqual(judge([newcomer, { brokerId: 2, wasReplica: true }]), elect(1))
  assert.deepEqual(
    judge([newcomer, { brokerId: 2, deleted: deleted(0, { inSyncFrom: { 1: 0 } }) }]),
    elect(1),
  )
  assert.deepEqual(
    judge([newcomer, { brokerId: 2, deleted: deleted(0, { inSyncFrom: { 3: 0 } }) }]),
    missing(0, null, null),
  )
})

test('recovery: a replica that has handed its log on since leads, once its successor has said that it has nothing', () => {
  const former = {
    brokerId: 1,
    log: log(3),
    wasReplica: false,
    deleted: deleted(3, { inSyncFrom: { 2: 3 } }),
  }
  assert.deepEqual(judge([former], { heard: [1, 2] }), elect(1))
  assert.deepEqual(judge([former], { heard: [1] }), missing(3, null, null))
  const passedOn = { brokerId: 2, deleted: deleted(3, { inSyncFrom: { 3: 3 } }) }
  assert.deepEqual(judge([former, passedOn], { heard: [1, 2] }), missing(3, null, null))
})
