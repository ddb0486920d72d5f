// It stands apart from the schemas, so that a worker loads no schema library.

import { commandLine } from '../base/command-line.ts'
import { FAILURE_LIMITS } from '../base/failure-limits.ts'
import { QUEUE_SETTINGS } from '../base/queue-settings.ts'

export const STATUS_STATES = ['delayed', 'prioritized', 'waiting', 'active', 'completed', 'failed'] as const
export type TrackedState = (typeof STATUS_STATES)[number]

/** Release 0.6 does not know this state. So a status shows it as `delayed`, with a flag. */
export const WAITING_CHILDREN = 'waiting-children'
export const ALL_STATES = [...STATUS_STATES, WAITING_CHILDREN] as const
export type AnyState = (typeof ALL_STATES)[number]

export function anyStateOf(status: {
  readonly state: TrackedState
  readonly children?: { readonly isWaiting: boolean } | undefined
}): AnyState {
  return status.children?.isWaiting ? WAITING_CHILDREN : status.state
}

/** Lengths are in characters. */
export const STATUS_LIMITS = {
  changes: 1_000,
  page: 1_000,
  idLength: 500,
  /** It may be the job's id, with a time and the name of a queue. */
  runIdLength: 1_000,
  priority: 2_097_152,
  attempts: 1_000_000,
  /** The most that `jobBytesMax` of a queue may be. */
  jobBytes: QUEUE_SETTINGS.jobBytesMax.range[1],
  /** No queue takes a longer one. That leaves space for its JSON in a request. */
  resultLength: 9 * 1024 * 1024,
  /** Below `metadata.version` 20 a result lies in its status, and in its event too. */
  inlineResultLength: 128 * 1024,
  progressLength: 16 * 1024,
  fieldsLength: 64 * 1024,
  notesAtOnce: 100,
  noteLength: 128 * 1024,
  ...FAILURE_LIMITS,
  logLines: 1_000,
  logLength: 256 * 1024,
  /** Minutes, which is over two months. */
  dataPoints: 100_000,
} as const

/** Of a request with one result or job of the largest size, in which each character may be escaped. */
export const CHANGES_BYTES_MAX = 20 * 1024 * 1024

/** The record of a job has its run in this header, and its name in the other. */
export const RUN_HEADER = 'dmq-tracked'
/** Ends that header in the dead letter of a queue. */
export const DEAD_MARK = ' dead'
export const NAME_HEADER = 'dmq-job-name'
/** The dead letter of a parent or a child has it. Without its status such a job cannot run again: it would lack its flow. */
export const FLOW_HEADER = 'dmq-flow'

/** The field of the job that a job scheduler of BullMQ waits for. Without that job it would never run again, so nothing cleans it away. */
export const NEXT_RUN = 'isNextRun'

/** The notes of a rate limit with fixed windows. `full` expires with the window in which as many jobs have begun as may. */
export const WINDOW_NOTES = { rule: 'window rule', count: 'window count', full: 'window full' } as const

/** Returns why a result cannot be stored; null: it can. `bytesMax` undefined: the cluster is below `metadata.version` 20. */
export function resultFault(queue: string, result: string, bytesMax: number | undefined): string | null {
  const { inlineResultLength } = STATUS_LIMITS
  if (bytesMax === undefined)
    return result.length <= inlineResultLength
      ? null
      : `the result has ${result.length} characters, and the limit is ${inlineResultLength} below metadata.version 20. Run: dmq features upgrade`
  // No character takes more than three bytes.
  const bytes = 3 * result.length <= bytesMax ? 0 : new TextEncoder().encode(result).length
  return bytes <= bytesMax ? null : tooLargeFor(queue, 'the result', bytes, bytesMax)
}

/** In a run header: the attempts that the job had made with its earlier records. */
export const ATTEMPTS_MARK = ' attempts='

export function parseEarlierAttempts(runHeader: string): number {
  return Number.parseInt(runHeader.split(ATTEMPTS_MARK)[1] ?? '', 10) || 0
}

export function tooLargeFor(queue: string, what: string, bytes: number, bytesMax: number): string {
  const advice =
    bytes <= STATUS_LIMITS.jobBytes
      ? `Raise its jobBytesMax (max.message.bytes of its topics) with: ${commandLine('queue create', [queue], { '--job-size': `${Math.ceil(bytes / 2 ** 20)}MiB` })}`
      : `jobBytesMax can be ${STATUS_LIMITS.jobBytes} at most: store large data elsewhere, and pass its address`
  return `${what} has ${bytes} bytes, and the queue ${queue} takes ${bytesMax}. ${advice}`
}

/** The job gets no other attempt, which would do the work again and return the same. */
export function unstoredResultReason(why: string): string {
  return `the handler has returned, but its result cannot be stored: ${why}`
}

export const KEY_STOPS = ['paused', 'hold', 'rate', 'running', 'backoff', 'wait', 'dead'] as const
