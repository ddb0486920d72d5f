import { printable } from '../../../shared/base/printable.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import type { TrackedState } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { JobEvent, JobStatus, TrackedCounts } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { table } from '../table.ts'
import { cell, trackedCountsText } from './queue-texts.ts'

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

export function eventText({
  at,
  cursor,
  event,
  id,
  name,
  progress,
  result,
  reason,
  dueAt,
}: JobEvent): string {
  const detail = name ?? progress ?? result ?? reason ?? timeText(dueAt ?? null)
  return printable(
    [timeText(at), cursor, event, id, cell(detail, 200)].filter(word => word != null).join('  '),
  )
}
