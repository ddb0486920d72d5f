// One step in the life of a job, and the parts of which `life.ts` builds them.

import { FAILURE_LIMITS } from 'dmq-wire/base/failure-limits'
import { assert } from '../../../shared/base/assert.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import { tokenOf } from './attempt.ts'
import {
  type Delayed,
  type Finished,
  isFinished,
  isRunnable,
  type Keep,
  type Runnable,
  type State,
  type Status,
  stateOf,
} from './status.ts'

export type LifeEvent = {
  readonly event: string
  readonly id: string
  readonly from?: State
  readonly dueAt?: number
  readonly result?: string
  readonly resultError?: string
  readonly reason?: string
  readonly attempts?: number
  readonly attemptsMax?: number
}

/** All that a step may know beside its job. `sequence` and `run` are fresh values: no job has this sequence number or run yet. */
export type Moment = {
  readonly now: number
  readonly sequence: number
  readonly run: string
  readonly rules: Pick<
    ShareRules,
    'deliveriesMax' | 'stallsMax' | 'backoff' | 'letterTopic' | 'isOrdered' | 'deadHoldsKey'
  >
}

export type Step = {
  readonly status: Status
  /** False: the job is deleted with all its records. */
  readonly isKept: boolean
  readonly events: readonly LifeEvent[]
  /** The job has finished, and asks that only so many of those with its state stay. */
  readonly keep?: Keep | undefined
}

const NONE = [] as const

export function stepTo(status: Status, events: readonly LifeEvent[] = NONE): Step {
  return { status, isKept: true, events, keep: undefined }
}

/** Returns the job as it waits again. */
export function withNewRun(
  status: Status,
  dueAt: number | undefined,
  { run, sequence }: Pick<Moment, 'run' | 'sequence'>,
): Delayed | Runnable {
  const token = tokenOf(status.claim)
  const next = {
    ...status,
    list: dueAt !== undefined ? 'delayed' : status.priority > 0 ? 'prioritized' : 'ready',
    dueAt,
    turn: sequence,
    run,
    keptTurn: undefined,
    lostToken: token > tokenOf(status.ended) ? token : status.lostToken,
    position: undefined,
    claim: undefined,
    finishedAt: undefined,
    result: undefined,
    resultError: undefined,
    isLetterDue: undefined,
    holdsKey: undefined,
    wait: undefined,
  }
  return next as Delayed | Runnable
}

export function requeue(status: Status, dueAt: number | undefined, moment: Moment): Step {
  const { id } = status
  const event =
    dueAt === undefined ? { event: 'waiting', id, from: stateOf(status) } : { event: 'delayed', id, dueAt }
  const isFirstRun = status.run === '' && dueAt === undefined
  const job = isFirstRun ? status : { ...status, availableAt: dueAt ?? moment.now }
  const step = stepTo(withNewRun(job, dueAt, moment), [event])
  // The later jobs of its key have waited for this attempt.
  const isRetry = status.starts > 0 && !isFinished(status)
  if (isRetry && moment.rules.isOrdered) return first(step)
  const turn = dueAt === undefined ? status.keptTurn : undefined
  return turn === undefined ? step : { ...step, status: { ...step.status, turn } }
}

/** Puts a job that is due ahead of those with its priority: a negative number makes it the first of its list. */
export function first(step: Step): Step {
  const { status } = step
  return isRunnable(status) ? { ...step, status: { ...status, turn: -Math.abs(status.turn) } } : step
}

export function withFailure<Job extends Status>(status: Job, reason: string, now: number): Job {
  const failure = {
    at: now,
    worker: status.worker ?? null,
    reason: reason.slice(0, FAILURE_LIMITS.reasonLength).toWellFormed(),
  }
  return { ...status, failures: [...(status.failures ?? []).slice(1 - FAILURE_LIMITS.failures), failure] }
}

/** `keep` left out: as the job was sent. */
type Outcome = {
  readonly result?: string | undefined
  readonly resultError?: string | undefined
  readonly reason?: string | undefined
  readonly keep?: Keep | undefined
}

export function finished(
  status: Status,
  list: Finished['list'],
  { now, sequence }: Moment,
  { result, resultError, reason, keep }: Outcome = {},
): Step {
  assert(!isFinished(status), 'a finished job is not finished again')
  const { id, attempts, attemptsMax, children } = status
  const kept = keep ?? (list === 'completed' ? status.keepCompleted : status.keepFailed)
  const details =
    list === 'completed'
      ? result !== undefined
        ? { result }
        : resultError !== undefined && { resultError }
      : {
          attempts,
          ...(attemptsMax !== undefined && { attemptsMax }),
          reason:
            reason?.slice(0, FAILURE_LIMITS.eventReasonLength).toWellFormed() ??
            status.failures?.at(-1)?.reason ??
            '',
        }
  const done: Finished = {
    ...status,
    list,
    turn: sequence,
    finishedAt: now,
    dueAt: undefined,
    wait: undefined,
    result,
    resultError,
  }
  return {
    status:
      children?.failure === undefined ? done : { ...done, children: { ...children, failure: undefined } },
    isKept: kept?.count !== 0,
    events: [{ event: list, id, from: stateOf(status), ...details }],
    keep: kept,
  }
}
