import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { resultFault } from 'dmq-wire/rest/status-limits'
import type { Ending } from '../../../../shared/protocol/peers/leader-messages.ts'
import { type AttemptName, isAttempt } from '../../rules/attempt.ts'
import { type End as EndCommand, isGivingBack, mayRepeat } from '../../rules/attempt-steps.ts'
import type { Family } from '../../rules/family.ts'
import { isOfBullmq } from '../../rules/family.ts'
import type { Status } from '../../rules/status.ts'
import { endRule, isFinished, stateOf } from '../../rules/status.ts'
import { isPendingChild } from '../../rules/table/link-rows.ts'
import { addToOutbox, outboxFault } from '../durable/event-rows.ts'
import { takeKeptSignal } from '../durable/signals.ts'
import { stepFault, withoutSteps } from '../durable/stored-steps.ts'
import { holdKeyOf } from '../keys/key-rows.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'
import { type ChangeContext, withMoreChildren } from './children.ts'
import type { StoredLink } from './flow-rows.ts'
import { linkName } from './flow-rows.ts'
import { countInMinute } from './minute-counts.ts'
import { leaveWindow } from './rate-window.ts'
import { carryOut, isRefusal, refusal, withFields, wrongState } from './steps.ts'
import { childResultError } from './tell-parent.ts'

export type End = Omit<ChangeOf<'end'>, 'id' | 'lock'> &
  Pick<EndCommand, 'resultError' | 'goesFirst' | 'hasReceipt' | 'holdsQueue'> &
  NonNullable<Ending['durable']>

/** A job runs again after this delay if the outbox has no capacity for its events. */
const FULL_OUTBOX_MS = 30_000

/** Ends an attempt. If `name` is undefined, it ends whichever attempt is running. */
export function end(
  transaction: Transaction,
  before: Status,
  name: AttemptName | undefined,
  given: End,
  context: ChangeContext = { takeRows: () => null },
): ChangeResult {
  const { id } = before
  const rule = endRule(before, name)
  if (rule === 'lockLost' || (rule === 'repeat' && !mayRepeat(before.ended!, given)))
    return wrongState(before, 'LOCK_LOST', 'and this attempt counts no more')
  if (rule === 'repeat') return { id, state: stateOf(before), at: before.ended!.at }
  // The lock has expired, so the job is already back in the queue. Ending the attempt would reset the job's
  // stall count.
  if (before.list !== 'active' && isGivingBack(given))
    return { id, state: stateOf(before), at: transaction.now }
  const instead = endInstead(transaction, before, given)
  if (instead !== null) return end(transaction, before, name, instead, context)
  const { store } = transaction
  const error =
    given.result &&
    (resultFault(store.queue, given.result, store.resultBytesMax) ??
      (before.parent && childResultError(transaction, before.parent, given.result)))
  if (error) return refusal('MESSAGE_TOO_LARGE', error)
  const fielded = childrenError(before, given) ?? withFields(before, given.fields)
  if (isRefusal(fielded)) return fielded
  const job = given.outcome === 'waiting' ? aboutToWait(transaction, fielded, given, context) : fielded
  if (!('list' in job)) return job
  const windowEnd = given.wasUnseen && given.outcome === 'postponed' ? before.claim?.windowEnd : undefined
  if (windowEnd !== undefined) leaveWindow(transaction, windowEnd)
  if (given.holdsKeyMs !== undefined) holdKeyOf(transaction, before, given.holdsKeyMs)
  const ending = given.resetsSteps ? withoutSteps(transaction, job) : job
  const status = takeKeptSignal(transaction, carryOut(transaction, ending, { ...given, type: 'end' }))
  if (given.events !== undefined && status.list === 'completed') addToOutbox(transaction, given.events)
  // The queue was put on hold a moment before this job's delay began. Extend the hold, so that it does not
  // end before the job that caused it is due.
  const { direct, now } = transaction
  if (
    given.holdsQueue &&
    status.list === 'delayed' &&
    direct.heldUntil > now &&
    direct.heldUntil < status.dueAt
  )
    transaction.direct = { ...direct, heldUntil: status.dueAt }
  if (given.metrics !== undefined && isFinished(status))
    countInMinute(transaction, status.list, given.metrics)
  return { id, state: stateOf(status), at: transaction.now }
}

/**
 * A worker cannot handle a refused acknowledgement. So if the job's wait or its events cannot be stored, this
 * returns a different outcome for the attempt. Otherwise it returns null.
 */
function endInstead(transaction: Transaction, job: Status, { wait, events }: End): End | null {
  const ofWait = wait && stepFault(job)
  if (ofWait) return { outcome: 'failed', reason: ofWait }
  const ofEvents = events && outboxFault(transaction, events)
  return ofEvents ? { outcome: 'postponed', reason: ofEvents, delayMs: FULL_OUTBOX_MS } : null
}

/**
 * In BullMQ a job cannot complete while it has unfinished children. It can neither complete nor wait once a
 * child has failed it.
 */
function childrenError(status: Status, { outcome, descendants, hasReceipt }: End): ChangeResult | null {
  if (descendants !== undefined && outcome !== 'waiting')
    return refusal('INVALID_REQUEST', `the outcome is ${outcome}; expected waiting, with descendants`)
  const { children } = status
  if (children === undefined || !isOfBullmq(children) || hasReceipt) return null
  if (outcome === 'completed' && children.open > 0)
    return wrongState(status, 'CHILDREN_ARE_OPEN', `and ${children.open} of its children are unfinished`)
  if ((outcome === 'completed' || outcome === 'waiting') && children.failed > 0)
    return wrongState(status, 'CHILDREN_HAVE_FAILED', `and ${children.failed} of its children have failed`)
  return null
}

/**
 * Returns the job's status with its new children. If the attempt continues instead, because the change is
 * refused or `ifOpen` is not met, it returns the result of the change.
 */
function aboutToWait(
  transaction: Transaction,
  status: Status,
  { descendants = [], ifOpen }: End,
  context: ChangeContext,
): Status | ChangeResult {
  const { id, children } = status
  if (ifOpen !== undefined && !isOpen(transaction, children, ifOpen)) return { id, state: stateOf(status) }
  return withMoreChildren(transaction, status, { descendants }, context)
}

function isOpen(
  transaction: Transaction,
  children: Family | undefined,
  { queue = transaction.store.queue, id }: NonNullable<End['ifOpen']>,
): boolean {
  if (children === undefined || id === undefined) return (children?.open ?? 0) > 0
  const link = transaction.row<StoredLink>('link', linkName({ family: children.number, queue, id }))
  return link?.state === 'open' && !isPendingChild(transaction.store.table, link.family, link.index)
}

/** Renews a lock for its full duration, counted from now. */
export function renew(transaction: OpenTransaction, status: Status, name: AttemptName): ChangeResult {
  if (status.list !== 'active' || !isAttempt(name, status.claim))
    return wrongState(status, 'LOCK_LOST', 'and this attempt counts no more')
  transaction.put({ ...status, claim: { ...status.claim, until: transaction.now + status.claim.ms! } })
  return { id: status.id }
}
