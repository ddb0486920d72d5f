// No more jobs run at a time than the limits allow, and in a fair queue keys share the slots by their weights.

import type { Run } from '../history.ts'
import { staysDirect } from '../world.ts'
import { type Facts, NEVER } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const SLOTS: Law = {
  name: 'Slots are shared as promised',
  clauses: { limitsOfRunningJobsHold, weightsShareSlots },
}

/** Fewer runs than this say too little about shares. */
const CONTEST_RUNS_MIN = 30

function* limitsOfRunningJobsHold(facts: Facts): Iterable<true | Breach> {
  const { maxRunning, maxRunningPerKey, order } = facts.world.settings
  // A handler that goes on without its lock does not count, and a purge of a topic forgets which jobs run. BullMQ's
  // `obliterate` lifts the limit, as on Redis.
  const isOver = ({ effect, call }: (typeof facts.acts)[number]): boolean =>
    effect === 'limit' || call.endsWith('obliterate') || (effect === 'remove' && !staysDirect(facts.world))
  const until = Math.min(
    facts.acts.find(isOver)?.asked ?? NEVER,
    facts.leaps.find(({ endsLocks }) => endsLocks)?.at ?? NEVER,
  )
  const runs = facts.runs.filter(
    ({ job, begun, end }) => facts.job(job)?.queue === 'main' && begun < until && end?.isAborted === false,
  )
  if (maxRunning !== undefined) yield* atMost(facts, maxRunning, runs)
  const perKey = order === undefined ? maxRunningPerKey : 1
  // On a topic the limit holds in each partition, and a key has one.
  if (perKey !== undefined)
    for (const [key, own] of Map.groupBy(runs, ({ job }) => facts.job(job)!.key))
      if (key !== null) yield* atMost(facts, perKey, own)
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

/** Jobs take about the same time here, so begins stand for the time in slots. Half of the share leaves room for that. */
function* weightsShareSlots(facts: Facts): Iterable<true | Breach> {
  const { settings, has, keys, weight } = facts.world
  const isLimited = (settings.order ?? settings.maxRunningPerKey ?? settings.ratePerKey) !== undefined
  if (weight === 1 || isLimited || has.priorities || has.holds || has.hangs) return
  let emptyAt = 0
  for (const standstill of facts.standstills) {
    if (!standstill.views.main!.jobs.some(({ state }) => state === 'available')) emptyAt = standstill.at
    const to = Math.min(
      facts.standstillAfter(standstill.at)?.at ?? NEVER,
      // The attempts that run during a leap have had their slots for all that time. Their keys owe it until no job waits.
      facts.leaps.find(({ at }) => at > emptyAt)?.at ?? NEVER,
      facts.acts.find(
        ({ effect, asked }) => effect === 'limit' || (effect !== 'none' && asked > standstill.at),
      )?.asked ?? NEVER,
    )
    const waiting = standstill.views.main!.jobs.filter(
      ({ state, priority }) => state === 'available' && priority !== null,
    )
    const left = new Map(
      Array.from(
        Map.groupBy(waiting, ({ key }) => key),
        ([key, all]) => [key, all.length],
      ),
    )
    if (!left.has(keys[0]!) || left.size < 2) continue
    const contest: Run[] = []
    // It lasts while all these keys have jobs.
    for (const run of facts.runs.filter(
      ({ job, begun }) => begun > standstill.at && begun < to && facts.job(job)?.queue === 'main',
    )) {
      const { key } = facts.job(run.job)!
      if (!left.has(key)) continue
      contest.push(run)
      left.set(key, left.get(key)! - 1)
      if (left.get(key) === 0) break
    }
    const share = contest.filter(({ job }) => facts.job(job)!.key === keys[0]).length / contest.length
    const expected = weight / (weight + left.size - 1)
    if (contest.length >= CONTEST_RUNS_MIN)
      yield share >= expected / 2 ||
        breach(
          `a key with the weight ${weight} has got ${Math.round(100 * share)} % of the slots beside ${left.size - 1} others, and not ${Math.round(100 * expected)} %`,
          [],
          standstill,
        )
  }
}
