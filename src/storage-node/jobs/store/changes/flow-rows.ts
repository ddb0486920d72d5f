// Stores the rows of flows in a queue log. A link connects a parent to one child, a report carries a child's
// outcome to its parent, and an order passes an action such as cancel or retry down to all children.

import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { hashOf } from '../../log/job-keys.ts'
import type { ChildOrder, Link, Parent, Probe, Report } from '../../rules/family.ts'
import type { Status } from '../../rules/status.ts'
import { placingOfLink } from '../../rules/table/link-rows.ts'
import { turnOf } from '../../rules/table/turn.ts'
import type { Reader } from '../reader.ts'
import type { Store } from '../store.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'

/**
 * A longer text is stored in separate rows. Otherwise it would be rewritten with every change of its link.
 */
export const INLINE_LENGTH_MAX = 16 * 1024

type WithResult = { readonly result?: string | undefined; readonly isResultApart?: true | undefined }

/**
 * Until its child has succeeded, a link contains that child and its descendants. They are either inline in
 * `jobs`, or split into `jobParts` separate rows.
 */
export type StoredLink = Link &
  WithResult & {
    readonly jobs?: readonly Descendant[] | undefined
    readonly jobParts?: number | undefined
    readonly reach?: readonly string[] | undefined
    /** The serial number of the order that this link carries. */
    readonly serial?: number | undefined
  }

export type StoredReport = Report &
  WithResult & {
    readonly id: string
    readonly parent: Parent
    readonly takesParent?: boolean | undefined
    readonly probe?: Probe | undefined
  }

/**
 * An order still has to be applied to the links from index `from` on. The type `release` means that the
 * parent is gone and its children continue without it.
 */
export type StoredOrder = {
  readonly type: 'release' | 'retry' | ChildOrder
  readonly family: number
  readonly parentId: string
  readonly from: number
  /** This number is unique among orders. Releases before 0.9 did not store it. */
  readonly serial?: number | undefined
  /** The order may only affect these queues. If this is omitted, it may affect all. */
  readonly reach?: readonly string[] | undefined
}

// Links.

export function linkName({ family, queue, id }: Pick<Link, 'family' | 'queue' | 'id'>): string {
  return `${family} ${queue} ${id}`
}

/**
 * The row of a link or a report has the hash of the other queue's name, so the rows for one queue can be
 * found without reading the queue log.
 */
export function queueHashOf(queue: string): number {
  return hashOf('session', queue)[0] || 1
}

export function putLink(transaction: OpenTransaction, link: StoredLink): void {
  transaction.setRow('link', linkName(link), link, placingOfLink(link, queueHashOf(link.queue)))
}

/** Stores a link, and has the outbox send it to the leader of the child's queue. */
export function sendLink(transaction: OpenTransaction, link: StoredLink, isNew = false): void {
  putLink(transaction, link)
  const name = linkName(link)
  transaction.effects.add('outgoing', {
    about: 'links',
    queue: link.queue,
    name,
    high: hashOf('link', name)[0],
    isNew,
  })
}

export function dropLink(transaction: OpenTransaction, link: StoredLink): void {
  withoutJobs(transaction, link)
  withResult(transaction, linkName(link), link, undefined)
  transaction.deleteRow('link', linkName(link))
}

export function withoutJobs(transaction: OpenTransaction, link: StoredLink): StoredLink {
  for (let i = 0; i < (link.jobParts ?? 0); i++) transaction.deleteRow('part', jobPartName(link, i))
  return { ...link, jobs: undefined, jobParts: undefined }
}

export function jobPartName(link: Link, part: number): string {
  return `${part} ${linkName(link)}`
}

/** Returns the child and its descendants, or undefined if the link no longer contains them. */
export function jobsOf(reader: Reader, link: StoredLink): readonly Descendant[] | undefined {
  if (link.jobParts === undefined) return link.jobs
  const parts: (string | undefined)[] = []
  for (let i = 0; i < link.jobParts; i++) parts.push(reader.text('part', jobPartName(link, i)))
  return parts.includes(undefined) ? undefined : JSON.parse(parts.join(''))
}

// Results, and other large texts.

export function putPart(transaction: OpenTransaction, name: string, text: string): void {
  transaction.setRow('part', name, text, { list: 'parts', sortKey: 0 })
}

/**
 * Replaces the result of a link or a report, and returns the fields to store in it. A long result gets a
 * separate row.
 */
export function withResult(
  transaction: OpenTransaction,
  name: string,
  before: WithResult | undefined,
  result: string | undefined,
): WithResult {
  if (result !== undefined && result.length > INLINE_LENGTH_MAX / 16) {
    putPart(transaction, `result ${name}`, result)
    return { result: undefined, isResultApart: true }
  }
  if (before?.isResultApart) transaction.deleteRow('part', `result ${name}`)
  return { result, isResultApart: undefined }
}

export function resultOf(
  reader: Reader,
  name: string,
  { result, isResultApart }: WithResult,
): string | undefined {
  return isResultApart ? reader.text('part', `result ${name}`) : result
}

// Reports.

export function reportName({
  parent,
  id,
  probe,
}: Pick<StoredReport, 'id' | 'probe'> & { readonly parent: Pick<Parent, 'queue' | 'token'> }): string {
  const name = `${parent.queue} ${parent.token} ${id}`
  return probe === undefined ? name : `probe ${probe.queue} ${probe.token} for ${name}`
}

/**
 * Stores a report for the parent. It replaces any report of the same child that has not been delivered yet.
 */
export function report(
  transaction: Transaction,
  { result, ...given }: Omit<StoredReport, 'isResultApart'>,
): void {
  const name = reportName(given)
  const before = transaction.row<StoredReport>('report', name)
  putReport(transaction, { ...given, ...withResult(transaction, name, before, result) })
}

export function putReport(transaction: Transaction, stored: StoredReport): void {
  const name = reportName(stored)
  const { queue } = stored.parent
  transaction.setRow('report', name, stored, {
    list: 'reports',
    sortKey: 0,
    keyHash: queueHashOf(queue),
  })
  transaction.effects.add('outgoing', {
    about: 'reports',
    queue,
    name,
    high: hashOf('report', name)[0],
    isNew: false,
  })
}

export function dropReport(transaction: Transaction, stored: StoredReport): void {
  withResult(transaction, reportName(stored), stored, undefined)
  transaction.deleteRow('report', reportName(stored))
}

// Orders.

export function orderName({ type, family }: Pick<StoredOrder, 'type' | 'family'>): string {
  return `${family} ${type}`
}

/** Returns true if the link's parent is gone, even if the resulting order has not reached this link yet. */
export function isOrphaned(store: Store, { state, family }: Link): boolean {
  const hasOrder = (type: StoredOrder['type']): boolean =>
    store.rowOf('order', orderName({ type, family })) !== undefined
  return (
    state === 'leaving' || (store.table.count('orders') > 0 && (hasOrder('release') || hasOrder('remove')))
  )
}

/**
 * Stores an order for a job's children. Orders are applied one after another. An order that is given again
 * restarts from the first link.
 */
export function giveOrder(
  transaction: Transaction,
  { id: parentId, children }: Status,
  type: StoredOrder['type'],
  reach?: readonly string[],
): void {
  const family = children!.number
  const order = { type, family, parentId, from: 0, reach, serial: transaction.count('lastTurn') }
  transaction.setRow('order', orderName(order), order, {
    list: 'orders',
    sortKey: 0,
    turn: turnOf(order.serial),
    keyHash: family,
  })
  if (type === 'release') return
  if (transaction.note(unreachedName(family)) !== undefined) transaction.setNote(unreachedName(family), null)
  transaction.effects.add('family', family)
}

/** The notes about an order are kept longer than any client waits for that order. */
const ORDER_NOTE_MS = 86_400_000

export function putOrderNote(transaction: OpenTransaction, name: string, value: string): void {
  transaction.setNote(name, { name, value, expiresAt: transaction.now + ORDER_NOTE_MS, sortKey: null })
}

/**
 * Names the note that records a queue whose descendants the family's last order was not allowed to affect.
 */
export function unreachedName(family: number): string {
  return `dmq:unreached ${family}`
}

/**
 * Names the note that records the family number of a child that was removed with its descendants. An order
 * from the child's parent uses it to wait for those descendants too.
 */
export function removedName({ queue, token }: Pick<Parent, 'queue' | 'token'>): string {
  return `dmq:removed ${queue} ${token}`
}
