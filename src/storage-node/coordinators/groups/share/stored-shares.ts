import type { StoredChange } from '../../../../shared/protocol/kafka/share-records.ts'
import type { Cause, Job } from '../../../queues/job.ts'
import type { ShareChange } from '../../../queues/share-state.ts'

/** Logs have the places in these lists, so new ones go to their ends. */
const STATES: readonly Job['state'][] = ['available', 'acquired', 'dead']
const CAUSES: readonly Cause[] = ['none', 'released', 'rejected', 'lockExpired', 'sessionEnded']

export function storedChange({ progress, ranges }: ShareChange): StoredChange {
  const places = new Map<Job, number>()
  for (const { job } of ranges) if (job !== null && !places.has(job)) places.set(job, places.size)
  return {
    progress,
    jobs: Array.from(places.keys(), job => ({
      ...job,
      state: STATES.indexOf(job.state),
      cause: CAUSES.indexOf(job.cause),
    })),
    ranges: ranges.map(({ first, count, job, key }) => ({
      first,
      count,
      key,
      job: job ? places.get(job)! : -1,
    })),
  }
}

export function changeIn({ progress, ranges, ...stored }: StoredChange): ShareChange {
  const jobs = stored.jobs.map(job => ({ ...job, state: STATES[job.state]!, cause: CAUSES[job.cause]! }))
  return {
    progress,
    ranges: ranges.map(({ first, count, job, key }) => ({
      first,
      count,
      key,
      job: job < 0 ? null : jobs[job]!,
    })),
  }
}
