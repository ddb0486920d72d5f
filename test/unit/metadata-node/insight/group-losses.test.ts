import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explainGroup } from '../../../../src/metadata-node/insight/explain/explain-group.ts'
import { retentionFindingsOfAll } from '../../../../src/metadata-node/insight/explain/retention-findings.ts'
import { GroupLags } from '../../../../src/metadata-node/insight/figures/group-lags.ts'
import type { CommittedAt, GroupLag } from '../../../../src/metadata-node/insight/figures/round.ts'
import { retentionLogger } from '../../../../src/server/metadata/group-events.ts'
import { keepStandings } from '../../../../src/server/metadata/saved-standings.ts'
import { MissedReads } from '../../../../src/storage-node/broker/missed-reads.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { FakeClock } from '../consensus/fake-clock.ts'

const HOUR_MS = 3_600_000

/** A group that reads partitions which are all alike. `markers`: the offsets that have no record. */
function scene({ hasTransactions = true, partitions = 1, markers = [] as number[] } = {}) {
  const clock = new FakeClock()
  const log = { start: 0, end: 100, missedReads: [] as { from: number; to: number }[], limits: {} }
  const leader = { isSilent: false }
  const positions = async (wanted: readonly CommittedAt[]) =>
    (leader.isSilent ? [] : wanted).map(one => {
      const { start, end, missedReads, limits } = log
      const all = Array.from({ length: end }, (_, offset) => offset)
      const left = all.filter(
        offset => offset >= Math.max(start, one.offset ?? end) && !markers.includes(offset),
      )
      const unread = left.length > 0 ? { ageMs: 1_000, ...limits } : { ageMs: 0 }
      return { ...one, start, end, missedReads, lag: left.length, next: left[0] ?? end, ...unread }
    })
  const lags = new GroupLags({ clock, storage: { positions } as any, hasTransactions: () => hasTransactions })
  /** Null: the group has no offset. */
  const round = async (offset: number | null) => {
    const offsets = Array.from({ length: offset === null ? 0 : partitions }, (_, partition) => ({
      topic: 't',
      partition,
      offset: offset!,
    }))
    return (
      await lags.of([{ groupId: 'g', state: 'Empty', members: 0, topics: ['t'], committedAt: 1, offsets }])
    )[0]!
  }
  /** A loss shows in the second round. */
  const lostAt = async (offset: number | null) => {
    await round(offset)
    return (await round(offset)).lostOffsets
  }
  return { clock, log, leader, lags, round, lostAt }
}

test('lost records: a group before the start of the log has lost the difference, until it is reset', async () => {
  const { log, round, lostAt } = scene()
  assert.equal(await lostAt(10), 0)
  log.start = 40
  assert.equal(await lostAt(10), 30)
  assert.deepEqual((await round(10)).byTopic, [{ topic: 't', lag: 60, retentionUsed: 0, lostOffsets: 30 }])
  assert.equal(await lostAt(40), 0)
})

test('lost records: a program that deletes what it has committed between the two reads of a round loses nothing', async () => {
  const { log, round } = scene()
  await round(10)
  log.start = 50
  assert.deepEqual([(await round(10)).lostOffsets, (await round(50)).lostOffsets], [0, 0])
})

test('lost records: markers that were seen behind the committed offset are no loss, and records behind those are', async () => {
  const { log, lostAt } = scene({ markers: [97, 98, 99] })
  await lostAt(97)
  log.start = 100
  assert.equal(await lostAt(97), 0)
  log.end = 101
  await lostAt(97)
  log.start = 101
  assert.equal(await lostAt(97), 1)
})

test('lost records: a node that restarts still knows the markers that it has seen', async () => {
  const disk = new MemoryDisk()
  disk.makeFolder('/data')
  const [first, second] = [scene({ markers: [97, 98, 99] }), scene({ markers: [97, 98, 99] })]
  const save = keepStandings(disk, '/data', first.lags.losses)
  await first.lostAt(97)
  save()
  keepStandings(disk, '/data', second.lags.losses)
  second.log.start = 100
  assert.equal(await second.lostAt(97), 0)
  second.log.start = second.log.end = 102
  assert.equal(await second.lostAt(97), 2)
})

test('lost records: a single offset that nobody saw is taken for a marker, unless there are no transactions', async () => {
  for (const [hasTransactions, offset, lost] of [
    [true, 99, 0],
    [false, 99, 1],
    [true, 98, 2],
  ] as const) {
    const { log, lostAt } = scene({ hasTransactions })
    log.start = 100
    assert.equal(await lostAt(offset), lost)
  }
})

for (const [client, after] of [
  ['commits behind the gap', 70],
  ['removes its offset, as kafkajs does', null],
] as const)
  test(`lost records: a consumer that is overtaken between two rounds and ${client} is told for an hour`, async () => {
    const { clock, log, lags, round, lostAt } = scene()
    await round(10)
    // The first and the third are those of other consumers.
    const missedReads = [
      [5, 30],
      [20, 30],
      [25, 30],
      [45, 60],
    ].map(([from, to]) => ({ from: from!, to: to! }))
    Object.assign(log, { start: 60, missedReads })
    assert.equal(await lostAt(after), 10 + 15)
    assert.deepEqual(
      lags.losses.of('g', [], () => 60),
      [{ topic: 't', partition: 0, offsets: 25, skippedAt: clock.epoch() }],
    )
    await clock.pass(HOUR_MS - 1)
    assert.equal(await lostAt(80), 25)
    await clock.pass(1)
    assert.equal(await lostAt(80), 0)
  })

test('lost records: a fetch from an offset that the group has not passed yet counts only when it has', async () => {
  const { log, lostAt } = scene()
  await lostAt(10)
  Object.assign(log, { start: 60, missedReads: [{ from: 20, to: 60 }] })
  assert.deepEqual([await lostAt(20), await lostAt(70)], [40, 40])
})

test('lost records: the start of a deleted topic does not count in a new one of its name', async () => {
  const { log, round, lostAt } = scene()
  log.start = 100
  assert.equal(await lostAt(100), 0)
  Object.assign(log, { start: 0, end: 10 })
  assert.equal((await round(5)).lostOffsets, 0)
})

test('lost records: a loss is still told while the leader does not answer, and just after that', async () => {
  const { log, leader, round, lostAt } = scene()
  log.start = 40
  assert.equal(await lostAt(10), 30)
  leader.isSilent = true
  assert.equal(await lostAt(10), 30)
  leader.isSilent = false
  assert.equal((await round(10)).lostOffsets, 30)
})

test('lost records: a skip in a round without an answer of the leader is told when it answers', async () => {
  const { log, leader, round, lostAt } = scene()
  await lostAt(10)
  Object.assign(log, { start: 60, missedReads: [{ from: 10, to: 60 }] })
  leader.isSilent = true
  await round(70)
  leader.isSilent = false
  assert.equal(await lostAt(80), 50)
})

test('lost records: so is that of a client which has removed its offset, unless no leader answers for a minute', async () => {
  for (const [silentMs, lost] of [
    [59_000, 50],
    [60_000, 0],
  ] as const) {
    const { clock, log, leader, round, lostAt } = scene()
    await lostAt(10)
    Object.assign(log, { start: 60, missedReads: [{ from: 10, to: 60 }] })
    leader.isSilent = true
    await round(null)
    await clock.pass(silentMs)
    await round(null)
    leader.isSilent = false
    assert.equal(await lostAt(80), lost)
  }
})

test('lost records: a group that was missing from a round has its loss in the next', async () => {
  const { log, lags, round, lostAt } = scene()
  log.start = 40
  await lostAt(10)
  await lags.of([])
  assert.equal((await round(10)).lostOffsets, 30)
})

test('retention: the share is that of time or of size, whichever is larger, and grows while the group stands still', async () => {
  const { clock, log, round } = scene()
  log.limits = { retentionMs: 10_000, retentionBytesUsed: 0.5 }
  assert.equal((await round(10)).retentionUsed, 0.5)
  await clock.pass(7_000)
  assert.equal((await round(10)).retentionUsed, 0.8)
  assert.equal((await round(100)).retentionUsed, 0)
})

test('lag: reaches 0 before the last markers of more partitions than one round counts', async () => {
  const { round } = scene({ partitions: 1_200, markers: [99] })
  assert.deepEqual([(await round(99)).lag, (await round(99)).lag], [200, 0])
})

test('lag: partitions that wait for their count leave out deleted offsets', async () => {
  const { log, round } = scene({ partitions: 1_200 })
  log.start = 99
  assert.equal((await round(0)).lag, 1_200)
})

test('missed reads: a repeated one pushes no other out, and each is kept for ten minutes', () => {
  const reads = new MissedReads()
  reads.note({ from: 1, to: 5 }, 0)
  for (let i = 0; i < 100; i++) reads.note({ from: 2, to: 5 }, 1_000)
  assert.deepEqual(
    reads.recent(599_999).map(({ from }) => from),
    [1, 2],
  )
  assert.deepEqual(reads.recent(600_000), [{ from: 2, to: 5 }])
  for (let from = 0; from < 100; from++) reads.note({ from, to: 100 }, 2_000)
  assert.equal(reads.recent(2_000).length, 16)
})

test('explain group: a loss or a near one is never healthy, with members or without', () => {
  const read = { topic: 't', partition: 0, committedAt: 1, lag: 0, lagMs: 0 }
  const member = { memberId: 'm', clientId: 'c', host: 'h', isAwaited: false, assignment: [] }
  const losses = [{ topic: 't', partition: 0, offsets: 990, skippedAt: null }]
  for (const members of [[], [member]]) {
    const codes = (more: object) =>
      explainGroup(
        { groupId: 'g', state: 'Stable', members, offsets: [read], uncommitted: 0, now: 2e12, ...more },
        () => [],
      ).map(({ code }) => code)
    assert.deepEqual(codes({ losses }), ['DELETED_UNREAD'])
    assert.deepEqual(codes({ offsets: [{ ...read, retentionUsed: 0.75 }] }), ['NEARS_RETENTION'])
    assert.deepEqual(codes({ offsets: [{ ...read, retentionUsed: 0.749 }] }), ['HEALTHY'])
  }
})

function groupWith(name: string, lostOffsets: number, retentionUsed: number): GroupLag {
  const figures = { lag: 1, lostOffsets, retentionUsed }
  return {
    name,
    state: 'Empty',
    members: 0,
    topics: ['t'],
    committedAt: 1,
    lagMs: 1,
    ...figures,
    byTopic: [{ topic: 't', ...figures }],
  }
}

test('explain: names the five groups that have lost most, and counts the others', () => {
  const lost = Array.from({ length: 7 }, (_, i) => groupWith(`g${i}`, i + 1, 1))
  const all = retentionFindingsOfAll([...lost, groupWith('near', 0, 0.8), groupWith('well', 0, 0.1)])
  assert.deepEqual(
    all.map(({ name }) => name),
    ['g6', 'g5', 'g4', 'g3', 'g2', null, 'near'],
  )
  assert.deepEqual(
    [0, 5, 6].map(i => all[i]!.found.what),
    [
      'group g6 has lost records: 7 offsets were deleted before it had read them',
      'the same holds for 2 more groups',
      'group near is about to lose records: its lag has reached 80 % of the retention',
    ],
  )
})

test('log: each loss and each warning is said once an hour, and 20 in a round', async () => {
  const clock = new FakeClock()
  const events: string[] = []
  const logged = retentionLogger((_, event) => void events.push(event), clock)
  const saidOf = (...groups: GroupLag[]) => {
    logged(groups)
    return events.splice(0)
  }
  assert.deepEqual(saidOf(groupWith('g', 0, 0.5)), [])
  assert.deepEqual(saidOf(groupWith('g', 0, 0.8)), ['group.nearsRetention'])
  assert.deepEqual(saidOf(groupWith('g', 5, 1)), ['group.recordsLost'])
  assert.deepEqual(saidOf(groupWith('g', 6, 1)), [])
  await clock.pass(HOUR_MS)
  assert.deepEqual(saidOf(groupWith('g', 6, 1)), ['group.recordsLost'])
  const many = Array.from({ length: 30 }, (_, i) => groupWith(`many-${i}`, 1, 0))
  assert.deepEqual([saidOf(...many).length, saidOf(...many).length], [20, 10])
})
