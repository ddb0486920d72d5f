// A setting that a command has reported as changed is shown, and holds for all jobs, also for those that wait already. No other changes with it.

import type { Act, Tick } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach } from './law.ts'

/** It may change limits, and does not say to what. BullMQ's `obliterate` lifts them, as on Redis. */
export function changesLimits({ effect, call }: Act): boolean {
  return effect === 'limit' || call.endsWith('obliterate')
}

export function* settingsAreAsSet(facts: Facts): Iterable<true | Breach> {
  for (const [i, after] of facts.standstills.entries()) {
    const before = facts.standstills[i - 1]
    if (before === undefined) continue
    const acts = facts.acts.filter(({ asked }) => asked > before.at && asked < after.at)
    if (acts.some(changesLimits)) continue
    for (const [queue, { settings }] of Object.entries(after.views)) {
      const changes = acts.filter(act => act.queue === queue && act.sets !== undefined)
      const expected = Object.assign({}, before.views[queue]!.settings, ...changes.map(({ sets }) => sets))
      const wrong = Object.keys(expected).filter(name => settings[name] !== expected[name])
      const told = wrong.map(name => `${name} ${settings[name]}, and not ${expected[name]}`)
      yield wrong.length === 0 || breach(`${queue} has ${told.join('; ')}`, [], before, ...changes, after)
    }
  }
}

/** Settings change only at a standstill, when no worker holds a job. */
export function* attemptsAreThoseOfTheQueue(facts: Facts): Iterable<true | Breach> {
  const { world, acts } = facts
  if (world.owner === 'bullmq') return
  const changeBefore = (at: Tick): Act | undefined =>
    acts.findLast(({ sets, heard }) => sets?.attempts !== undefined && heard < at)
  // The jobs of a job scheduler have the attempts that BullMQ gives them.
  const jobs = facts.jobs.filter(({ way, id }) => !(way === 'cron' && id?.startsWith('repeat:')))
  for (const job of jobs.filter(({ queue, attempts }) => queue === 'main' && attempts === null))
    for (const run of facts.runsOf(job).filter(({ library }) => library === 'dmq-queue')) {
      const change = changeBefore(run.begun)
      const attempts = change?.sets?.attempts ?? world.settings.attempts
      yield run.isLast === run.attempt >= attempts ||
        breach(
          `attempt ${run.attempt} of ${job.name} is ${run.isLast ? '' : 'not '}its last, and its queue has ${attempts}`,
          [job],
          change,
        )
    }
}
