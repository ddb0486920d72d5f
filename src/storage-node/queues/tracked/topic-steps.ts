// The steps of a tracked job whose attempts go through the topic of its queue. They get fixes, and no features.

import { assert } from '../../../shared/base/assert.ts'
import { REASON_LENGTH_MAX } from '../share-partition.ts'
import type { Claim } from './attempt.ts'
import { isAt, isAttempt, tokenOf } from './attempt.ts'
import type { End, Retry } from './attempt-steps.ts'
import { endAttempt, goBack, goLast, withEnd } from './attempt-steps.ts'
import { expiredTooOften } from './direct-steps.ts'
import type { Finding } from './finding.ts'
import type { Active, Status } from './status.ts'
import { isInQueue, stateOf } from './status.ts'
import type { FollowUp, Moment, Step } from './step.ts'
import { finished, inQueue, runAnew, stepTo, withFailure, withNewRun } from './step.ts'

export type Begin = { readonly type: 'begin'; readonly claim: Claim; readonly worker: string }

export function begin(before: Status, { claim: locked, worker }: Begin, { now, sequence }: Moment): Step {
  assert(before.list !== 'completed', 'a completed job never begins again')
  const { id } = before
  // The record of a failed job comes only by a redrive, which gives it all its attempts.
  const isRedriven = before.list === 'failed'
  const stalls = isRedriven ? locked.deliveryCount - 1 : stallsBefore(before, locked)
  const lastToken = Math.max(tokenOf(before.claim), tokenOf(before.ended), before.lostToken ?? 0)
  const status: Active = {
    ...before,
    list: 'active',
    turn: sequence,
    isNew: undefined,
    priority: before.skippedPriority ?? before.priority,
    skippedPriority: undefined,
    position: { partition: locked.partition, offset: locked.offset },
    claim: { ...locked, ...(locked.lock <= lastToken && { token: lastToken + 1 }), turn: placeOf(before) },
    lostToken: undefined,
    attempts: isRedriven ? 0 : before.attempts,
    starts: before.starts + 1,
    stalls: before.stalls + stalls,
    startedAt: now,
    finishedAt: undefined,
    result: undefined,
    resultError: undefined,
    isLetterDue: undefined,
    holdsKey: undefined,
    dueAt: undefined,
    worker,
  }
  const wasActive = before.list === 'active'
  const event = { event: 'active', id, from: wasActive ? 'waiting' : stateOf(before) }
  return { ...stepTo(status), events: wasActive && stalls > 0 ? [{ event: 'stalled', id }, event] : [event] }
}

/** A job whose lock has expired is still active by its status. */
function placeOf({ list, claim, turn }: Status): number | undefined {
  return list === 'active' ? claim.turn : list === 'failed' ? undefined : turn
}

/** Counts the deliveries since the last known one whose locks have expired. One that was given back is not counted by the queue. */
function stallsBefore({ claim: last, ended }: Status, claim: Claim): number {
  if (last === undefined || !isAt(claim, last)) return claim.deliveryCount - 1
  const wasReleased = ended?.type === 'release' && isAttempt(last, ended)
  return Math.max(0, claim.deliveryCount - last.deliveryCount - (wasReleased ? 1 : 0))
}

/** Adds to the end of an attempt what its record has to hear. */
export function endOnTopic(before: Status, given: End, moment: Moment): Step {
  const ending = endAttempt(before, given, moment)
  const step = 'status' in ending ? ending : again(ending, given, moment)
  return { ...step, followUps: [followUpOf(step.status)] }
}

function again(retry: Retry, given: End, moment: Moment): Step {
  const { job, dueAt } = retry
  const { outcome, isOvertaken } = given
  const { now, rules } = moment
  // Where keys matter, the job's record is what keeps it ahead of the later jobs of its key.
  if (rules.runningPerKey === 0 && !retry.isGivenBack) return goLast(retry, given, moment)
  const type = outcome === 'postponed' ? 'giveBack' : 'release'
  // Its old record would pass a more urgent job.
  if (rules.runningPerKey === 0 && isOvertaken)
    return goBack(retry, withNewRun(withEnd(job, { type: 'accept' }, now), undefined, moment), given, moment)
  const ended = withEnd(job, { type, delayMs: (dueAt ?? now) - now }, now)
  return goBack(retry, { ...inQueue(ended, job.position!), dueAt }, given, moment)
}

/** Returns what the queue has to hear of the last attempt that has ended. */
export function followUpOf({ list, ended, failures }: Status): FollowUp {
  assert(ended !== undefined, 'an attempt has ended')
  const { partition, offset, stateEpoch, lock, type, delayMs = 0 } = ended
  if (type === 'accept') {
    if (list === 'completed') return { partition, offset, stateEpoch, lock, type }
    const hasFailed = failures?.at(-1)?.at === ended.at
    const countsAs = list === 'failed' ? 'last' : hasFailed ? 'failure' : 'none'
    return { partition, offset, stateEpoch, lock, type, countsAs }
  }
  const reason = type === 'giveBack' ? '' : (failures?.at(-1)?.reason.slice(0, REASON_LENGTH_MAX) ?? '')
  return { partition, offset, stateEpoch, lock, type, delayMs, reason }
}

export function reconciled(status: Status, finding: Finding, moment: Moment): Step {
  assert(isInQueue(status), 'only a job in the queue can disagree with it')
  const { id } = status
  switch (finding) {
    case 'accepted':
      return finished({ ...status, attempts: status.attempts + 1 }, 'completed', moment)
    case 'gone': {
      // It keeps its place among those with its priority.
      const step = runAnew(status, undefined, moment)
      return { ...step, status: { ...step.status, turn: status.turn } }
    }
    case 'dead': {
      const reason =
        status.claim === undefined
          ? 'a share consumer has rejected it, or has used up its attempts'
          : expiredTooOften(moment)
      return finished(withFailure(status, reason, moment.now), 'failed', moment)
    }
    case 'waiting':
      assert(status.list === 'active', 'only a running job can lose its worker')
      return stepTo(inQueue(status, status.position), [
        { event: 'stalled', id },
        { event: 'waiting', id, from: 'active' },
      ])
  }
}
