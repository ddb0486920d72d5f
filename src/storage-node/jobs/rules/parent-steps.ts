// The steps of a job that has children.

import { assert } from '../../../shared/base/assert.ts'
import { childCount, type Family, familyAfter, isOfBullmq, type Link, type Report } from './family.ts'
import { finishedDirectly } from './lock-steps.ts'
import { type Blocked, CANCELLED, isCancelled, isFinished, type Status, stateOf } from './status.ts'
import { finished, first, type Moment, requeue, type Step, stepTo, withFailure, withNewRun } from './step.ts'

/** `after` null: the link is dropped. */
export type LinkChange = { readonly type: 'linkChange'; readonly before: Link; readonly after: Link | null }

export function blocked(status: Status, children: Family, moment: Moment): Step {
  const next: Blocked = {
    ...withNewRun(status, undefined, moment),
    list: 'blocked',
    children,
    availableAt: moment.now,
    dueAt: undefined,
    claim: undefined,
    wait: undefined,
  }
  const from = status.run === '' ? {} : { from: stateOf(status) }
  return stepTo(next, [{ event: 'waiting-children', id: status.id, ...from }])
}

/** True if it waits for its children, and would wait for the time with which it was sent if it had none. */
export function isDelayedParent({ list, starts, children }: Status, now: number): boolean {
  const { delayMs = 0, deliverAt = now + delayMs } = children ?? {}
  return list === 'blocked' && starts === 0 && deliverAt > now
}

/**
 * It goes ahead of the jobs that wait, or each new flow would come before those that are nearly done. But the last to go first is the
 * first to run. So under order by key it joins the jobs of its key, and parents begin in the order of their release.
 */
export function released(status: Status, moment: Moment): Step {
  const { delayMs = 0, deliverAt = moment.now + delayMs, ...children } = status.children!
  const dueAt = deliverAt > moment.now ? deliverAt : undefined
  const step = requeue({ ...status, children }, dueAt, moment)
  if (moment.rules.isOrdered && status.keyHash !== undefined)
    return { ...step, status: { ...step.status, turn: moment.sequence } }
  return status.priority > 0 && isOfBullmq(children) ? step : first(step)
}

export function afterLinkChange(status: Status, { before, after }: LinkChange, moment: Moment): Step {
  assert(status.children?.number === before.family, 'a link changes only its own parent')
  const children = familyAfter(status.children, before, after)
  const job = { ...status, children }
  if (isFinished(job)) return stepTo({ ...job, children: { ...children, failure: undefined } })
  // An attempt that runs is judged at its end.
  if (job.list === 'active') return stepTo(job)
  const hasJustFailed = after?.reason !== undefined && before.reason === undefined
  if (hasJustFailed && after.state === 'failed') {
    if (!isOfBullmq(children)) return aborted(job, failureOf(after), true, moment)
    if (job.list !== 'blocked' && job.list !== 'delayed') return stepTo(job)
    return released({ ...job, children: { ...children, delayMs: undefined, deliverAt: undefined } }, moment)
  }
  const isRun = hasJustFailed && after.ifFailed === 'runParent'
  return job.list === 'blocked' && (isRun || hasNoneOpen(children)) ? released(job, moment) : stepTo(job)
}

/** BullMQ fails a job that completes with an open child. So a redrive leaves the link of a parent that has gone on without that child. */
export function staysIgnored({ list, children }: Status, { state }: Link, { isRedriven }: Report): boolean {
  return isRedriven === true && state === 'ignored' && isOfBullmq(children!) && list !== 'blocked'
}

function hasNoneOpen({ open, isRetrying }: Family): boolean {
  return open === 0 && isRetrying === undefined
}

export function failureOf({ queue, id, reason }: Pick<Link, 'queue' | 'id' | 'reason'>): string {
  return `its child ${JSON.stringify(id)} in the queue ${queue} has failed${reason ? `: ${reason}` : ''}`
}

/** True if a retry of the job has to wait for children. */
export function hasChildrenToRetry({ children }: Status): boolean {
  return children !== undefined && children.open + children.ignored + children.failed > 0
}

/** It waits until its failed links are open again, and then for their children. */
export function retriedWithChildren(status: Status, moment: Moment): Step {
  const children = { ...status.children!, isRetrying: true as const, failure: undefined }
  return status.list === 'blocked' ? stepTo({ ...status, children }) : blocked(status, children, moment)
}

export function afterReopening(status: Status, moment: Moment): Step {
  const children = { ...status.children!, isRetrying: undefined }
  const job = { ...status, children }
  return job.list === 'blocked' && hasNoneOpen(children) ? released(job, moment) : stepTo(job)
}

/** Fails a job without the word of a worker. One that runs it loses its lock. */
export function aborted(status: Status, reason: string, wantsLetter: boolean, moment: Moment): Step {
  const failed = withFailure(
    { ...status, worker: status.claim ? status.worker : undefined },
    reason,
    moment.now,
  )
  return finishedDirectly(finished(failed, 'failed', moment), wantsLetter, moment)
}

/** A job that is dead already loses its dead letter, or a redrive would run it. */
export function cancelled(status: Status, moment: Moment): Step {
  assert(status.list !== 'completed', 'a completed job is not cancelled')
  const children = status.children && { ...status.children, keepsLinks: true as const }
  const job = { ...status, children, worker: undefined }
  if (!isFinished(job)) return aborted(job, CANCELLED, false, moment)
  return stepTo({
    ...withFailure(job, CANCELLED, moment.now),
    position: undefined,
    isLetterDue: undefined,
    holdsKey: undefined,
  })
}

/** True if release 0.7 has cancelled this parent of BullMQ, and dropped links. A retry would run it without those children. */
export function hasLostChildren(status: Status): boolean {
  const { children } = status
  if (children === undefined || !isOfBullmq(children) || children.keepsLinks) return false
  return isCancelled(status) && childCount(children) < children.next
}

/** True if a child has failed the job, so that its handler must not begin. A worker of BullMQ gets such a job, and fails it itself. */
export function isFailedByChild({ children }: Status, isWorkerOfBullmq: boolean): boolean {
  return children?.failure !== undefined && !(isWorkerOfBullmq && isOfBullmq(children))
}
