// What the leader of a child does for its parent.

import type { ChangeError } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { FlowItem, FlowResult, Left } from '../../../shared/protocol/peers/flow-messages.ts'
import type { ChildOrder, Link, Parent, Probe } from '../rules/family.ts'
import { isAddedAgain, isSameParent, mayAdopt, PROBE_HOPS_MAX } from '../rules/family.ts'
import { givenIdOf } from '../rules/names.ts'
import { hasLostChildren } from '../rules/parent-steps.ts'
import type { Status } from '../rules/status.ts'
import { isFinished } from '../rules/status.ts'
import { add } from '../store/changes/add.ts'
import type { ChangeContext } from '../store/changes/children.ts'
import { attach, cancel, reachFor } from '../store/changes/children.ts'
import type { StoredReport } from '../store/changes/flow-rows.ts'
import {
  dropReport,
  giveOrder,
  putOrderNote,
  putReport,
  removedName,
  report,
  reportName,
  unreachedName,
} from '../store/changes/flow-rows.ts'
import { takeBack } from '../store/changes/set-aside.ts'
import { carryOut, isRefusal } from '../store/changes/steps.ts'
import { reportState } from '../store/changes/tell-parent.ts'
import { childOf } from '../store/find-job.ts'
import { asideIdOf } from '../store/job-id.ts'
import type { StoredNote, Transaction } from '../store/transaction.ts'
import { parentOf } from './settle-link.ts'

type Add = Extract<FlowItem, { readonly type: 'add' }>
type Order = Extract<FlowItem, { readonly type: ChildOrder }>

export function takeChild(
  transaction: Transaction,
  from: string,
  item: Add,
  context: ChangeContext,
): FlowResult {
  const { id, jobs } = item
  const parent: Parent = { ...item.parent, queue: from }
  const known = childOf(transaction, id, parent)
  if (known !== undefined) return meetAgain(transaction, known, parent)
  const runId = jobs?.[0]?.past?.runId
  const other =
    (runId === undefined ? undefined : transaction.status(asideIdOf(runId))) ?? transaction.status(id)
  // A link of the parent that is gone may still be on its way, and must not take the child back.
  if (other !== undefined && !item.isOrphan && isAddedAgain(other.parent, parent)) {
    // Its aliases go with its row.
    transaction.delete(other.id)
    return meetAgain(transaction, { ...other, parent }, parent, true)
  }

  // A report counts as its job, which need not be kept.
  const reported = transaction.row<StoredReport>('report', reportName({ parent, id }))
  if (reported !== undefined && reported.parent.round >= parent.round) return 'done'
  if (reported?.outcome === 'completed') {
    putReport(transaction, { ...reported, parent })
    return 'done'
  }
  if (jobs === undefined) return 'missing'

  const [{ adopts, ...job }, ...descendants] = jobs as [Descendant, ...Descendant[]]
  if (
    other?.id === id &&
    ((adopts !== undefined && mayAdopt(other, adopts.link)) || isSameParent(other.parent, parent))
  )
    return adopt(transaction, { ...other, parent }, job.bullmqQueue, descendants, context)
  const { error, duplicateOf } = add(transaction, { ...job, descendants }, context, parent)
  if (error === undefined && duplicateOf === undefined) {
    if (reported !== undefined && transaction.status(id)?.list !== 'failed') dropReport(transaction, reported)
    return 'done'
  }
  return error === undefined
    ? { refused: `another job of ${transaction.store.queue} has its id` }
    : resultFor(error)
}

/** The job keeps its data and its state, and gets the children that it has been given now too. */
function adopt(
  transaction: Transaction,
  job: Status & { readonly parent: Parent },
  bullmqQueue: string | undefined,
  descendants: Descendant[],
  context: ChangeContext,
): FlowResult {
  const { id, parent } = job
  const attached =
    descendants.length === 0
      ? {}
      : attach(
          transaction,
          job,
          { id, descendants, ...(bullmqQueue !== undefined && { bullmqQueue }) },
          context,
        )
  if (attached.error !== undefined) return resultFor(attached.error)
  const status = { ...transaction.status(id)!, parent }
  transaction.put(status)
  transaction.emit({ event: 'duplicated', id })
  const probe = { queue: transaction.store.queue, id, token: parent.token, hops: 0 }
  if (status.children !== undefined) report(transaction, { id, parent, outcome: 'open', probe })
  return meetAgain(transaction, status, parent)
}

function resultFor({ code, message }: ChangeError): FlowResult {
  return code === 'SCHEDULE_FULL' || code === 'KAFKA_STORAGE_ERROR' ? { full: message } : { refused: message }
}

/** Takes a probe that has come up this link. */
export function passUp(transaction: Transaction, link: Link, probe: Probe): 'done' {
  const status = parentOf(transaction, link)
  if (status?.parent === undefined) return 'done'
  const { parent } = status
  const id = givenIdOf(status)
  if (probe.queue === transaction.store.queue && probe.id === id && probe.token === parent.token) {
    transaction.put({ ...status, parent: undefined })
    report(transaction, {
      id,
      parent,
      outcome: 'lost',
      reason: 'it is above its parent, and would wait for itself',
    })
  } else if (probe.hops < PROBE_HOPS_MAX)
    report(transaction, { id, parent, outcome: 'open', probe: { ...probe, hops: probe.hops + 1 } })
  return 'done'
}

/** For a child that is there. Its parent may be retrying it, or may have been restored to a time before its report. */
function meetAgain(
  transaction: Transaction,
  before: Status & { readonly parent: Parent },
  parent: Parent,
  isRetry = parent.round > before.parent.round,
): 'done' {
  const status = isRetry ? { ...before, parent } : before
  if (isRetry && (status.list === 'failed' || status.list === 'blocked') && !hasLostChildren(status)) {
    const job = takeBack(transaction, status)
    if (!isRefusal(job)) {
      const attempts = status.list === 'failed' ? 0 : status.attempts
      carryOut(transaction, { ...job, attempts }, { type: 'move', dueAt: undefined })
      return 'done'
    }
  }
  if (isRetry) transaction.put(status)
  if (isFinished(status)) reportState(transaction, status, resultOfJob(transaction, status))
  return 'done'
}

function resultOfJob(transaction: Transaction, { result, resultAt }: Status): string | undefined {
  return resultAt === undefined ? result : transaction.record(resultAt)?.value?.toString()
}

/** Says what is left of the changes of a family. `removes`: they take jobs away. */
export type LeftOf = (family: number, removes: boolean) => Left | null

const JUST_BEGUN: FlowResult = { below: { count: 1 } }

/** An order for a child with children leaves a note with their family, since that child may be gone when its repeat asks for them. */
export function takeOrder(
  transaction: Transaction,
  from: string,
  { type, id, token, round = 0, reach, serial }: Order,
  leftOf: LeftOf,
): FlowResult {
  const noteName = `dmq:order ${from} ${token} ${serial}`
  const note = transaction.note(noteName)
  if (note !== undefined) return askBelow(transaction, note, leftOf)
  const known = childOf(transaction, id, { queue: from, token })
  if (known === undefined) {
    const removed = transaction.note(removedName({ queue: from, token }))
    const below = removed && leftOf(Number(removed.value), true)
    if (below) return { below }
    const name = reportName({ parent: { queue: from, token }, id })
    return transaction.row('report', name) === undefined ? 'missing' : 'done'
  }
  // A cancel may have replaced a retry that had not arrived. The add that follows the cancel would pass for that retry.
  const hasMissedRetry = type === 'cancel' && round > known.parent.round
  const status = hasMissedRetry ? { ...known, parent: { ...known.parent, round } } : known
  if (hasMissedRetry) transaction.put(status)
  if (type === 'cancel' && (status.children !== undefined || isFinished(status)))
    cancel(transaction, status, reach)
  else if (type === 'remove' || (!isFinished(status) && (type === 'cancel' || status.list !== 'active'))) {
    const hasOrder = status.children !== undefined
    if (hasOrder) giveOrder(transaction, status, type, reachFor(status, reach))
    // A parent that is gone needs no report.
    const job = type === 'remove' ? { ...status, parent: undefined, children: undefined } : status
    carryOut(transaction, job, {
      type: 'remove',
      isSilent: false,
      as: type === 'cancel' ? 'lost' : 'removed',
    })
  } else return 'done'
  if (status.children === undefined) return 'done'
  putOrderNote(transaction, noteName, `${status.children.number}`)
  return JUST_BEGUN
}

function askBelow(transaction: Transaction, { name, value }: StoredNote, leftOf: LeftOf): FlowResult {
  // The table lacks an order of this very transaction.
  if (transaction.hasChanged('note', name)) return JUST_BEGUN
  const below = leftOf(Number(value), true)
  if (below !== null) return { below }
  const unreached = transaction.note(unreachedName(Number(value)))?.value
  transaction.setNote(name, null)
  return unreached === undefined ? 'done' : { unreached }
}
