// The steps that begin and end the lock of a job. The lock is a field of its status.

import { assert } from '../../../shared/base/assert.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import { type SuspectLimit, suspectLimitAfter } from '../../attempts/suspects.ts'
import { isAttempt, tokenOf } from './attempt.ts'
import type { End, Retry } from './attempt-steps.ts'
import { endAttempt, goBack, goLast, withEnd } from './attempt-steps.ts'
import {
  type Active,
  type Finished,
  isFinished,
  isJobOfBullmq,
  isRunnable,
  type Runnable,
  type Status,
  stateOf,
} from './status.ts'
import { finished, type Moment, type Step, stepTo, withFailure, withNewRun } from './step.ts'

export type Lock = {
  readonly type: 'lock'
  readonly worker: string
  readonly request: string
  /** Names the job among all of its queue. */
  readonly offset: number
  /** The least number for the lock. A job that takes the id of another must not get a number of that. */
  readonly lockMin: number
  readonly ms: number
  readonly windowEnd: number | undefined
}

export function lock(before: Status, given: Lock, { now, sequence, run }: Moment): Step {
  assert(isRunnable(before), 'only a job that waits is locked')
  const { worker, request, offset, lockMin, ms, windowEnd } = given
  const crashes = crashesOf(before)
  const lastToken = Math.max(tokenOf(before.claim), tokenOf(before.ended), before.lostToken ?? 0)
  const claim = {
    partition: -1,
    offset,
    stateEpoch: 0,
    lock: Math.max(lockMin, lastToken + 1),
    deliveryCount: crashes + 1,
    windowEnd,
    ms,
    until: now + ms,
    request,
    turn: before.turn,
  }
  const status: Active = {
    ...before,
    list: 'active',
    turn: sequence,
    run,
    priority: before.skippedPriority ?? before.priority,
    skippedPriority: undefined,
    position: { partition: -1, offset },
    claim,
    lostToken: undefined,
    starts: before.starts + 1,
    startedAt: now,
    dueAt: undefined,
    worker,
  }
  return stepTo(status, [{ event: 'active', id: before.id, from: stateOf(before) }])
}

/** Counts the locks in a row that have expired since an attempt has ended. */
function crashesOf({ claim, ended }: Status): number {
  return claim === undefined || isAttempt(claim, ended) ? 0 : claim.deliveryCount
}

/** For a job that waits or runs. Null: it is no suspect. */
export function suspectLimitOf(
  status: Status,
  { stallsMax }: Pick<ShareRules, 'stallsMax'>,
): SuspectLimit | null {
  const crashes = crashesOf(status) - Number(status.list === 'active')
  return crashes > 0 ? suspectLimitAfter(crashes, { deliveriesMax: stallsMax }) : null
}

export function end(before: Status, given: End, moment: Moment): Step {
  const ending = endAttempt(before, given, moment)
  const next = 'status' in ending ? ending : again(ending, given, moment)
  const ended = given.outcome === 'completed' ? next : unsuccessful(next)
  // A handler that rejects its job has decided about it.
  const step = given.outcome === 'released' ? holdingKey(ended, moment) : ended
  const wantsLetter = step.status.ended?.type === 'reject'
  return isFinished(step.status) ? finishedDirectly(step, wantsLetter, moment) : step
}

function unsuccessful(step: Step): Step {
  return { ...step, status: { ...step.status, ended: { ...step.status.ended!, isUnsuccessful: true } } }
}

function again(retry: Retry, given: End, moment: Moment): Step {
  const { job, dueAt } = retry
  if (retry.isGivenBack)
    return goBack(
      retry,
      withNewRun(withEnd(job, { type: 'giveBack' }, moment.now), undefined, moment),
      given,
      moment,
    )
  const step = goLast(retry, given, moment)
  if (given.wait !== undefined) {
    assert(step.status.list === 'delayed', 'each wait takes a moment')
    return { ...step, status: { ...step.status, wait: { ...given.wait, since: moment.now } } }
  }
  // The later jobs of its key wait for the same hold, and must not pass it when that ends.
  const holds = given.holdsQueue === true || given.holdsKeyMs !== undefined
  return holds && dueAt !== undefined && job.keyHash !== undefined
    ? { ...step, status: { ...step.status, keptTurn: job.claim!.turn } }
    : step
}

/** The job returns to its place, ahead of all that waited behind it. It keeps its claim, since a late worker may end its attempt until another has begun. */
export function expire(before: Status, moment: Moment): Step {
  assert(before.list === 'active', 'only a running job has a lock')
  const { id } = before
  const stalls = before.stalls + 1
  if (before.claim.deliveryCount >= moment.rules.stallsMax) {
    const failed = withFailure({ ...before, stalls }, expiredTooOften(moment), moment.now)
    return finishedDirectly(holdingKey(finished(failed, 'failed', moment), moment), true, moment)
  }
  const status: Runnable = {
    ...before,
    list: before.priority > 0 ? 'prioritized' : 'ready',
    turn: before.claim.turn ?? -moment.sequence,
    position: undefined,
    stalls,
  }
  const events = [
    { event: 'stalled', id },
    { event: 'waiting', id, from: 'active' as const },
  ]
  return stepTo(status, events)
}

export function expiredTooOften({ rules }: Moment): string {
  return `its lock has expired too often: its queue delivers a record ${rules.stallsMax} times at most`
}

/**
 * Lets a job that has died hold its key, or an outage would reorder that for good. The failure of a child is its parent's matter, the next
 * run of a repeating job makes up for the last, and Redis holds nothing.
 */
function holdingKey(step: Step, { rules }: Moment): Step {
  const { status } = step
  if (status.list !== 'failed' || !rules.deadHoldsKey || status.keyHash === undefined) return step
  if (status.parent !== undefined || status.isRun || isJobOfBullmq(status)) return step
  return { ...step, status: { ...status, holdsKey: true } }
}

/** Takes the lock from a job that has finished. One that gets a dead letter has a position of its own, by which that names this death. */
export function finishedDirectly(step: Step, wantsLetter: boolean, { sequence, rules }: Moment): Step {
  const hasLetter = wantsLetter && step.isKept && rules.letterTopic !== null
  const status: Finished = {
    ...(step.status as Finished),
    claim: undefined,
    position: hasLetter ? { partition: -1, offset: sequence } : undefined,
    isLetterDue: hasLetter || undefined,
  }
  return { ...step, status }
}

/** The first step of a job that is made of an event. It keeps the turn that a barrier has given it. */
export function takeIn(before: Status, dueAt: number | undefined, moment: Moment): Step {
  assert(isRunnable(before), 'an event becomes a job once')
  const job = { ...before, ...(dueAt && { availableAt: dueAt }) }
  return stepTo({ ...withNewRun(job, dueAt, moment), turn: before.turn || moment.sequence })
}
