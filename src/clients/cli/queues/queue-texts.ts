import { counted } from '../../../shared/base/counted.ts'
import { durationText } from '../../../shared/base/duration.ts'
import { shellWord } from '../../../shared/base/shell-word.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import type {
  JobView,
  LetterView,
  QueueRow,
  QueueView,
  ReasonCounts,
  Redriven,
} from '../../../shared/protocol/rest/queue-schemas.ts'
import type { Content } from '../../../shared/protocol/rest/record-schemas.ts'
import { TRACKED_STATES } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { TrackedCounts } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { sheet, table } from '../table.ts'

const CELL_LENGTH = 60
const ID_LENGTH = 100

export const UNCHANGED = 'nothing was changed; the same command with --yes does it'

export function contentText(content: Content): string | null {
  return content === null || typeof content === 'string' ? content : `base64:${content.base64}`
}

/** Returns the beginning of a content, for a column. */
export function cell(content: Content | undefined, length = CELL_LENGTH): string | null {
  const text = contentText(content ?? null)
  return text === null || text.length <= length ? text : `${text.slice(0, length - 1).toWellFormed()}…`
}

function age(ms: number): string | null {
  return ms === 0 ? null : `${Math.round(ms / 1_000)} s`
}

/** In BullMQ, a waiting job is ready to run. */
export const STATES_MEAN =
  'AVAILABLE jobs are ready to run. WAITING jobs are in a retry delay, or behind an earlier job with their key. SCHEDULED jobs are delayed.'

export function queuesText(queues: readonly QueueRow[]): string {
  if (queues.length === 0) return 'there are no queues'
  return table(
    ['QUEUE', 'STATE', 'AVAILABLE', 'RUNNING', 'WAITING', 'SCHEDULED', 'DEAD', 'OLDEST'],
    queues.map(queue => [
      queue.name,
      stateOf(queue),
      queue.available,
      queue.running,
      queue.waiting + queue.blocked,
      queue.schedule?.count ?? null,
      queue.dead === null ? null : queue.dead + queue.dying,
      age(queue.oldestAvailableMs),
    ]),
  )
}

function stateOf({ isPaused, isComplete, limitedBy }: QueueRow): string {
  if (isPaused) return 'paused'
  if (!isComplete) return 'partly unknown'
  return limitedBy == null ? 'active' : limitedBy === 'hold' ? 'held' : 'limited'
}

export function trackedCountsText(counts: TrackedCounts): string {
  return TRACKED_STATES.map(state => `${counts[state]} ${state}`).join(', ')
}

export function queueText(queue: QueueView): string {
  const { schedule, letterTopic, workers, partitions } = queue
  const next = schedule?.nextDueAt == null ? '' : `, the next at ${timeText(schedule.nextDueAt)}`
  const head = sheet([
    ['queue', queue.name],
    ['state', queue.heldUntil ? `held by a handler until ${timeText(queue.heldUntil)}` : stateOf(queue)],
    ['unfinished', queue.lag],
    ['scheduled', schedule && `${schedule.count ?? '?'} in ${schedule.topic}${next}`],
    ...(schedule?.repeating
      ? [['repeating', `${schedule.repeating}, the next at ${timeText(schedule.nextRunAt ?? null)}`] as const]
      : []),
    ...(schedule?.takenIds ? [['taken ids', schedule.takenIds] as const] : []),
    ...(queue.tracked ? [['tracked', trackedCountsText(queue.tracked)] as const] : []),
    ['dead', letterTopic && `${queue.dead ?? '?'} in ${letterTopic}`],
    ...(queue.deleted === 0
      ? []
      : [['lost', `${counted(queue.deleted, 'job')} deleted unfinished`] as const]),
    ...settingsOf(queue),
    ['coordinator', queue.coordinator],
  ])
  const jobs = table(
    ['PARTITION', 'START', 'END', 'AVAILABLE', 'RUNNING', 'WAITING', 'BLOCKED', 'DYING', 'OLDEST'],
    partitions.map(one => [
      `${one.topic}-${one.partition}`,
      one.start,
      one.end,
      one.available,
      one.running,
      one.waiting,
      one.blocked,
      one.dying,
      age(one.oldestAvailableMs),
    ]),
  )
  const holders = workers.map(({ name, protocol, running }) => [name, protocol, running])
  return [
    head,
    jobs,
    ...(holders.length === 0 ? [] : [table(['WORKER', 'PROTOCOL', 'RUNNING'], holders)]),
  ].join('\n\n')
}

function settingsOf({ settings, tracked }: QueueView): [string, string | number][] {
  if (settings === null) return []
  const {
    attempts,
    lockMs,
    backoff,
    backoffMs,
    backoffMaxMs,
    order,
    rate,
    burst,
    maxRunning,
    maxRunningPerKey,
  } = settings
  const limits: [string, string | number | null | undefined][] = [
    ['rate', rate && `${rate}, in bursts of ${burst}`],
    ['max running', maxRunning],
    ['max running per key', order === 'key' ? null : maxRunningPerKey],
    ['tracks', settings.track ? 'all jobs' : null],
    [
      'history',
      settings.track || tracked
        ? `${settings.historyMax} jobs, for ${durationText(settings.historyMs!)}`
        : null,
    ],
    ['limits', settings.areLimitsPinned ? 'pinned: createQueue leaves them alone' : null],
  ]
  const span = (ms: number): string => (ms < 2_000 ? `${ms} ms` : durationText(ms))
  const waits: Record<string, string> = {
    fixed: `fixed, ${span(backoffMs)}`,
    exponential: `exponential, from ${span(backoffMs)} up to ${span(backoffMaxMs)}`,
  }
  return [
    ['attempts', attempts],
    ['lock', span(lockMs)],
    ['backoff', waits[backoff] ?? backoff],
    ['order', order === 'key' ? 'by key' : order],
    ...limits.filter((row): row is [string, string | number] => row[1] != null),
  ]
}

export function jobsText(jobs: readonly JobView[]): string {
  return table(
    ['PARTITION', 'OFFSET', 'STATE', 'ATTEMPTS', 'WORKER', 'UNTIL', 'KEY', 'VALUE', 'LAST FAILURE', 'ID'],
    jobs.map(job => [
      `${job.topic}-${job.partition}`,
      job.offset,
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

export function lettersText(letters: readonly LetterView[]): string {
  return table(
    ['PARTITION', 'OFFSET', 'DIED', 'ATTEMPTS', 'KEY', 'VALUE', 'REASON', 'ID'],
    letters.map(({ id, job, diedAt, deliveryCount, record, reason }) => [
      `${job.topic}-${job.partition}`,
      job.offset,
      timeText(diedAt),
      deliveryCount,
      cell(record.key, 30),
      cell(record.value),
      cell(reason, 200),
      cell(id, ID_LENGTH),
    ]),
  )
}

export function reasonsText({ count, reasons }: Omit<ReasonCounts, 'next'>): string {
  const head = counted(count, 'dead job')
  const rows = reasons.map(({ count, lastDiedAt, reason }) => [
    count,
    timeText(lastDiedAt),
    cell(reason, 200),
  ])
  return count === 0 ? head : `${head}\n\n${table(['JOBS', 'LAST DIED', 'REASON'], rows)}`
}

export function redrivenText(
  queue: string,
  { reopened, appended, deleted, unusable, idTaken = 0 }: Redriven,
): string {
  const stay = (count: number): string => `${counted(count, 'job')} ${count === 1 ? 'stays' : 'stay'} dead`
  return [
    `${counted(reopened + appended, 'job')} redriven${appended === 0 ? '' : `, ${appended} of them as new records`}`,
    deleted > 0 &&
      `${stay(deleted)}: the records are deleted. To send the dead letters as new jobs: dmq queue redrive ${shellWord(queue)} --append`,
    idTaken > 0 &&
      `${stay(idTaken)}: a unique job with the same id is unfinished. To run such a job too, redrive again when that is finished`,
    unusable > 0 &&
      `${stay(unusable)}: the records are deleted, and the dead letters have no copy that the topic takes. To drop them: dmq queue purge ${shellWord(queue)} --dead`,
  ]
    .filter(Boolean)
    .join('\n')
}
