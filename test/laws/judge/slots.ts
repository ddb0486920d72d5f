// No more jobs run at a time than the limits allow, and in a fair queue keys share the slots by their weights.

import type { Run, Tick } from '../history.ts'
import { hasContest } from '../world.ts'
import { type Facts, NEVER } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'
import { changesLimits } from './settings.ts'

export const SLOTS: Law = {
  name: 'Slots are shared as promised',
  clauses: { limitsOfRunningJobsHold, weightsShareSlots },
}

function* limitsOfRunningJobsHold(facts: Facts): Iterable<true | Breach> {
  const { maxRunning, maxRunningPerKey, order } = facts.world.settings
  const changes = facts.acts.filter(({ sets }) => sets?.maxRunning !== undefined)
  const limits = [
    { from: 0, limit: maxRunning },
    ...changes.map(({ heard, sets }) => ({ from: heard, limit: sets!.maxRunning })),
  ]
  for (const [i, { from, limit }] of limits.entries())
    if (limit !== undefined) yield* atMost(facts, limit, runsUnderLimits(facts, from, limits[i + 1]?.from))
  const perKey = order === undefined ? maxRunningPerKey : 1
  if (perKey !== undefined)
    for (const [key, own] of Map.groupBy(runsUnderLimits(facts, 0), ({ job }) => facts.job(job)!.key))
      if (key !== null) yield* atMost(facts, perKey, own)
}

/** Returns the runs in `main` until its limits may have changed. A handler that goes on without its lock does not count. */
function runsUnderLimits(facts: Facts, from: Tick, to: Tick = NEVER): Run[] {
  const until = Math.min(
    to,
    facts.acts.find(act => act.asked > from && changesLimits(act))?.asked ?? NEVER,
    facts.leaps.find(({ endsLocks, at }) => endsLocks && at > from)?.at ?? NEVER,
  )
  return facts.runs.filter(
    ({ job, begun, end }) =>
      facts.job(job)?.queue === 'main' && begun > from && begun < until && end?.isAborted === false,
  )
}

function* atMost(facts: Facts, limit: number, runs: readonly Run[]): Iterable<true | Breach> {
  let running: Run[] = []
  for (const run of runs) {
    running = [...running.filter(({ end }) => end!.at > run.begun), run]
    const jobs = running.map(({ job }) => facts.job(job)!)
    yield running.length <= limit ||
      breach(
        `${running.length} jobs run at once, and the limit is ${limit}`,
        jobs,
        ...jobs.flatMap(job => facts.removalsOf(job)),
      )
  }
}

/**
 * Judges the backlog with which a seed begins, since later a key may owe for its hangs and for leaps of the clock. Those jobs take about
 * the same time, so begins stand for the time in slots. Half of the share leaves room for that.
 */
function* weightsShareSlots(facts: Facts): Iterable<true | Breach> {
  const { keys, weight } = facts.world
  const [standstill] = facts.standstills
  const isUndone = facts.undone.some(({ rewound }) => rewound.to === 0)
  if (!hasContest(facts.world) || standstill === undefined || isUndone) return
  const backlogs = Map.groupBy(standstill.views.main!.jobs, ({ key }) => key)
  const begun = new Map<string | null, number>()
  let count = 0
  for (const { job } of facts.runs) {
    const { key } = facts.job(job)!
    count += 1
    begun.set(key, (begun.get(key) ?? 0) + 1)
    // It lasts while all keys have jobs.
    if (begun.get(key) !== backlogs.get(key)?.length) continue
    const share = (begun.get(keys[0]!) ?? 0) / count
    const expected = weight / (weight + backlogs.size - 1)
    yield share >= expected / 2 ||
      breach(
        `a key with the weight ${weight} has got ${Math.round(100 * share)} % of the slots beside ${backlogs.size - 1} others, and not ${Math.round(100 * expected)} %`,
        [],
        standstill,
      )
    return
  }
}
