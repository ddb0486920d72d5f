// What an outbox says of a row, and what the response does to a link.

import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { FlowItem, FlowResult } from '../../../shared/protocol/peers/flow-messages.ts'
import { runIdOfJob } from '../rules/names.ts'
import { isCancelled } from '../rules/status.ts'
import { withRunId } from '../store/changes/child-run-id.ts'
import type { StoredLink, StoredReport } from '../store/changes/flow-rows.ts'
import {
  dropLink,
  isOrphaned,
  jobsOf,
  putLink,
  putOrderNote,
  reportName,
  resultOf,
  sendLink,
  unreachedName,
} from '../store/changes/flow-rows.ts'
import type { Reader } from '../store/reader.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'
import { parentOf, settleLink } from './settle-link.ts'

export function itemOfLink(
  reader: Reader,
  link: StoredLink,
  { withJobs }: { readonly withJobs: boolean },
): FlowItem {
  const { store } = reader
  const { id, token, order, reach, parentId, parentBullmqQueue, family, round, ifFailed, branch } = link
  if (order !== undefined)
    return { type: order, id, token, round, serial: link.serial ?? 0, ...(reach && { reach: [...reach] }) }
  const parent = {
    id: parentId,
    family,
    token,
    round,
    awaitsRetry: ifFailed === 'wait',
    resultBytesMax: store.jobBytesMax,
    ...(parentBullmqQueue !== undefined && { bullmqQueue: parentBullmqQueue }),
    ...(branch !== undefined && { branch }),
  }
  const stored = withJobs && !isRenamed(store, link) ? jobsOf(reader, link) : undefined
  const jobs = stored?.with(0, identified(reader, link, stored[0]!))
  const isOrphan = isOrphaned(store, link)
  return { type: 'add', id, parent, ...(jobs && { jobs }), ...(isOrphan && { isOrphan }) }
}

/** A link that release 0.7 has stored lacks the run id of its child. */
function identified(reader: Reader, link: StoredLink, child: Descendant): Descendant {
  if (child.past?.runId !== undefined) return child
  const parent = parentOf(reader, link)
  const above = parent === undefined ? link.token : runIdOfJob(parent)
  return withRunId(child, link.parentQueue, above)
}

/** The queues that the link of such a copy names belong to the original, whose children must not run once more. */
function isRenamed({ queue }: Store, { parentQueue }: StoredLink): boolean {
  return parentQueue !== queue
}

function whyMissing(store: Store, link: StoredLink): string {
  return isRenamed(store, link)
    ? `its flow was sent to ${link.parentQueue}, of which ${store.queue} is a renamed copy. To go on with it, restore that queue under that name`
    : 'its queue has it no longer'
}

export function itemOfReport(
  reader: Reader,
  stored: StoredReport,
): Extract<FlowItem, { readonly type: 'report' }> {
  const { id, parent, outcome, reason, takesParent, isRedriven, probe } = stored
  const result = resultOf(reader, reportName(stored), stored)
  const report = {
    type: 'report',
    id,
    family: parent.family,
    token: parent.token,
    round: parent.round,
  } as const
  // A report without the result that it had would tell of a handler that has returned nothing.
  if (stored.isResultApart && result === undefined)
    return { ...report, outcome: 'lost', reason: 'its result was deleted from the schedule' }
  return {
    ...report,
    outcome,
    ...(reason !== undefined && { reason }),
    ...(result !== undefined && { result }),
    ...(takesParent && { takesParent }),
    ...(isRedriven && { isRedriven }),
    ...(probe && { probe }),
  }
}

/** `needsJobs`: the add is to be sent again, with its child. */
export function afterResponse(
  transaction: Transaction,
  link: StoredLink,
  item: FlowItem,
  result: FlowResult,
): 'needsJobs' | undefined {
  const isMissing = result === 'missing' && link.state !== 'completed' && !link.isGone
  const { store } = transaction
  if (isMissing && item.type === 'add' && mayAddAgain(transaction, link)) return 'needsJobs'
  if (typeof result === 'object' && 'unreached' in result)
    putOrderNote(transaction, unreachedName(link.family), result.unreached)
  if (link.state === 'leaving') return void dropLink(transaction, link)
  const plain = { ...link, order: undefined, reach: undefined, serial: undefined }
  if (typeof result === 'object' && 'refused' in result)
    settleLink(transaction, plain, { outcome: 'lost', reason: result.refused })
  else if (isMissing && link.state === 'open')
    settleLink(
      transaction,
      plain,
      item.type === 'add'
        ? { outcome: 'lost', reason: whyMissing(store, link) }
        : { outcome: item.type === 'cancel' ? 'lost' : 'removed', reason: 'it was removed' },
    )
  // Only the response to an add tells whether its child has finished meanwhile.
  else if (link.order !== undefined) (link.state === 'open' ? sendLink : putLink)(transaction, plain)
  return undefined
}

function mayAddAgain(transaction: Transaction, link: StoredLink): boolean {
  const { store } = transaction
  const parent = parentOf(transaction, link)
  if (parent !== undefined && isCancelled(parent)) return false
  return !isRenamed(store, link) && jobsOf(transaction, link) !== undefined
}
