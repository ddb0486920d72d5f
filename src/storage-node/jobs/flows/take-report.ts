// What the leader of a parent does with the report of a child.

import type { FlowItem, FlowResult } from '../../../shared/protocol/peers/flow-messages.ts'
import type { Link } from '../rules/family.ts'
import { isPendingChild } from '../rules/table/link-rows.ts'
import type { StoredLink } from '../store/changes/flow-rows.ts'
import { linkName } from '../store/changes/flow-rows.ts'
import type { Transaction } from '../store/transaction.ts'
import { passUp } from './child-side.ts'
import { settleLink } from './settle-link.ts'

/** True if the child of a link is known to be there, and nothing about that link is on its way. */
export type IsConfirmed = (link: Link, transaction: Transaction) => boolean

export function takeReport(
  transaction: Transaction,
  queue: string,
  report: Extract<FlowItem, { readonly type: 'report' }>,
  isConfirmed: IsConfirmed,
): FlowResult {
  const { family, id, token, round } = report
  const link = transaction.row<StoredLink>('link', linkName({ family, queue, id }))
  if (link?.token !== token || isPendingChild(transaction.store.table, family, link.index)) return 'done'
  if (report.probe !== undefined) return passUp(transaction, link, report.probe)
  // Its child forgets a report that is taken. An add that is still on its way would then bring it back.
  if (!isConfirmed(link, transaction)) return 'later'
  if (round >= link.round) settleLink(transaction, { ...link, round }, report)
  return 'done'
}
