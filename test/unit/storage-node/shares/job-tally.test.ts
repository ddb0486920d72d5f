import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { Census } from '../../../../src/storage-node/shares/census.ts'
import {
  acquiredJob,
  availableJob,
  deadJob,
  type Job,
  NEW_JOB,
} from '../../../../src/storage-node/shares/job.ts'
import {
  JobTally,
  type Moment,
  STANDINGS,
  type Standing,
} from '../../../../src/storage-node/shares/job-tally.ts'
import { NO_PROGRESS, ShareState } from '../../../../src/storage-node/shares/share-state.ts'
import { SortedOffsets } from '../../../../src/storage-node/shares/sorted-offsets.ts'
import fc from '../../../harness/fast-check.ts'

const RULES = shareRulesFrom({})
const OWNER = { name: 'w', isSession: false, lockMs: 1, request: '', call: '' }

function stateOf(count: number, jobAt: (offset: number) => Job, keys = 0): ShareState {
  const ranges = Array.from({ length: count }, (_, first) => ({
    first,
    count: 1,
    job: jobAt(first),
    key: keys && 1 + (first % keys),
  }))
  return new ShareState({ progress: { ...NO_PROGRESS, nextOffset: count }, ranges })
}

/** Judges every job by the rules, without an index. */
function judged(state: ShareState, { rules, now, logStart }: Moment): Map<number, Standing> {
  const standings = new Map<number, Standing>()
  const aheadIn = new Map<number, number>()
  const rankOf = ([offset, job]: [number, Job]): number => (job.state === 'acquired' ? offset - 1e9 : offset)
  for (const [offset, job] of [...state.jobs].sort((a, b) => rankOf(a) - rankOf(b))) {
    const isRunning = job.state === 'acquired' && (job.lockExpiresAt > now || job.cause === 'removed')
    const key = state.keyOf(offset)
    const ahead = aheadIn.get(key) ?? 0
    if (!isRunning && (job.state === 'dead' || job.deliveryCount >= rules.deliveriesMax))
      standings.set(offset, 'dying')
    else if (!isRunning && offset < logStart) standings.set(offset, 'deleted')
    else {
      const isBlocked = key !== 0 && rules.runningPerKey > 0 && ahead >= rules.runningPerKey
      const isWaiting = job.state === 'available' && job.dueAt > now
      standings.set(
        offset,
        isRunning ? 'running' : isWaiting ? 'waiting' : isBlocked ? 'blocked' : 'available',
      )
      aheadIn.set(key, ahead + 1)
    }
  }
  return standings
}

test('job tally: after any changes, deadlines, deletions and new rules, each job stands as if it were judged anew', async () => {
  const job = fc.record({
    kind: fc.constantFrom('available', 'acquired', 'dead', 'done'),
    deliveryCount: fc.nat(5),
    cause: fc.constantFrom('released', 'lockExpired', 'removed'),
    inMs: fc.nat(20),
    key: fc.nat(3),
  })
  const step = fc.record({
    changes: fc.array(fc.tuple(fc.oneof(fc.nat(9), fc.nat(130)), job), { maxLength: 12 }),
    passedMs: fc.integer({ min: -1, max: 9 }),
    logStart: fc.oneof(fc.constant(0), fc.nat(12)),
    cutAt: fc.option(fc.integer({ min: 90, max: 130 }), { freq: 2 }),
    rules: fc.oneof(
      { weight: 9, arbitrary: fc.constant({}) },
      fc.record(
        {
          runningPerKey: fc.nat(3),
          deliveriesMax: fc.integer({ min: 3, max: 6 }),
          isolatesSuspects: fc.boolean(),
        },
        { requiredKeys: [] },
      ),
    ),
  })
  const property = fc.property(fc.nat(2), fc.array(step, { maxLength: 12 }), (runningPerKey, steps) => {
    const state = stateOf(100, offset => availableJob(NEW_JOB, 1_000 + (offset % 30)), 3)
    let moment: Moment = { rules: { ...RULES, runningPerKey }, now: 1_000, logStart: 0 }
    for (const { changes, passedMs, logStart, cutAt, rules } of steps) {
      if (cutAt !== null) for (const offset of state.offsetsIn(cutAt, 200)) state.set(offset, null, 0)
      let nextOffset = cutAt ?? state.progress.nextOffset
      for (const [offset, { kind, inMs, key, ...more }] of changes) {
        const [history, at] = [{ ...NEW_JOB, ...more }, moment.now + inMs]
        const jobs = {
          available: availableJob(history, at),
          acquired: acquiredJob(history, OWNER, at),
          dead: deadJob(history, at),
          done: null,
        }
        state.set(offset, jobs[kind], key)
        nextOffset = Math.max(nextOffset, offset + 1)
      }
      state.progress = { ...state.progress, nextOffset }
      moment = { rules: { ...moment.rules, ...rules }, now: moment.now + passedMs, logStart }

      const tally = JobTally.at(state, moment)
      const found = STANDINGS.flatMap(one =>
        Array.from(tally.of[one].from(0), offset => [offset, one] as const),
      )
      assert.equal(found.length, state.jobs.size)
      assert.deepEqual(new Map(found), judged(state, moment))
      const anew = JobTally.at(new ShareState(state.whole()), moment)
      assert.deepEqual(
        [tally.longestLine, tally.isolated.size, tally.start],
        [anew.longestLine, anew.isolated.size, state.start],
      )
    }
  })
  await fc.assert(property, { numRuns: 80 })
})

for (const keys of [0, 1])
  test(`job tally: counts and a page look only at jobs that have changed, ${keys === 0 ? 'without keys' : 'behind one key'}`, t => {
    const state = stateOf(5_000, offset => availableJob(NEW_JOB, 1 + offset), keys)
    const momentAt = (now: number): Moment => ({ rules: { ...RULES, runningPerKey: keys }, now, logStart: 0 })
    assert.equal(new Census(state, momentAt(0)).counts.waiting, 5_000)
    state.set(0, null, 0)
    const jobs = state.jobs as Map<number, Job>
    const lookups = t.mock.method(jobs, 'get')
    for (const name of ['keys', 'values', Symbol.iterator])
      Object.assign(jobs, { [name]: () => assert.fail('all jobs are visited') })

    const { counts, start, longestLine } = new Census(state, momentAt(4))
    assert.deepEqual(
      [counts.waiting, counts.available, counts.blocked, start],
      [4_996, 3 - 2 * keys, 2 * keys, 1],
    )
    assert.deepEqual(longestLine, keys === 0 ? null : { offset: 1, jobs: 4_998 })
    assert.deepEqual(
      JobTally.at(state, momentAt(4)).list(['available', 'blocked', 'waiting'], 3, 3),
      [3, 4, 5],
    )
    assert.ok(lookups.mock.callCount() < 10)
  })

test('sorted offsets: stay a sorted set while chunks split and vanish', async () => {
  const run = fc.tuple(fc.nat(3_000), fc.nat(900), fc.integer({ min: 1, max: 3 }))
  const property = fc.property(fc.array(run, { maxLength: 8 }), fc.nat(4_000), (runs, from) => {
    const [sorted, model] = [new SortedOffsets(), new Set<number>()]
    for (const [first, count, stride] of runs)
      for (let offset = first; offset < first + count * stride; offset += stride) {
        assert.equal(sorted.has(offset), model.has(offset))
        const wasThere = model.delete(offset)
        assert.equal(sorted.delete(offset), wasThere)
        if (wasThere) continue
        model.add(offset)
        sorted.add(offset)
      }
    const all = [...model].sort((a, b) => a - b)
    assert.deepEqual(
      [sorted.size, sorted.first, [...sorted.from(from)]],
      [all.length, all[0], all.filter(one => one >= from)],
    )
  })
  await fc.assert(property, { numRuns: 20 })
})
