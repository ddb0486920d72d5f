import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { timeText } from 'dmq-wire/base/time-text'
import type { JobStep } from 'dmq-wire/rest/durable-schemas'
import type { FlowJob } from 'dmq-wire/rest/flow-schemas'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { Phase } from 'dmq-wire/rest/job-phases'
import type { JobEvent } from 'dmq-wire/rest/job-read-schemas'
import type { FoundJob, FoundJobs, Outcomes } from 'dmq-wire/rest/one-job-schemas'
import { timingText } from 'dmq-wire/rest/queue-counts'
import type { RepeatView } from 'dmq-wire/rest/schedule-schemas'
import { durationText } from '../../../shared/base/duration.ts'
import { flowLinesOf, flowStateText } from '../../../shared/protocol/rest/texts/flow-text.ts'
import { stepOutcomeText, waitText } from '../../../shared/protocol/rest/texts/step-text.ts'
import { sheet, table } from '../table.ts'
import { cell, ID_LENGTH } from './queue-texts.ts'

const VALUE_LENGTH = 2_000

const PHASE_TEXTS: Readonly<Partial<Record<Phase, string>>> = {
  retrying: 'retrying after a delay',
  blocked: 'blocked by earlier jobs with its key',
}

export function foundText({ jobs, isIdTaken, takenUntil }: FoundJobs, now: number): string {
  const isDelivered = jobs.every(({ phase }) => phase !== 'scheduled')
  return [
    ...jobs.map(job => jobText(job, now)),
    isIdTaken &&
      isDelivered &&
      `its id is taken for unique jobs until ${timeText(takenUntil) ?? 'it is finished'}`,
  ]
    .filter(Boolean)
    .join('\n\n')
}

function jobText(
  {
    id,
    name,
    sentAt,
    phase,
    partition,
    offset,
    attempts,
    worker,
    runningSince,
    dueAt,
    diedAt,
    reason,
    record,
    status,
  }: FoundJob,
  now: number,
): string {
  const rows: [string, string | number | null][] = [
    ['id', id],
    ['name', name],
    ['state', status.children?.isWaiting ? 'blocked by its children' : (PHASE_TEXTS[phase] ?? phase)],
    ['waits for', cell(waitText(status), VALUE_LENGTH)],
    ['holds its key', status.holdsKey ? 'until it is retried or removed' : null],
    ['parent', status.parent ? `${status.parent.id} in ${status.parent.queue}` : null],
    ['priority', status.priority || null],
    ['at', offset === null || partition === NO_PARTITION ? null : `${partition}:${offset}`],
    ['sent', timeText(sentAt)],
    ['attempts', attempts],
    ['worker', worker],
    ['running for', runningSince === null ? null : durationText(Math.max(0, now - runningSince))],
    ['due', timeText(dueAt)],
    ['died', timeText(diedAt)],
    ['completed', status.state === 'completed' ? timeText(status.finishedAt) : null],
    ['run id', cell(status.runId, VALUE_LENGTH)],
    ...status.failures
      .slice(0, -1)
      .map(({ at, reason }): [string, string] => ['failure', `${timeText(at)} ${reason}`]),
    ['last failure', reason],
    [
      'postponed',
      status.postponed
        ? `${counted(status.postponed.count, 'time')}: ${cell(status.postponed.reason, VALUE_LENGTH)}`
        : null,
    ],
    ['progress', cell(status.progress, VALUE_LENGTH)],
    ['result', cell(status.result, VALUE_LENGTH)],
    ['result not stored', cell(status.resultError, VALUE_LENGTH)],
    ['log lines', status.logLines || null],
    ['key', cell(record?.key, VALUE_LENGTH)],
    ['value', cell(record?.value, VALUE_LENGTH)],
  ]
  return sheet(rows.filter(([, text]) => text !== null))
}

export function stepsText(steps: readonly JobStep[]): string {
  return table(
    ['STEP', 'OUTCOME', 'AT', 'RESULT'],
    steps.map(step => [
      cell(step.name, ID_LENGTH),
      stepOutcomeText(step),
      timeText(step.at),
      cell(step.result, 200),
    ]),
  )
}

export function flowText(jobs: readonly FlowJob[]): string {
  return table(
    ['FLOW', 'QUEUE', 'NAME', 'STATE', 'LAST FAILURE'],
    flowLinesOf(jobs).map(({ branch, job, hidden }) => [
      `${branch}${cell(job.id, ID_LENGTH)}`,
      cell(job.displayName),
      cell(job.name, 30),
      `${flowStateText(job)}${hidden > 0 ? ` (${hidden} of its children not shown)` : ''}`,
      cell(job.reason, 200),
    ]),
  )
}

/** A column that no job has a value for is left out. */
export function foundJobsText(jobs: readonly FoundJob[]): string {
  const columns = Object.entries(COLUMNS).filter(([, cellOf]) => jobs.some(job => cellOf(job) !== null))
  return table(
    columns.map(([head]) => head),
    jobs.map(job => columns.map(([, cellOf]) => cellOf(job))),
  )
}

const COLUMNS: Readonly<Record<string, (job: FoundJob) => string | number | null>> = {
  // Who may not see an id can name the job by its position.
  ID: ({ id, partition, offset }) =>
    cell(id, ID_LENGTH) ?? (offset === null ? null : `${partition}:${offset}`),
  // Only where another job has its id.
  'RUN ID': ({ status }) => (status.givenId === undefined ? null : cell(status.runId, 2 * ID_LENGTH)),
  NAME: ({ name }) => cell(name, 30),
  STATE: ({ phase }) => phase,
  PRIORITY: ({ status }) => status.priority || null,
  ATTEMPTS: ({ attempts }) => attempts,
  SENT: ({ sentAt }) => timeText(sentAt),
  DUE: ({ dueAt }) => timeText(dueAt),
  'WAITS FOR': ({ status }) => cell(waitText(status)),
  FINISHED: ({ status, diedAt }) => timeText(diedAt ?? status.finishedAt ?? null),
  WORKER: ({ worker }) => worker,
  PROGRESS: ({ status }) => cell(status.progress, 30),
  KEY: ({ record }) => cell(record?.key, 30),
  VALUE: ({ record }) => cell(record?.value),
  RESULT: ({ status }) => cell(status.result),
  'LAST FAILURE': ({ reason }) => cell(reason, 200),
}

export function eventText(event: JobEvent): string {
  const detail = event.name ?? event.progress ?? event.result ?? event.reason ?? timeText(event.dueAt ?? null)
  const words = [timeText(event.at), event.cursor, event.event, event.id, cell(detail, 200)]
  return printable(words.filter(word => word != null).join('  '))
}

/** `lastOutcome` null: it has had no run, or the cluster does not tell. */
export type ShownRepeat = RepeatView & { lastOutcome: Outcomes['jobs'][number]['outcome'] | null }

export function repeatsText(all: readonly ShownRepeat[]): string {
  if (all.length === 0) return 'there are no repeating jobs'
  return table(
    ['NAME', 'WHEN', 'NEXT RUN', 'LAST RUN', 'OUTCOME', 'SKIPPED', 'VALUE'],
    all.map(one => [
      one.name,
      timingText(one),
      one.isPaused ? 'paused' : timeText(one.nextRuns[0] ?? null),
      timeText(one.lastRun?.dueAt ?? null),
      one.lastOutcome,
      one.skipped,
      cell(one.job?.value),
    ]),
  )
}
