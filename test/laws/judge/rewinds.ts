// A restore brings back the queues of its backup, and a queue that is deleted and made again is empty. All other clauses judge a history
// without the stretch that was undone, so these have only to look at what lies on both sides of it.

import type { Listed, Standstill } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach } from './law.ts'

/** No job that was sent in an undone stretch is listed or begins afterwards. */
export function* undoneJobStaysAway(facts: Facts): Iterable<true | Breach> {
  for (const { rewound, events } of facts.undone)
    for (const sent of events.filter(one => one.type === 'sent')) {
      const { name, way } = sent.job
      // A handler or a repeating job that runs again adds the same jobs again. Lists do not tell the runs of cron apart.
      if (way === 'cron' || facts.job(name) !== undefined) continue
      const run = facts.runs.find(({ job }) => job === name)
      const shown = facts.standstills.find(one => facts.listedAt(one, sent.job) !== undefined)
      yield (run ?? shown) === undefined ||
        breach(`${name} is back after ${rewound.call}`, [], sent, rewound, run, shown)
    }
}

/** Each job of the backup is there as it was, but for what the time since has done. */
export function* restoreBringsAll(facts: Facts): Iterable<true | Breach> {
  for (const { rewound } of facts.undone) {
    const backup = facts.standstills.find(({ at }) => at === rewound.to)
    const restored = facts.standstillAfter(rewound.at)
    if (backup === undefined || restored === undefined) continue
    for (const [queue, { jobs, isPaused }] of Object.entries(backup.views)) {
      const view = restored.views[queue]!
      const wrong = (text: string, name = ''): Breach => {
        const job = facts.job(name)
        return breach(`in ${queue}, ${text}`, job === undefined ? [] : [job], backup, rewound, restored)
      }
      yield view.isPaused === isPaused || wrong(`the pause has ${isPaused ? 'ended' : 'begun'}`)
      const byRunId = new Map(view.jobs.map(one => [one.runId, one]))
      for (const was of jobs) {
        const now = byRunId.get(was.runId)
        yield (now === undefined ? mayHaveExpired(facts, was, view.jobs) : isSame(was, now, restored)) ||
          wrong(`${JSON.stringify(was)} is restored as ${JSON.stringify(now ?? 'nothing')}`, was.name)
      }
    }
  }
}

function mayHaveExpired(facts: Facts, { name, id, state }: Listed, restored: readonly Listed[]): boolean {
  const job = facts.job(name)
  const isTrimmed = facts.outlastsHistory || facts.world.settings.historyMax !== undefined
  // A run of a repeating job that has become due meanwhile replaces the completed one.
  if (state === 'completed')
    return job === undefined ? isTrimmed || restored.some(one => one.id === id) : !facts.keepsStatus(job)
  // A cancelled job goes with the history.
  return (
    state === 'dead' &&
    isTrimmed &&
    job !== undefined &&
    facts.removalsOf(job).some(({ effect }) => effect === 'cancel')
  )
}

function isSame(was: Listed, now: Listed, { time }: Standstill): boolean {
  const couldRun = ({ state, waitsForChildren }: Listed): boolean =>
    state === 'available' || (state === 'blocked' && !waitsForChildren)
  const isWaiting = was.state === 'scheduled' || was.state === 'retrying'
  // A second allows for the clocks of two threads. A job that waits for its key becomes available by itself.
  const mayRun = couldRun(was) || (isWaiting && was.dueAt! <= time + 1_000)
  const hasStayed =
    now.state === was.state &&
    now.waitsForChildren === was.waitsForChildren &&
    (!isWaiting || now.dueAt === was.dueAt)
  const fields = ['name', 'key', 'priority', 'attempts', 'reason'] as const
  return (hasStayed || (mayRun && couldRun(now))) && fields.every(field => now[field] === was[field])
}

/** A job that runs again after a restore has the run id of its undone run, and no other job has that. */
export function* runIdOutlastsRestore(facts: Facts): Iterable<true | Breach> {
  for (const { rewound, events } of facts.undone.filter(({ rewound }) => rewound.to > 0)) {
    const undoneJobs = new Map(events.flatMap(one => (one.type === 'sent' ? [[one.job.name, one.job]] : [])))
    const later = facts.runs.filter(run => run.begun > rewound.at && run.runId !== undefined)
    const [byJob, byRunId] = [Map.groupBy(later, ({ job }) => job), Map.groupBy(later, ({ runId }) => runId)]
    for (const run of events.filter(one => one.type === 'run')) {
      const job = facts.job(run.job) ?? undoneJobs.get(run.job)
      if (run.runId === undefined || job === undefined) continue
      const [again] = byJob.get(run.job) ?? []
      const other = byRunId
        .get(run.runId)
        ?.find(one => one.job !== run.job && facts.job(one.job)?.queue === job.queue)
      if (again !== undefined)
        yield again.runId === run.runId || breach(`${run.job} has got another runId`, [job], run, rewound)
      else
        yield other === undefined ||
          breach(
            `${other.job} has the runId of ${run.job}, which was undone`,
            [facts.job(other.job)!],
            run,
            rewound,
          )
    }
  }
}
