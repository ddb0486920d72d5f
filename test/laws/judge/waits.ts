// For a job that does not run, `dmq explain` has the true cause, and names the job or key that holds it up. Ages discount only the
// time for which a limit has really held a job.

import type { Details, Listed, Standstill } from '../history.ts'
import { HOUR_MS, listsKeys } from '../world.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const WAITS: Law = {
  name: 'Nothing waits unseen',
  clauses: {
    schedulerHasItsNextJob,
    explanationNamesAJob,
    explanationHasTheCause,
    everyKeyIsListed,
    postponedJobHasAReason,
    ageIsTrue,
  },
}

/** `dmq explain` calls a queue late after a minute. */
const LATE_MS = 70_000

function* closeLooks({ standstills }: Facts): Iterable<[Standstill, readonly Listed[], Details]> {
  for (const standstill of standstills) {
    const { jobs, details } = standstill.views.main!
    if (details !== undefined) yield [standstill, jobs, details]
  }
}

function isDue({ state }: Listed): boolean {
  return state === 'available' || state === 'retrying' || state === 'blocked'
}

function* explanationNamesAJob(facts: Facts): Iterable<true | Breach> {
  for (const [standstill, jobs, { explained }] of closeLooks(facts)) {
    const due = jobs.filter(isDue)
    if (due.length > 0)
      yield due.some(({ id }) => explained.text.includes(`"${id}"`)) ||
        breach(`${due.length} jobs wait, and none is named: ${explained.text}`, [], standstill)
  }
}

function* explanationHasTheCause(facts: Facts): Iterable<true | Breach> {
  const { maxJobsPerKey } = facts.world.settings
  for (const [standstill, jobs, { explained }] of closeLooks(facts)) {
    const has = (code: string): boolean => explained.codes.includes(code)
    const wrong = (what: string): Breach =>
      breach(`${what}, and the explanation is: ${explained.text}`, [], standstill)
    if (standstill.views.main!.isPaused) yield has('QUEUE_PAUSED') || wrong('the queue is paused')
    if (jobs.some(({ state }) => state === 'dead'))
      yield has('JOBS_DEAD') ||
        jobs.every(one => one.state !== 'dead' || isCancelled(facts, one, standstill)) ||
        wrong('jobs are dead')
    if (waitedMsAt(facts, standstill, ({ state }) => state === 'available') > LATE_MS)
      yield !has('HEALTHY') || wrong('jobs are late')
    const isUnchanged = !facts.acts.some(({ effect, asked }) => effect === 'limit' && asked < standstill.at)
    const byKey = Map.groupBy(jobs.filter(isDue), ({ key }) => key)
    if (
      isUnchanged &&
      [...byKey].some(([key, all]) => key !== null && all.length >= (maxJobsPerKey ?? Number.NaN))
    )
      yield !has('HEALTHY') || wrong('a key is full')
  }
}

function isCancelled(facts: Facts, { name, id }: Listed, { at }: Standstill): boolean {
  const job = facts.job(name)
  if (job === undefined) return false
  if (facts.cancelOf(job, at) !== undefined) return true
  // The history does not tell which of the jobs with one id a cancel has hit.
  return (
    job.isIdShared &&
    facts.acts.some(act => act.effect === 'cancel' && act.isChanged && act.scope.id === id && act.heard < at)
  )
}

function* everyKeyIsListed(facts: Facts): Iterable<true | Breach> {
  if (!listsKeys(facts.world.settings)) return
  for (const [standstill, jobs, { keys }] of closeLooks(facts)) {
    const own = jobs.filter(one => isDue(one) && one.key !== null && facts.job(one.name) !== undefined)
    for (const [key, [first]] of Map.groupBy(own, one => one.key))
      yield keys.includes(key) ||
        breach(
          `the key ${key?.slice(0, 20)} has unfinished jobs, and is in no list of keys`,
          [facts.job(first!.name)!],
          standstill,
        )
  }
}

function* postponedJobHasAReason(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills)
    for (const job of facts.listableJobs.filter(
      one => facts.listedAt(standstill, one)?.state === 'retrying',
    )) {
      const last = facts.runsOf(job).findLast(({ begun }) => begun < standstill.at)
      if (last?.end?.outcome === 'postponed' && last.library === 'dmq-queue' && !last.end.isAborted)
        yield facts.listedAt(standstill, job)!.reason !== null ||
          breach(`${job.name} was postponed, and has no reason`, [job], standstill)
    }
}

function* ageIsTrue(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills) {
    const { oldestMs, jobs } = standstill.views.main!
    const openKeys = new Set(jobs.filter(({ state }) => state === 'available').map(({ key }) => key))
    const waitedMs = waitedMsAt(
      facts,
      standstill,
      ({ state, key, waitsForChildren }) =>
        state === 'available' || (state === 'blocked' && !waitsForChildren && openKeys.has(key)),
    )
    if (waitedMs > LATE_MS)
      yield oldestMs >= waitedMs - 2_000 ||
        breach(
          `a job has waited for ${Math.round(waitedMs / 1_000)} s, and the oldest is said to have for ${Math.round(oldestMs / 1_000)} s`,
          [],
          standstill,
        )
  }
}

/** Returns for how long a job that has never begun has waited for a worker, at least. It is 0 where other limits than a rate can have held it. */
function waitedMsAt(facts: Facts, standstill: Standstill, isWaiting: (listed: Listed) => boolean): number {
  const { settings, has } = facts.world
  const mayBeHeld = has.holds || settings.order !== undefined || settings.maxRunningPerKey !== undefined
  if (mayBeHeld || facts.acts.some(({ effect, asked }) => effect === 'limit' && asked < standstill.at))
    return 0
  const earlier = facts.standstills.filter(({ at }) => at < standstill.at)
  const waits = standstill.views.main!.jobs.filter(isWaiting).map(({ name }) => {
    const job = facts.job(name)
    const isTouched = (): boolean =>
      job!.isDelayed ||
      facts.childrenOf(job!).length > 0 ||
      facts.acts.some(
        act =>
          (act.effect === 'retry' || act.effect === 'move') &&
          [job!, ...facts.ancestorsOf(job!)].some(one => facts.mayMatch(act, one)),
      )
    if (job === undefined || facts.runsOf(job).some(({ begun }) => begun < standstill.at) || isTouched())
      return 0
    const first = earlier.find(one => facts.listedAt(one, job) !== undefined)
    if (first === undefined || facts.haveLocksEnded(first.at, standstill.at)) return 0
    const starts = facts.runs.filter(
      run => run.begun < standstill.at && facts.job(run.job)?.key === job.key,
    ).length
    // Each start keeps its key back for one interval of the rate, and workers get a quarter more to come. A worker may have taken more jobs than it has begun.
    const heldMs =
      settings.ratePerKey === undefined
        ? 0
        : 1.25 * (starts + earlier.length * 4) * intervalMsOf(settings.ratePerKey)
    return standstill.since - first.time - heldMs
  })
  return waits.reduce((a, b) => Math.max(a, b), 0)
}

function intervalMsOf(rate: string): number {
  return (rate.endsWith('h') ? HOUR_MS : 1_000) / Number.parseInt(rate, 10)
}

/** Nothing that the steps do may end a job scheduler of BullMQ that is still listed. */
function* schedulerHasItsNextJob(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills) {
    const { schedulers = [], jobs = [] } = standstill.views.main ?? {}
    for (const name of schedulers)
      yield jobs.some(job => job.name === name && job.state !== 'dead' && job.state !== 'completed') ||
        breach(`the job scheduler ${name} has no next job`, [], standstill)
  }
}
