// How the links, reports and orders of flows are stored in a schedule.

import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { hashOf } from '../../log/job-keys.ts'
import type { ChildOrder, Link, Parent, Probe, Report } from '../../rules/family.ts'
import type { Status } from '../../rules/status.ts'
import { placingOfLink } from '../../rules/table/link-rows.ts'
import { turnOf } from '../../rules/table/turn.ts'
import type { Reader } from '../reader.ts'
import type { Store } from '../store.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'

/** A longer text has rows of its own, or it would be written again with each change of its link. */
export const INLINE_LENGTH_MAX = 16 * 1024

type WithResult = { readonly result?: string | undefined; readonly isResultApart?: true | undefined }

/** Until its child has succeeded it has that child and its descendants, as `jobs` or in so many parts. */
export type StoredLink = Link &
  WithResult & {
    readonly jobs?: readonly Descendant[] | undefined
    readonly jobParts?: number | undefined
    readonly reach?: readonly string[] | undefined
    /** Of its order. */
    readonly serial?: number | undefined
  }

export type StoredReport = Report &
  WithResult & {
    readonly id: string
    readonly parent: Parent
    readonly takesParent?: boolean | undefined
    readonly probe?: Probe | undefined
  }

/** It is carried out for the links from the index `from` on. `release`: their parent is gone, and their children go on. */
export type StoredOrder = {
  readonly type: 'release' | 'retry' | ChildOrder
  readonly family: number
  readonly parentId: string
  readonly from: number
  /** No other order has it. Releases before 0.9 leave it out. */
  readonly serial?: number | undefined
  /** The queues that it may reach. Left out: all. */
  readonly reach?: readonly string[] | undefined
}

// Links.

export function linkName({ family, queue, id }: Pick<Link, 'family' | 'queue' | 'id'>): string {
  return `${family} ${queue} ${id}`
}

/** The row of a link or a report has the hash of the other queue, so those for one queue are found without a read. */
export function queueHashOf(queue: string): number {
  return hashOf('session', queue)[0] || 1
}

export function putLink(transaction: OpenTransaction, link: StoredLink): void {
  transaction.setRow('link', linkName(link), link, placingOfLink(link, queueHashOf(link.queue)))
}

/** Stores a link of which its child has to hear. */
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

/** Undefined: it has them no longer. */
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

/** Returns the fields with which a link or a report has this result, in the place of the one that it had. */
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

/** It takes the place of a report of the same child that has not arrived yet. */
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

/** True if the parent of a link is gone, also if the order that says so has not come to this link yet. */
export function isOrphaned(store: Store, { state, family }: Link): boolean {
  const hasOrder = (type: StoredOrder['type']): boolean =>
    store.rowOf('order', orderName({ type, family })) !== undefined
  return (
    state === 'leaving' || (store.table.count('orders') > 0 && (hasOrder('release') || hasOrder('remove')))
  )
}

/** Orders are carried out one after the other. One that is given again begins again. */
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

/** The notes about an order outlast any wait for it. */
const ORDER_NOTE_MS = 86_400_000

export function putOrderNote(transaction: OpenTransaction, name: string, value: string): void {
  transaction.setNote(name, { name, value, expiresAt: transaction.now + ORDER_NOTE_MS, sortKey: null })
}

/** This note has a queue with descendants that the last order for a family was not allowed to reach. */
export function unreachedName(family: number): string {
  return `dmq:unreached ${family}`
}

/** This note has the family of a child that was removed with its descendants. An order from its parent waits for those too. */
export function removedName({ queue, token }: Pick<Parent, 'queue' | 'token'>): string {
  return `dmq:removed ${queue} ${token}`
}
