// The tables of the lists of release 0.6.

import { timeText } from '../../../shared/base/time-text.ts'
import { NO_PARTITION } from '../../../shared/protocol/rest/job-limits.ts'
import type { JobView, LetterView } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { JobStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import { TRACKED_STATES, type TrackedState } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { TrackedCounts } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import { table } from '../table.ts'
import { cell, ID_LENGTH } from './queue-texts.ts'

type OrNull<T, Key extends keyof T> = Omit<T, Key> & { readonly [One in Key]: T[One] | null }
type Position = 'topic' | 'partition' | 'offset'

/** A tracked job may have no record in the topic, and no dead letter. */
export type ListedJob = OrNull<JobView, Position>
export type ListedLetter = OrNull<Omit<LetterView, 'job'>, 'partition' | 'offset' | 'record'> & {
  readonly job: OrNull<LetterView['job'], Position>
}

/** A job of a direct queue has no record in the topic. */
function positionCells({ topic, partition, offset }: Pick<ListedJob, Position>): (string | number | null)[] {
  return topic === null || partition === NO_PARTITION ? [null, null] : [`${topic}-${partition}`, offset]
}

export function jobsText(jobs: readonly ListedJob[]): string {
  return table(
    ['PARTITION', 'OFFSET', 'STATE', 'ATTEMPTS', 'WORKER', 'UNTIL', 'KEY', 'VALUE', 'LAST FAILURE', 'ID'],
    jobs.map(job => [
      ...positionCells(job),
      job.state,
      job.deliveryCount,
      job.worker,
      job.until === null ? null : timeText(job.until),
      cell(job.record?.key, 30),
      cell(job.record?.value),
      cell(job.failure, 200),
      cell(job.id, ID_LENGTH),
    ]),
  )
}

export function lettersText(letters: readonly ListedLetter[]): string {
  return table(
    ['PARTITION', 'OFFSET', 'DIED', 'ATTEMPTS', 'KEY', 'VALUE', 'REASON', 'ID'],
    letters.map(({ id, job, diedAt, deliveryCount, record, reason }) => [
      ...positionCells(job),
      timeText(diedAt),
      deliveryCount,
      cell(record?.key, 30),
      cell(record?.value),
      cell(reason, 200),
      cell(id, ID_LENGTH),
    ]),
  )
}

function trackedCountsText(counts: TrackedCounts): string {
  return TRACKED_STATES.map(state => `${counts[state]} ${state}`).join(', ')
}

export function statusesText(counts: TrackedCounts, state: TrackedState, jobs: readonly JobStatus[]): string {
  const head = `tracked jobs: ${trackedCountsText(counts)}`
  if (jobs.length === 0) return head
  const [time, timeOf] = TIMES[state]
  const last = state === 'completed' ? 'RESULT' : 'LAST FAILURE'
  const rows = jobs.map(job => [
    cell(job.id, 100),
    cell(job.name, 30),
    job.priority || null,
    job.attempts,
    timeText(job[timeOf]),
    cell(job.progress, 30),
    cell(job.data?.value),
    cell(state === 'completed' ? job.result : job.failures.at(-1)?.reason, 200),
  ])
  return `${head}\n\n${table(['ID', 'NAME', 'PRIORITY', 'ATTEMPTS', time, 'PROGRESS', 'VALUE', last], rows)}`
}

const TIMES = {
  delayed: ['DUE', 'dueAt'],
  prioritized: ['SENT', 'addedAt'],
  waiting: ['SENT', 'addedAt'],
  active: ['STARTED', 'startedAt'],
  completed: ['FINISHED', 'finishedAt'],
  failed: ['FINISHED', 'finishedAt'],
} as const
