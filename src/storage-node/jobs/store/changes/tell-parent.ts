// Reports the state of a child to its parent. A report is stored in the same commit as the change that causes
// it.

import { tooLargeFor } from 'dmq-wire/rest/status-limits'
import type { Parent } from '../../rules/family.ts'
import type { Deletion } from '../../rules/life.ts'
import { givenIdOf } from '../../rules/names.ts'
import type { Status } from '../../rules/status.ts'
import { isFinished } from '../../rules/status.ts'
import type { Transaction } from '../transaction.ts'
import { report } from './flow-rows.ts'

/** Returns true if the parent is still waiting for this job, that is, if its link is open. */
export function isAwaited(status: Status): boolean {
  return !isFinished(status) || (status.list === 'failed' && status.parent?.awaitsRetry === true)
}

/**
 * Reports that a child has completed, has failed or is retried. `result` is used only if it has completed.
 */
export function reportState(
  transaction: Transaction,
  status: Status,
  result: string | undefined,
  isRedriven = false,
): void {
  const { list, parent, failures } = status
  const own = { id: givenIdOf(status), parent: parent! }
  if (list === 'completed') return report(transaction, { ...own, outcome: list, result })
  if (list !== 'failed') return report(transaction, { ...own, outcome: 'open', isRedriven })
  return report(transaction, { ...own, outcome: list, reason: failures?.at(-1)?.reason })
}

export function reportDeletion(transaction: Transaction, status: Status, why: Deletion): void {
  if (!isAwaited(status)) return
  const { list, parent, failures } = status
  report(transaction, {
    id: givenIdOf(status),
    parent: parent!,
    outcome: why === 'lost' ? 'lost' : 'removed',
    reason: list === 'failed' ? failures?.at(-1)?.reason : 'it was removed',
    takesParent: (why === 'cleaned' && parent!.queue === transaction.store.queue) || undefined,
  })
}

/**
 * Returns the reason why a child's result cannot be stored, or null if it can. The result is written twice in
 * the child's queue, with the job and with its report, and later with the link in the parent's queue.
 */
export function childResultError(
  { store }: Transaction,
  { queue, resultBytesMax }: Parent,
  result: string,
): string | null {
  const ownMax = Math.floor(store.jobBytesMax / 2)
  if (3 * result.length <= Math.min(ownMax, resultBytesMax)) return null
  const bytes = Buffer.byteLength(result)
  if (bytes > ownMax)
    return `a child's result is stored twice, so ${tooLargeFor(store.queue, 'it', 2 * bytes, store.jobBytesMax)}`
  return bytes > resultBytesMax
    ? tooLargeFor(queue, 'the result for its parent', bytes, resultBytesMax)
    : null
}
