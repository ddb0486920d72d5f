// The life of a job, as a pure function. Whoever stores statuses changes their states only through {@link advance}.

import { assert } from '../../../shared/base/assert.ts'
import type { End } from './attempt-steps.ts'
import { end, expire, finishedDirectly, type Lock, lock, takeIn } from './lock-steps.ts'
import {
  aborted,
  afterLinkChange,
  afterReopening,
  blocked,
  cancelled,
  failureOf,
  hasChildrenToRetry,
  type LinkChange,
  retriedWithChildren,
} from './parent-steps.ts'
import { isCancelled, isFinished, isRunnable, type Status, stateOf } from './status.ts'
import { finished, first, type Moment, requeue, type Step, stepTo, withFailure } from './step.ts'

/** A successor that is due stays among the delayed jobs. The end of its predecessor frees it, so this can be any long time. */
const SUCCESSOR_MS = 86_400_000

/** `leavesChildren`: a parent runs again without its failed descendants. */
type Move = {
  readonly type: 'move'
  readonly dueAt: number | undefined
  readonly lifo?: boolean | undefined
  readonly leavesChildren?: boolean | undefined
  /** True: its steps are deleted, so a wait that it is in has no outcome. */
  readonly resetsSteps?: boolean | undefined
}

/**
 * What the deletion of a job means to a parent of BullMQ. `lost`: the child has failed. The others are for BullMQ's own calls. `removed`: the
 * parent goes on without the child. `cleaned`: a parent in the same queue goes too, if it has waited only for this child.
 */
export type Deletion = 'lost' | 'removed' | 'cleaned'

/** `dueAt` undefined: now. */
export type Command =
  | { readonly type: 'add'; readonly dueAt: number | undefined; readonly lifo?: boolean | undefined }
  /** It is a successor, and has got its id. */
  | { readonly type: 'succeed' }
  /** Its delay is over. */
  | { readonly type: 'promote' }
  /** It gets the signal that it waits for. */
  | { readonly type: 'signal'; readonly value: string }
  | Lock
  /** Its lock has ended. */
  | { readonly type: 'expire' }
  /** It is made of an event. `dueAt`: the end of a backoff that an older release has begun. */
  | { readonly type: 'takeIn'; readonly dueAt?: number | undefined }
  | End
  /** It cannot run at all. */
  | { readonly type: 'fail'; readonly reason: string; readonly wantsLetter?: boolean }
  /** A user retries it, or gives it another time or priority. */
  | Move
  | LinkChange
  /** All failed links of a parent that is retried are open again. */
  | { readonly type: 'reopened' }
  /** Its flow is cancelled. */
  | { readonly type: 'cancel' }
  /** A child has failed it, and it was about to begin. */
  | { readonly type: 'abort' }
  | { readonly type: 'remove'; readonly isSilent: boolean; readonly as: Deletion }

/** Returns what follows from a command. The caller has checked that the job's state allows it. */
export function advance(status: Status, command: Command, moment: Moment): Step {
  const step = stepFor(status, command, moment)
  assert(
    step.status.list !== 'completed' ||
      status.list === 'completed' ||
      (command.type === 'end' && command.outcome === 'completed'),
    'only the word of a worker completes a job',
  )
  return step
}

function stepFor(status: Status, command: Command, moment: Moment): Step {
  const { id } = status
  switch (command.type) {
    case 'add': {
      assert(isRunnable(status) && status.run === '', 'a job is added once')
      if (status.children !== undefined) return blocked(status, status.children, moment)
      if (command.dueAt !== undefined)
        return requeue({ ...status, firstDueAt: command.dueAt }, command.dueAt, moment)
      const step = requeue(status, undefined, moment)
      return { ...(command.lifo ? first(step) : step), events: [{ event: 'waiting', id }] }
    }
    case 'promote':
      assert(status.list === 'delayed' && status.dueAt <= moment.now, 'only a job that is due is promoted')
      if (status.isSuccessor) return stepTo({ ...status, dueAt: moment.now + SUCCESSOR_MS })
      return requeue(status, undefined, moment)
    case 'succeed': {
      assert(status.list === 'delayed' && status.isSuccessor === true, 'only a successor succeeds')
      const job = { ...status, isSuccessor: undefined, dueAt: status.firstDueAt! }
      return job.dueAt > moment.now ? stepTo(job) : requeue(job, undefined, moment)
    }
    case 'signal':
      assert(status.wait?.signal !== undefined, 'only a job that waits for a signal gets one')
      return requeue(status, undefined, moment)
    case 'lock':
      return lock(status, command, moment)
    case 'expire':
      return expire(status, moment)
    case 'takeIn':
      return takeIn(status, command.dueAt, moment)
    case 'end':
      return end(status, command, moment)
    case 'fail': {
      assert(isRunnable(status), 'a job that runs fails only by its attempt')
      const step = finished(withFailure(status, command.reason, moment.now), 'failed', moment)
      return command.wantsLetter ? finishedDirectly(step, true, moment) : step
    }
    case 'move':
      return moved(status, command, moment)
    case 'linkChange':
      return afterLinkChange(status, command, moment)
    case 'reopened':
      return afterReopening(status, moment)
    case 'cancel':
      return cancelled(status, moment)
    case 'abort':
      return aborted(status, failureOf(status.children!.failure!), true, moment)
    case 'remove': {
      const events = command.isSilent ? [] : [{ event: 'removed', id, from: stateOf(status) }]
      return { ...stepTo(status), events, isKept: false }
    }
  }
}

function moved(status: Status, { dueAt, lifo, leavesChildren, resetsSteps }: Move, moment: Moment): Step {
  assert(status.list !== 'active', 'a running job is not moved')
  if (status.wait !== undefined && dueAt !== undefined && !resetsSteps) return stepTo({ ...status, dueAt })
  const isFirstTime = status.list === 'delayed' && status.worker === undefined
  const firstDueAt = isFirstTime ? (dueAt ?? moment.now) : status.firstDueAt
  if (status.list === 'delayed' && status.isSuccessor)
    return stepTo({ ...status, firstDueAt, dueAt: firstDueAt! })
  const startedAt = isFinished(status) ? undefined : status.startedAt
  const job = { ...status, firstDueAt, startedAt }
  const takesChildren = !leavesChildren || isCancelled(status)
  if (status.list === 'blocked' || (isFinished(status) && takesChildren && hasChildrenToRetry(status)))
    return retriedWithChildren(job, moment)
  const step = requeue(job, dueAt, moment)
  return lifo || status.holdsKey ? first(step) : step
}

type WaitOutcome = {
  readonly name: string
  readonly kind: 'sleep' | 'signal'
  readonly result: string | null
}

/** Returns the step that is to be stored since a command has ended the wait of a job. Null: it has not, or the job will wait again. */
export function outcomeOfWait({ wait }: Status, command: Command, after: Status): WaitOutcome | null {
  if (wait === undefined || !isRunnable(after)) return null
  const isOver =
    command.type === 'move' ? !command.resetsSteps : command.type === 'promote' || command.type === 'signal'
  if (!isOver) return null
  const result = command.type === 'signal' ? command.value : null
  return { name: wait.name, kind: wait.signal === undefined ? 'sleep' : 'signal', result }
}
