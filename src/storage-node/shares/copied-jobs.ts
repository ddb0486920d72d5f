import type { FinalCause } from './job.ts'
import { availableJob, type Cause, deadJob, isFinal, timeOf } from './job.ts'
import type { JobRange, ShareState } from './share-state.ts'

/** Consecutive unfinished offsets, as `dmq copy` takes them to another cluster. No lock means anything there. */
export type CopiedJobs = {
  readonly first: number
  readonly count: number
  /** Attempts that have failed. */
  readonly deliveries: number
  /** True: they wait for their dead letters. */
  readonly isDead: boolean
  /** When they are due, or have died. */
  readonly until: number
  readonly key: number
  readonly cause: Exclude<Cause, FinalCause>
  readonly reason: string
}

/** Returns the jobs of a state in their order. One that is running becomes available, and that attempt does not count. */
export function copiedJobsOf(state: ShareState): CopiedJobs[] {
  const all: CopiedJobs[] = []
  for (const { first, count, job, key } of state.whole().ranges) {
    const { state, cause, reason } = job!
    if (isFinal(cause)) continue
    const deliveries = state === 'acquired' ? job!.deliveryCount - 1 : job!.deliveryCount
    const until = state === 'acquired' ? 0 : timeOf(job!)
    const jobs = { first, count, deliveries, isDead: state === 'dead', until, key, cause, reason }
    // Equal states give equal lists, whichever jobs share an object.
    const last = all.at(-1)
    if (last !== undefined && continues(jobs, last))
      all[all.length - 1] = { ...last, count: last.count + count }
    else all.push(jobs)
  }
  return all
}

function continues(next: CopiedJobs, last: CopiedJobs): boolean {
  const fields = ['deliveries', 'isDead', 'until', 'key', 'cause', 'reason'] as const
  return next.first === last.first + last.count && fields.every(field => next[field] === last[field])
}

export function rangeOf({
  first,
  count,
  deliveries,
  isDead,
  until,
  key,
  cause,
  reason,
}: CopiedJobs): JobRange {
  const history = { deliveryCount: deliveries, lock: 0, firstLock: 0, cause, reason: reason.toWellFormed() }
  return { first, count, key, job: isDead ? deadJob(history, until) : availableJob(history, until) }
}
