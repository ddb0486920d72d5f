// What the end of an attempt does to its job.

import { REASON_LENGTH_MAX } from 'dmq-wire/base/failure-limits'
import { assert } from '../../../shared/base/assert.ts'
import { backoffMs } from '../../attempts/backoff.ts'
import type { EndedAttempt, Verdict } from './attempt.ts'
import { isOfBullmq } from './family.ts'
import { blocked, failureOf } from './parent-steps.ts'
import { type Finished, isFinished, type Keep, type Status, type Wait } from './status.ts'
import { finished, first, type Moment, requeue, type Step, stepTo, withFailure } from './step.ts'

export type End = {
  readonly type: 'end'
  /** `released`: it has failed, and is retried if it has attempts left. `retried`: in any case. `postponed`: that uses no attempt, nor does `waiting`, for its children. */
  readonly outcome: 'completed' | 'failed' | 'released' | 'retried' | 'postponed' | 'waiting'
  readonly result?: string
  /** Why the job completes without the result that its handler has returned. */
  readonly resultError?: string
  readonly reason?: string
  readonly delayMs?: number
  readonly deliverAt?: number
  readonly keep?: Keep
  readonly hasNoLetter?: boolean
  readonly holdsKeyMs?: number
  readonly holdsQueue?: boolean | undefined
  readonly lifo?: boolean
  /** True: a job that is given back goes ahead of all others, and not to the place that it had. */
  readonly goesFirst?: boolean
  /** True: it comes with a receipt. BullMQ completes no job that way, so its rules for parents do not hold. */
  readonly hasReceipt?: boolean
  /** With `postponed`: the job is suspended for `delayMs` at most. */
  readonly wait?: Omit<Wait, 'since'>
  /** True if no handler has seen the job. */
  readonly wasUnseen?: boolean
}

type Running = Exclude<Status, Finished>

/** A job that runs again after its attempt. `isGivenBack`: at once, and the attempt does not count. */
export type Retry = {
  readonly job: Running
  readonly dueAt: number | undefined
  readonly isGivenBack: boolean
}

/** True if a worker only hands its job back. With a reason or a time, its handler has put the job off. */
export function isGivingBack({ outcome, reason, delayMs, deliverAt }: Omit<End, 'type'>): boolean {
  return outcome === 'postponed' && (reason ?? delayMs ?? deliverAt) === undefined
}

/** False: this word on an attempt that has ended is another than the first, and its worker must hear that it does not count. */
export function mayRepeat(
  { type, isUnsuccessful }: EndedAttempt,
  { outcome }: Pick<End, 'outcome'>,
): boolean {
  // Its leader gives a lock back when its worker leaves.
  return type === 'giveBack' ? outcome === 'postponed' : !(isUnsuccessful && outcome === 'completed')
}

/** For a job that runs again, the caller makes the step. */
export function endAttempt(before: Status, asked: End, moment: Moment): Step | Retry {
  assert(!isFinished(before) && before.claim !== undefined, 'only an attempt that has begun can end')
  const { now, rules } = moment
  const given = judged(before, asked)
  const { outcome, reason } = given
  const attempts = before.attempts + (outcome === 'postponed' || outcome === 'waiting' ? 0 : 1)
  if (outcome === 'completed')
    return finished(withEnd(before, ACCEPT, now, attempts), 'completed', moment, given)

  const isLast =
    outcome === 'failed' ||
    (outcome === 'released' && attempts >= (before.attemptsMax ?? rules.deliveriesMax))
  const isFailure = isLast || outcome === 'released' || (outcome === 'retried' && reason !== undefined)
  const job = isFailure
    ? withFailure(before, reason ?? 'its worker has given no reason', now)
    : outcome === 'postponed' && reason
      ? postponed(before, reason, now)
      : before
  if (isLast) {
    const hasLetter = given.hasNoLetter !== true && (given.keep ?? before.keepFailed)?.count !== 0
    return finished(
      withEnd(job, hasLetter ? { type: 'reject' } : ACCEPT, now, attempts),
      'failed',
      moment,
      given,
    )
  }
  if (outcome === 'waiting') {
    assert(before.children !== undefined, 'only a job with a family waits for it')
    const children = { ...before.children, waits: before.children.waits + 1 }
    const next = { ...withEnd(job, ACCEPT, now), children }
    return children.open > 0 ? blocked(next, children, moment) : first(requeue(next, undefined, moment))
  }

  const usualMs =
    outcome === 'released' ? backoffMs(before.backoff ?? rules.backoff, attempts, before.turn) : 0
  const at = given.deliverAt ?? now + (given.delayMs ?? usualMs)
  return {
    job: { ...job, attempts },
    dueAt: at > now ? at : undefined,
    isGivenBack: outcome === 'postponed' && at <= now,
  }
}

const ACCEPT: Verdict = { type: 'accept' }

/** Notes the end of the job's attempt, so that a repeat of that end gets the same verdict. */
export function withEnd(
  job: Running,
  { type, delayMs }: Verdict,
  at: number,
  attempts = job.attempts,
): Running {
  const { partition, offset, stateEpoch, lock, deliveryCount, token } = job.claim!
  return {
    ...job,
    attempts,
    ended: { partition, offset, stateEpoch, lock, deliveryCount, token, type, delayMs, at },
  }
}

/** The job waits behind all others, or jobs that poll would starve the rest. */
export function goLast({ job, dueAt }: Retry, { lifo }: Pick<End, 'lifo'>, moment: Moment): Step {
  const step = requeue(withEnd(job, ACCEPT, moment.now), dueAt, moment)
  return lifo ? first(step) : step
}

/** The job, as `next` has it, returns to the place that it had. If each went first, jobs that are given back together would be reversed. */
export function goBack(
  { job }: Retry,
  next: Status,
  { outcome, wasUnseen, goesFirst }: End,
  { sequence }: Moment,
): Step {
  const starts = next.starts - Number(wasUnseen === true && outcome === 'postponed')
  // A negative number makes it the first of its list.
  const status = { ...next, starts, turn: (goesFirst ? undefined : job.claim!.turn) ?? -sequence }
  return stepTo(status, [{ event: 'waiting', id: job.id, from: 'active' }])
}

/** A child may have failed its parent while that ran. In BullMQ only a worker fails it. */
function judged({ children }: Status, given: End): End {
  if (children?.failure === undefined || given.outcome === 'failed') return given
  if (isOfBullmq(children) && !(given.hasReceipt && given.outcome === 'completed')) return given
  return { type: 'end', outcome: 'failed', reason: failureOf(children.failure) }
}

function postponed<Job extends Status>(status: Job, text: string, at: number): Job {
  const reason = text.slice(0, REASON_LENGTH_MAX).toWellFormed()
  return { ...status, postponed: { count: (status.postponed?.count ?? 0) + 1, at, reason } }
}
