// The routes that show jobs in the form of records and of dead letters. A sequence number stands for the offset.

import { DmqError } from 'dmq-wire/base/errors'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { JobList, JobView, LetterList, LettersQuery } from 'dmq-wire/rest/letter-schemas'
import { olderStateOf } from 'dmq-wire/rest/older-words'
import type { JobState } from 'dmq-wire/rest/queue-view-schemas'
import { hashOf } from '../log/job-keys.ts'
import { jobTestOf } from '../store/job-filter.ts'
import { listJobs } from './lists.ts'
import type { QueueJobs } from './queue-jobs.ts'

const UNFINISHED = ['running', 'available', 'retrying', 'blocked'] as const

/** Who may read the topic may work the queue, and so sees these jobs. */
export async function jobsAsRecords(
  queue: QueueJobs,
  state: JobState | undefined,
  limit: number,
  isReadable: boolean,
): Promise<JobList> {
  const jobs: JobView[] = []
  for (const phase of UNFINISHED.filter(one => (state ?? olderStateOf(one)) === olderStateOf(one)))
    for (let after: string | null | undefined; after !== null && jobs.length <= limit;) {
      const page = await listJobs(queue, {
        phases: [phase],
        filter: null,
        after,
        limit: limit + 1 - jobs.length,
      })
      for (const { job } of page.jobs)
        jobs.push({
          id: isReadable ? job.id : null,
          name: isReadable ? job.status.name : null,
          phase,
          topic: queue.topicName,
          partition: NO_PARTITION,
          // It gets the same one when it is handed out.
          offset: hashOf('status', job.status.id)[0],
          state: olderStateOf(phase) as JobState,
          sentAt: job.status.addedAt,
          deliveryCount: job.attempts!,
          worker: job.worker,
          runningSince: job.runningSince,
          until: job.dueAt,
          failure: isReadable ? job.reason : null,
          record: isReadable ? job.record : null,
        })
      after = page.next
    }
  return { jobs: jobs.slice(0, limit), hasMore: jobs.length > limit }
}

export async function deadJobsAsLetters(
  queue: QueueJobs,
  query: LettersQuery,
  limit: number,
): Promise<LetterList> {
  const { newestFirst = false, before, partition, from } = query
  const filter = jobTestOf(query)
  const isOldestFirst = !newestFirst && before === undefined && filter === null
  if (!isOldestFirst && (from ?? partition) !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      'from and partition list the oldest dead jobs first. With newestFirst or a filter, page with before',
    )
  if (partition) return { letters: [], hasMore: false }

  const after = before === undefined ? undefined : `0:0 ${before.replace(/\d+:/g, '').replace(',', ' ')}`
  const fromSequence = isOldestFirst ? (from ?? 0) : undefined
  const { jobs, next } = await listJobs(queue, { phases: ['dead'], filter, after, limit, fromSequence })
  const letters = jobs.map(({ job, record, sequence }) => ({
    id: job.id,
    partition: 0,
    offset: sequence,
    diedAt: job.diedAt!,
    job: { topic: queue.name, partition: NO_PARTITION, offset: sequence },
    deliveryCount: job.attempts!,
    reason: job.reason ?? '',
    omitted: null,
    record,
  }))
  const [, diedAt, sequence] = next?.split(' ') ?? []
  return {
    letters,
    hasMore: next !== null,
    ...(!isOldestFirst && { next: next && `0:${diedAt},1:${sequence}` }),
  }
}
