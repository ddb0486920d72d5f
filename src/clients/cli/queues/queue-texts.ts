import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import { PHASES, type Phase } from 'dmq-wire/rest/job-phases'
import type { ReasonCounts, Redriven } from 'dmq-wire/rest/letter-schemas'
import { whyStopped } from 'dmq-wire/rest/queue-counts'
import type { QueueRow, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { durationText } from '../../../shared/base/duration.ts'
import { sheet, table } from '../table.ts'

const CELL_LENGTH = 60
export const ID_LENGTH = 100

export const UNCHANGED = 'nothing was changed; the same command with --yes does it'

export function contentText(content: Content): string | null {
  return content === null || typeof content === 'string' ? content : `base64:${content.base64}`
}

/** Returns the beginning of a content, for a column. */
export function cell(content: Content | undefined, length = CELL_LENGTH): string | null {
  const text = contentText(content ?? null)
  return text === null || text.length <= length ? text : `${text.slice(0, length - 1).toWellFormed()}…`
}

export function age(ms: number): string | null {
  return ms === 0 ? null : `${Math.round(ms / 1_000)} s`
}

export const STATES_MEAN =
  'SCHEDULED jobs wait for their time. AVAILABLE jobs are ready to run. RETRYING jobs are in a retry delay, and BLOCKED ones wait for their key, or for their children. UNREAD events are no jobs yet.'

function shownNameOf({ name, displayName = name }: QueueRow): string {
  return displayName
}

export function queuesText(queues: readonly QueueRow[]): string {
  if (queues.length === 0) return 'there are no queues'
  const hasUnread = queues.some(({ unread = 0 }) => unread > 0)
  return table(
    [
      'QUEUE',
      'STATE',
      ...PHASES.map(phase => phase.toUpperCase()),
      ...(hasUnread ? ['UNREAD'] : []),
      'OLDEST',
    ],
    queues.map(queue => {
      const counts = queue.phases
      return [
        shownNameOf(queue),
        stateOf(queue),
        ...PHASES.map(phase => counts[phase]),
        ...(hasUnread ? [queue.unread ?? null] : []),
        age(queue.oldestAvailableMs),
      ]
    }),
  )
}

function stateOf({ isPaused, isComplete, limitedBy }: QueueRow): string {
  if (isPaused) return 'paused'
  if (!isComplete) return 'partly unknown'
  return limitedBy == null ? 'active' : limitedBy === 'hold' ? 'held' : 'limited'
}

export function queueText(queue: QueueView): string {
  const { schedule, workers, partitions } = queue
  const head = sheet([
    ['queue', shownNameOf(queue)],
    ...(queue.isBullmq ? [['kind', `BullMQ; its name in DMQ is ${queue.name}`] as const] : []),
    ['state', queue.heldUntil ? `held by a handler until ${timeText(queue.heldUntil)}` : stateOf(queue)],
    ['unfinished', queue.lag],
    ...phaseRows(queue),
    ...subscriptionRows(queue),
    ...(schedule?.repeating
      ? [['repeating', `${schedule.repeating}, the next at ${timeText(schedule.nextRunAt ?? null)}`] as const]
      : []),
    ...(schedule?.delayedRecords
      ? [['delayed records', `${schedule.delayedRecords}, which reach it as events`] as const]
      : []),
    ...(schedule?.takenIds ? [['taken ids', schedule.takenIds] as const] : []),
    ...(queue.deleted === 0 ? [] : [['lost', `${counted(queue.deleted, 'event')} deleted unread`] as const]),
    ...settingsOf(queue),
  ])
  const holders = workers.map(({ name, protocol, running }) => [name, protocol, running])
  return [
    head,
    queue.settings?.topic === false ? 'It has no topic.' : eventsText(partitions),
    ...(holders.length === 0 ? [] : [table(['WORKER', 'PROTOCOL', 'RUNNING'], holders)]),
  ].join('\n\n')
}

function eventsText(partitions: QueueView['partitions']): string {
  return table(
    ['PARTITION', 'NEXT', 'END', 'UNREAD', 'OLDEST'],
    partitions.map(one => [
      `${one.topic}-${one.partition}`,
      one.start,
      one.end,
      one.unread!,
      age(one.oldestAvailableMs),
    ]),
  )
}

function subscriptionRows({ unread, subscription, settings }: QueueView): [string, string][] {
  if (unread === undefined) return []
  const replaying = subscription?.replaying ? `, ${subscription.replaying} of them by a replay` : ''
  const parked = subscription?.parked ? `, ${subscription.parked} of them behind the jobs of their keys` : ''
  const stop = subscription && whyStopped(subscription)
  const rows = {
    unread: `${unread}${replaying}${parked}`,
    'reads no more': stop,
    where: settings?.where,
    'key by': settings?.keyBy,
  }
  return Object.entries(rows).filter((row): row is [string, string] => Boolean(row[1]))
}

function phaseRows(queue: QueueView): [string, string][] {
  const { schedule, letterTopic, isBullmq } = queue
  const dying = queue.dying - (queue.lettersOfDying ?? 0)
  const counts = queue.phases
  const held = queue.ofStatuses?.keys?.held ?? 0
  const next = schedule?.nextDueAt == null ? '' : `, the next at ${timeText(schedule.nextDueAt)}`
  const unwritten = dying <= 0 ? '' : `, ${dying} of them not written there yet`
  const remarks: Partial<Record<Phase, string>> = {
    scheduled: schedule === null ? '' : ` in ${schedule.topic}${next}`,
    blocked: held === 0 ? '' : `, ${held} of them by a key that is paused, held or at its rate`,
    // BullMQ's failed jobs have no dead letters.
    dead: letterTopic === null || isBullmq ? '' : ` in ${letterTopic}${unwritten}`,
  }
  return PHASES.map(phase => [phase, `${counts[phase] ?? '?'}${remarks[phase] ?? ''}`])
}

function settingsOf({ settings, isBullmq, usualDead }: QueueView): [string, string | number][] {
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
    ['rate per key', settings.ratePerKey],
    ['max jobs per key', settings.maxJobsPerKey],
    ['fair', settings.fair ? 'by key' : null],
    ['history', `${settings.historyMax} jobs, for ${durationText(settings.historyMs!)}`],
    ['dead jobs kept', settings.deadMax],
    ['dead jobs kept for', settings.deadMs === undefined ? null : durationText(settings.deadMs)],
    [
      'a dead job',
      settings.deadHoldsKey === undefined ? null : `${settings.deadHoldsKey ? 'holds' : 'frees'} its key`,
    ],
    ['usual dead', usualDead ?? null],
    ['limits', settings.areLimitsPinned ? 'pinned: createQueue leaves them alone' : null],
  ]
  const span = (ms: number): string => (ms < 2_000 ? `${ms} ms` : durationText(ms))
  const waits: Record<string, string> = {
    fixed: `fixed, ${span(backoffMs)}`,
    exponential: `exponential, from ${span(backoffMs)} up to ${span(backoffMaxMs)}`,
  }
  const ofAttempts: [string, string | number][] = [
    ['attempts', attempts],
    ['lock', span(lockMs)],
    ['backoff', waits[backoff] ?? backoff],
  ]
  return [
    // BullMQ has these for each job or worker.
    ...(isBullmq ? [] : ofAttempts),
    ['order', order === 'key' ? 'by key' : order],
    ...limits.filter((row): row is [string, string | number] => row[1] != null),
  ]
}

export function reasonsText({ count, reasons }: Omit<ReasonCounts, 'next'>, state = 'dead'): string {
  const head = counted(count, `${state} job`)
  const rows = reasons.map(({ count, lastDiedAt, reason }) => [
    count,
    timeText(lastDiedAt || null),
    cell(reason, 200),
  ])
  return count === 0
    ? head
    : `${head}\n\n${table(['JOBS', state === 'dead' ? 'LAST DIED' : 'LAST FAILED', 'REASON'], rows)}`
}

export function redrivenText(queue: string, redriven: Redriven): string {
  return [`${counted(redriven.reopened, 'job')} redriven`, ...stayingDeadLines(queue, redriven)].join('\n')
}

export function stayingDeadLines(
  queue: string,
  { idTaken = 0, cancelled = 0 }: Pick<Redriven, 'idTaken' | 'cancelled'>,
): string[] {
  const stay = (count: number): string => `${counted(count, 'job')} ${count === 1 ? 'stays' : 'stay'} dead`
  return [
    cancelled > 0 &&
      `${counted(cancelled, 'cancelled job')} left out. To run such a flow after all: ${commandLine('job retry', [queue, 'ID'])}`,
    idTaken > 0 &&
      `${stay(idTaken)}: a job with the same id is unfinished. To run such a job too, redrive again when that is finished`,
  ].filter(line => line !== false)
}
