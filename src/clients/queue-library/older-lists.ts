// Lists of jobs by the routes of release 0.6. Each knows one place that stores jobs, so it misses the tracked jobs elsewhere.

import type { JobView, LetterView } from '../../shared/protocol/rest/letter-schemas.ts'
import type { FoundJob } from '../../shared/protocol/rest/one-job-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import type { ScheduleView } from '../../shared/protocol/rest/routes/schedules.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { NOTHING_KNOWN } from '../../shared/protocol/rest/tracked-as-found.ts'
import { QueueError } from './errors.ts'
import { askAboutJobs, askQueue, type NamedQueue } from './job-info.ts'
import { textIn } from './job-value.ts'
import type { JobFilter } from './types.ts'

/** Begins a cursor of the dead-letter queue. A newer node can go on from it too, but only by the same route. */
const IN_LETTERS = 'letters:'

const TOPIC_STATES = ['available', 'running', 'waiting', 'blocked', 'dying'] as const

export type ListedQueue = NamedQueue & { readonly schedule: string }
export type PageFilter = JobFilter & { readonly limit: number; readonly needsContent?: true }
export type FoundPage = {
  readonly jobs: readonly FoundJob[]
  readonly next: string | null
  readonly isComplete?: boolean
}

/** The search has no word for `dying`: such a job is among its dead ones. */
export function needsOlderList({ state, after }: JobFilter): boolean {
  return state === 'dying' || after?.startsWith(IN_LETTERS) === true
}

export async function olderPage(queue: ListedQueue, filter: PageFilter): Promise<FoundPage> {
  const { state, name, key, reason, search, where, after, limit } = filter
  if (state === 'dead' && (name ?? key) === undefined && (after?.startsWith(IN_LETTERS) ?? true)) {
    const query = { reason, search, where, newestFirst: true, limit, before: after?.slice(IN_LETTERS.length) }
    const { letters, next } = await askQueue(queue, routes.listLettersAtStorage, { query })
    return { jobs: letters.map(deadJobOf), next: next == null ? null : `${IN_LETTERS}${next}` }
  }
  const isPlain = (name ?? key ?? reason ?? search ?? where ?? after) == null
  if (isPlain && state === 'scheduled') {
    const request = requestOf(routes.showSchedule, { params: { topic: queue.schedule }, query: { limit } })
    return { jobs: (await askAboutJobs(queue.shared, request)).jobs.map(scheduledJobOf), next: null }
  }
  const inTopic = TOPIC_STATES.find(one => one === state)
  if (isPlain && inTopic !== undefined) {
    const { jobs } = await askQueue(queue, routes.listJobsAtStorage, { query: { state: inTopic, limit } })
    return { jobs: jobs.map(unfinishedJobOf), next: null }
  }
  if (state === 'dying')
    throw new QueueError(
      'INVALID_ARGUMENT',
      "the state dying takes only a limit; to search, give the state 'dead'",
    )
  throw new QueueError(
    'NOT_FOUND',
    'this list of jobs needs nodes of a release after 0.6: upgrade the cluster. Until then, jobs() takes a limit and one of the states scheduled, available, running, waiting, blocked and dead',
  )
}

function unfinishedJobOf(job: JobView): FoundJob {
  const { id = null, state, partition, offset, worker, runningSince = null, record } = job
  const { deliveryCount: attempts, failure: reason, until } = job
  return {
    id,
    state,
    partition,
    offset,
    attempts,
    worker,
    runningSince,
    reason,
    record,
    dueAt: state === 'running' ? null : until,
    diedAt: null,
  }
}

function scheduledJobOf({
  id,
  dueAt,
  scheduledAt: timestamp,
  ...content
}: ScheduleView['jobs'][number]): FoundJob {
  const record = { ...content, timestamp, isCut: false }
  return { ...NOTHING_KNOWN, id: textIn(id), state: 'scheduled', dueAt, record }
}

function deadJobOf({
  id = null,
  job,
  deliveryCount: attempts,
  reason,
  diedAt,
  record,
}: LetterView): FoundJob {
  const { partition, offset } = job
  return { ...NOTHING_KNOWN, id, state: 'dead', partition, offset, attempts, reason, diedAt, record }
}
