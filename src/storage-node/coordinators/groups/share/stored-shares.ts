import type { StoredChange } from '../../../../shared/protocol/kafka/share-records.ts'
import type { Cause, Job } from '../../../shares/job.ts'
import { acquiredJob, availableJob, deadJob, timeOf } from '../../../shares/job.ts'
import type { ShareChange } from '../../../shares/share-state.ts'

/** Logs have the places in these lists, so new ones go to their ends. */
const STATES: readonly Job['state'][] = ['available', 'acquired', 'dead']
const CAUSES: readonly Cause[] = [
  'none',
  'released',
  'rejected',
  'lockExpired',
  'sessionEnded',
  'accepted',
  'removed',
]

export function storedChange({ progress, ranges, deaths, ends }: ShareChange): StoredChange {
  const places = new Map<Job, number>()
  const jobs: StoredJob[] = []
  const placeOf = (job: Job): number => {
    const place = places.get(job) ?? jobs.push(storedJob(job)) - 1
    places.set(job, place)
    return place
  }
  const stored = ranges.map(({ first, count, job, key }) => ({
    first,
    count,
    key,
    job: job ? placeOf(job) : -1,
  }))
  return { progress, deaths, ends, jobs, ranges: stored }
}

export function changeIn(stored: StoredChange): ShareChange {
  const { progress, deaths, ends } = stored
  const jobs = stored.jobs.map(jobIn)
  const ranges = stored.ranges.map(({ first, count, job, key }) => ({
    first,
    count,
    key,
    job: job < 0 ? null : jobs[job]!,
  }))
  return { progress, ranges, ...(deaths && { deaths }), ...(ends && { ends }) }
}

type StoredJob = StoredChange['jobs'][number]

function storedJob(job: Job): StoredJob {
  return {
    state: STATES.indexOf(job.state),
    deliveryCount: job.deliveryCount,
    time: timeOf(job),
    lock: job.lock,
    owner: job.state === 'acquired' ? job.owner : null,
    cause: CAUSES.indexOf(job.cause),
    reason: job.reason,
    firstLock: job.firstLock === job.lock ? 0 : job.firstLock,
  }
}

function jobIn({ state, deliveryCount, time, lock, firstLock, owner, cause, reason }: StoredJob): Job {
  const history = { deliveryCount, lock, firstLock: firstLock || lock, cause: CAUSES[cause]!, reason }
  if (STATES[state] === 'acquired') return acquiredJob(history, owner!, time)
  return STATES[state] === 'dead' ? deadJob(history, time) : availableJob(history, time)
}
