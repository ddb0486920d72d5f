import { resultFault } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeOf, ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { type AttemptName, isAttempt, isDirect } from '../../queues/tracked/attempt.ts'
import { followUpOf } from '../../queues/tracked/attempt-steps.ts'
import type { Status } from '../../queues/tracked/status.ts'
import { endRule, listsOf, stateOf } from '../../queues/tracked/status.ts'
import type { StatusTable } from '../../queues/tracked/status-table.ts'
import { leaveWindow } from './rate-window.ts'
import { carryOut, isRefusal, refusal, withFields, wrongState } from './steps.ts'
import type { Transaction } from './transaction.ts'

export type End = Omit<ChangeOf<'end'>, 'id' | 'lock'>

/** Ends an attempt, and notes what the queue has to hear. `name` left out: whichever attempt runs. */
export async function end(
  transaction: Transaction,
  before: Status,
  name: AttemptName | undefined,
  given: End,
): Promise<ChangeResult> {
  const { id } = before
  const rule = endRule(before, name)
  // Its leader gives a direct lock back when its worker leaves. A later word of that worker is no repeat.
  const wasGivenBack = rule === 'repeat' && isDirect(before.ended) && before.ended!.type === 'giveBack'
  if (rule === 'lockLost' || (wasGivenBack && given.outcome !== 'postponed'))
    return wrongState(before, 'LOCK_LOST', 'and this attempt counts no more')
  if (rule === 'repeat') {
    if (!isDirect(before.ended)) transaction.followUps.push(followUpOf(before))
    return { id, state: stateOf(before), at: before.ended!.at }
  }
  const { store } = transaction
  const fault = given.result && resultFault(store.queue, given.result, store.resultBytesMax)
  if (fault) return refusal('MESSAGE_TOO_LARGE', fault)
  const fielded = withFields(before, given.fields)
  if (isRefusal(fielded)) return fielded
  const windowEnd = given.wasUnseen && given.outcome === 'postponed' ? before.claim?.windowEnd : undefined
  if (windowEnd !== undefined) await leaveWindow(transaction, windowEnd)
  const isOvertaken = isMoreUrgentWaiting(store.table, before)
  const status = await carryOut(transaction, fielded, { ...given, type: 'end', isOvertaken })
  return { id, state: stateOf(status), at: transaction.now }
}

/** Jobs without a priority go first. */
function isMoreUrgentWaiting(table: StatusTable, { priority }: Status): boolean {
  if (priority === 0) return false
  const lists = [...listsOf('waiting'), ...listsOf('prioritized')]
  return lists.some(list => (table.first(list)?.sortKey ?? priority) < priority)
}

/** Lets a direct lock begin again. */
export function renew(transaction: Transaction, status: Status, name: AttemptName): ChangeResult {
  if (status.list !== 'active' || !isAttempt(name, status.claim))
    return wrongState(status, 'LOCK_LOST', 'and this attempt counts no more')
  transaction.put({ ...status, claim: { ...status.claim, until: transaction.now + status.claim.ms! } })
  return { id: status.id }
}
