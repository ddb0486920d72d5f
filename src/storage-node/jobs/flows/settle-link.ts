// Applies a child's outcome to its parent.

import { tooLargeFor } from 'dmq-wire/rest/status-limits'
import { isOfBullmq, type Link, linkAfter, type Report } from '../rules/family.ts'
import { staysIgnored } from '../rules/parent-steps.ts'
import { isCancelled, type Status } from '../rules/status.ts'
import type { StoredLink, StoredOrder } from '../store/changes/flow-rows.ts'
import {
  dropLink,
  linkName,
  orderName,
  putLink,
  withoutJobs,
  withResult,
} from '../store/changes/flow-rows.ts'
import { carryOut } from '../store/changes/steps.ts'
import { jobWithFamily } from '../store/find-job.ts'
import type { Reader } from '../store/reader.ts'
import type { Transaction } from '../store/transaction.ts'

export type Word = Report & {
  readonly result?: string | undefined
  readonly takesParent?: boolean | undefined
}

/** Undefined: it is gone. */
export function parentOf(reader: Reader, link: Pick<Link, 'parentId' | 'family'>): Status | undefined {
  return jobWithFamily(reader, link.parentId, link.family)
}

/** The link must be confirmed. It is changed also if its parent is gone, or a later leader would add its child again. */
export function settleLink(transaction: Transaction, before: StoredLink, given: Word): void {
  const { store } = transaction
  // The limit may have been lowered since the child was added.
  const bytes =
    given.result === undefined || 3 * given.result.length <= store.jobBytesMax
      ? 0
      : Buffer.byteLength(given.result)
  const word: Word =
    bytes > store.jobBytesMax
      ? {
          outcome: 'failed',
          reason: tooLargeFor(store.queue, 'the result for its parent', bytes, store.jobBytesMax),
        }
      : given
  const parent = parentOf(transaction, before)
  if (parent !== undefined && staysIgnored(parent, before, word)) return
  if ((word.outcome === 'failed' || word.outcome === 'lost') && awaitsRetry(transaction, parent, before))
    return
  const after = linkAfter(before, word, parent !== undefined && isCancelled(parent))
  if (after === null) dropLink(transaction, before)
  else
    putLink(transaction, {
      ...(after.state === 'completed' ? withoutJobs(transaction, after) : after),
      ...withResult(transaction, linkName(after), before, word.result),
    })

  if (parent === undefined) return
  const wasLast = after === null && before.state === 'open' && parent.children!.open === 1
  if (word.takesParent && wasLast && parent.list === 'blocked' && isOfBullmq(before))
    carryOut(transaction, parent, { type: 'remove', isSilent: true, as: 'cleaned' })
  else carryOut(transaction, parent, { type: 'linkChange', before, after })
}

/** True if the retry of its parent has yet to come to this link. That runs the child again, so an earlier failure must not fail the parent. */
function awaitsRetry(reader: Reader, parent: Status | undefined, { family, index }: Link): boolean {
  if (!parent?.children?.isRetrying) return false
  const order = reader.row<StoredOrder>('order', orderName({ type: 'retry', family }))
  return order !== undefined && order.from <= index
}
