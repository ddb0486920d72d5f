// Adds children to a job, detaches them, and cancels flows.

import { commandLine } from 'dmq-wire/base/command-line'
import { FLOW_LIMITS, tooManyQueues } from 'dmq-wire/rest/flow-limits'
import type { ChangeError, ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { hashOf } from '../../log/job-keys.ts'
import {
  branchBelow,
  childCount,
  type Family,
  familyAfter,
  isOfBullmq,
  newFamily,
} from '../../rules/family.ts'
import { mayWaitForCapacity, rowsBelow } from '../../rules/flow-rows-needed.ts'
import { givenIdOf, runIdOfJob } from '../../rules/names.ts'
import { isCancelled, type Status } from '../../rules/status.ts'
import { isPendingChild, linkIndexOf, pendingChildRowsOf } from '../../rules/table/link-rows.ts'
import type { CapacityCheck } from '../capacity.ts'
import { withoutLimit } from '../capacity.ts'
import { eraOf } from '../counters.ts'
import { childrenCapError } from '../keys/key-cap.ts'
import { keyIn } from '../keys/key-rows.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'
import { withRunId } from './child-run-id.ts'
import type { StoredLink } from './flow-rows.ts'
import { dropLink, giveOrder, linkName, queueHashOf, report, sendLink } from './flow-rows.ts'
import { byClusterClock, carryOut, isRefusal, refusal, wrongState } from './steps.ts'
import { isAwaited } from './tell-parent.ts'

/** An order, such as a cancel that is passed down a flow, lists at most this many allowed queues. */
const REACH_MAX = 2 * FLOW_LIMITS.queues

/**
 * Staged links are stored ahead of the change that adds them, because they are too many or too large for one
 * write. Their indexes run from `from` up to, but not including, `end`.
 */
export type Staged = { readonly family: Family; readonly from: number; readonly end: number }

/**
 * The context in which a change is applied.
 * `reach` lists the queues in which the caller may remove descendants; if it is omitted, all are allowed.
 * `keyError` is set if a key in another queue has no capacity for the descendants.
 * `by` is set if the change comes from one of DMQ's own commands, to which BullMQ's rules do not apply.
 */
export type ChangeContext = {
  readonly keyError?: ChangeError | undefined
  readonly by?: 'command' | 'redrive' | undefined
  /** True if a running job adds this job as the next in its series. No limit may refuse such a job. */
  readonly isSuccessor?: boolean | undefined
  readonly takeRows: CapacityCheck
  readonly staged?: Staged | undefined
  readonly reach?: readonly string[] | undefined
}

/** Describes the job to which children are being added. */
export type NewParent = {
  readonly id: string
  /**
   * This is undefined if the links are staged before the parent is added. They take effect in the commit that
   * adds the parent, so the family's era and number identify the parent equally well.
   */
  readonly runId: string | undefined
  readonly key: Content | undefined
  readonly bullmqQueue: string | undefined
  readonly children: Family | undefined
  readonly branch?: string | undefined
}

export function asParent(transaction: Transaction, status: Status, bullmqQueue?: string): NewParent {
  const { children, keyHash, dataAt } = status
  const key = keyHash === undefined ? undefined : keyIn(transaction.record(dataAt))
  const ofBullmq = children?.bullmqQueue ?? bullmqQueue
  // A BullMQ root needs no branch name, because BullMQ has its own rule for a child that already exists: the
  // parent adopts it.
  const branch =
    branchBelow(status.parent) ?? (ofBullmq === undefined ? rootName(transaction, status) : undefined)
  return { id: givenIdOf(status), runId: runIdOfJob(status), key, children, branch, bullmqQueue: ofBullmq }
}

/** Describes a parent whose links are staged before the parent itself is added. */
export function asNewParent(id: string, job: ChangeOf<'add'>, branch?: string): NewParent {
  const { past, key, bullmqQueue } = job
  return { id, runId: past?.runId, key, bullmqQueue, branch, children: undefined }
}

/**
 * Returns the branch name for a root's children. It stays the same if the root is restored to a time before
 * it had children, but differs for a later job with the same id.
 */
function rootName({ store }: Transaction, root: Status): string {
  return hashOf('status', `${store.queue} ${root.addedAt} ${givenIdOf(root)}`)[0].toString(36)
}

export function familyFor(transaction: Transaction, { children, bullmqQueue }: NewParent): Family {
  return children ?? { ...newFamily(transaction.count('lastTurn'), eraOf(transaction.counters)), bullmqQueue }
}

/**
 * Returns a link for each child, which also contains that child's descendants. The indexes continue after the
 * parent's last link.
 */
export function linksTo(
  transaction: Transaction,
  parent: NewParent,
  { number, era, next }: Family,
  all: readonly Descendant[],
): StoredLink[] {
  return subtreesOf(all).map((subtree, i) => {
    // Clock skew is corrected now, because the children may reach their queues much later.
    const jobs = subtree.map(({ sentAt, ...job }): Descendant => {
      const { deliverAt } = byClusterClock(transaction, { ...job, sentAt: sentAt ?? transaction.now })
      return { ...job, ...(deliverAt !== undefined && { deliverAt }) }
    })
    const { queue, id, bullmqQueue, ifFailed = 'failParent', key = parent.key } = jobs[0]!
    const above = parent.runId ?? `${era}.${number}`
    // A BullMQ parent may have several children with the same id, one after another, and each needs its own
    // run id.
    const child = withRunId(
      jobs[0]!,
      transaction.store.queue,
      bullmqQueue === undefined || next === 0 ? above : `${above} ${next}`,
    )
    return {
      queue,
      id: id.toWellFormed(),
      bullmqQueue,
      parentId: parent.id,
      parentQueue: transaction.store.queue,
      branch: parent.branch,
      parentBullmqQueue: parent.bullmqQueue,
      family: number,
      index: next + i,
      token: `${era}.${number}.${next + i}`,
      round: 0,
      ifFailed,
      state: 'open',
      jobs: jobs.with(0, key == null ? child : { ...child, key }),
    }
  })
}

/**
 * Returns one list for each child: the child, followed by its descendants. In each list, `under` is
 * renumbered so that the first descendant has index 0.
 */
function subtreesOf(all: readonly Descendant[]): Descendant[][] {
  const subtrees: Descendant[][] = []
  const places: (readonly [subtree: Descendant[], index: number])[] = []
  for (const { under, ...job } of all) {
    const [subtree, index] = places[under ?? -1] ?? [subtrees[subtrees.push([]) - 1]!, -1]
    places.push([subtree, subtree.length - 1])
    subtree.push(index < 0 ? job : { ...job, under: index })
  }
  return subtrees
}

/** Returns false if the parent already has this child. Otherwise drops any staged link with the same name. */
export function makeWayFor(transaction: Transaction, link: StoredLink): boolean {
  const name = linkName(link)
  const row = transaction.store.rowOf('link', name)
  // Check the in-memory row first to avoid a read. A handler that runs again adds all its children again, and
  // each of their links may be in a different batch of the queue log.
  if (
    row !== undefined &&
    !transaction.hasChanged('link', name) &&
    !isPendingChild(transaction.store.table, link.family, linkIndexOf(row))
  )
    return false
  const known = transaction.row<StoredLink>('link', name)
  if (known !== undefined && !isPendingChild(transaction.store.table, known.family, known.index)) return false
  if (known !== undefined) dropLink(transaction, known)
  return true
}

/**
 * Returns the old link that this link replaces, if there is one. On Redis an id is free once its job is gone,
 * even among the children of one parent. So a BullMQ child with a known id gets a new link, unless its sender
 * has seen the job of the old link. The leader of the child's queue then finds out whether that job still
 * exists.
 */
function replacedBy(transaction: Transaction, link: StoredLink): StoredLink | undefined {
  const name = linkName(link)
  if (!isOfBullmq(link) || transaction.hasChanged('link', name)) return undefined
  const known = transaction.row<StoredLink>('link', name)
  const isChild = known !== undefined && !isPendingChild(transaction.store.table, known.family, known.index)
  return isChild && known.token !== link.jobs![0]!.adopts?.link ? known : undefined
}

/** Drops the old links that new children replace, and returns the parent's family without them. */
export function withoutReplaced(
  transaction: Transaction,
  before: Family,
  links: readonly StoredLink[],
  keepsOpen = false,
): Family {
  let family = before
  for (const link of links) {
    const known = replacedBy(transaction, link)
    if (known === undefined || (keepsOpen && known.state === 'open')) continue
    dropLink(transaction, known)
    family = familyAfter(family, known, null)
  }
  return family
}

/**
 * Counts the rows that are needed right away to store a job with these descendants. Existing links do not
 * count, because a handler that runs again adds children that the job already has.
 */
export function newRowsOf(
  store: Store,
  parent: Pick<Status, 'children'> | null,
  all: readonly Descendant[],
): number {
  const family = parent?.children?.number
  const isNew = ({ queue, id }: Descendant): boolean =>
    family === undefined ||
    store.rowOf('link', linkName({ family, queue, id: id.toWellFormed() })) === undefined
  return Number(parent === null) + all.filter(one => one.under === undefined && isNew(one)).length
}

/**
 * Returns an error if the job cannot get these descendants, and null if it can. Nothing is written. `parent`
 * is null if the job is being added together with them.
 */
export function descendantsError(
  transaction: Transaction,
  parent: Pick<Status, 'children'> | null,
  all: readonly Descendant[],
  { takeRows, staged, keyError }: ChangeContext,
): ChangeResult | null {
  if (keyError !== undefined) return { error: keyError }
  const { store } = transaction
  const children = parent?.children
  const queues = new Set([...(children?.queues ?? []), ...all.map(({ queue }) => queue)])
  if (queues.size > FLOW_LIMITS.queues) return refusal('INVALID_REQUEST', tooManyQueues(queues.size))
  if (staged !== undefined)
    return (children ?? staged.family).number === staged.family.number
      ? withoutLimit(transaction)(Number(parent === null))
      : refusal(
          'UNKNOWN_JOB',
          `another job of ${store.queue} has taken its id while its children were stored`,
        )
  const rows = newRowsOf(store, parent, all)
  return rows === 0 ? null : takeRows(rows, rowsBelow(all))
}

/** Adds descendants to an existing job. Returns its new status, or the reason why it cannot have them. */
export function withMoreChildren(
  transaction: Transaction,
  status: Status,
  { descendants, bullmqQueue }: Pick<ChangeOf<'attach'>, 'descendants' | 'bullmqQueue'>,
  context: ChangeContext,
): Status | ChangeResult {
  if (isCancelled(status))
    return wrongState(status, 'WRONG_JOB_STATE', 'and takes no children: its flow is cancelled')
  const parent = asParent(transaction, status, bullmqQueue)
  const error =
    childrenCapError(transaction, parent.key, descendants) ??
    descendantsError(transaction, parent, descendants, context)
  // A BullMQ handler cannot wait for capacity. It fails when it is refused, which uses up an attempt.
  const runsAgain =
    error?.error?.code === 'SCHEDULE_FULL' && status.list === 'active' && bullmqQueue === undefined
  if (error !== null) return runsAgain ? waitForCapacity(transaction, status, descendants, error) : error
  const children = withDescendants(transaction, parent, descendants, context.staged)
  return { ...status, children, ...(children.open !== status.children?.open && { capacityWaits: undefined }) }
}

/**
 * Decides whether the job may run again later, when there may be capacity for its children. If so, `count` in
 * the result is the number of earlier waits, from which the worker computes its backoff.
 */
function waitForCapacity(
  transaction: Transaction,
  status: Status,
  all: readonly Descendant[],
  full: ChangeResult,
): ChangeResult {
  const { store } = transaction
  const { capacityWaits = 0, children } = status
  const mayWait = mayWaitForCapacity(
    newRowsOf(store, status, all) + rowsBelow(all),
    store.passingRows(),
    capacityWaits,
  )
  transaction.put({ ...status, capacityWaits: mayWait ? capacityWaits + 1 : undefined })
  if (mayWait) return { ...full, count: capacityWaits }
  return refusal(
    'NO_ROOM_FOR_CHILDREN',
    `the job has ${children ? childCount(children) : 0} children, and the leader of the schedule of ${store.queue} has no room for ${all.length} more. A parent keeps a link to each child until it has finished. Run fewer such jobs at a time, or raise the node's --memory. Then retry the job`,
  )
}

/**
 * Stores the links, and returns the job's family including them. The caller must first check that
 * {@link descendantsError} returns null.
 */
export function withDescendants(
  transaction: Transaction,
  parent: NewParent,
  all: readonly Descendant[],
  staged: Staged | undefined,
): Family {
  const known = parent.children ?? staged?.family ?? familyFor(transaction, parent)
  const queues = [...new Set([...known.queues, ...all.map(({ queue }) => queue)])]
  const links = staged === undefined ? linksTo(transaction, parent, known, all) : []
  const before = parent.children === undefined ? known : withoutReplaced(transaction, known, links)
  let count = staged === undefined ? 0 : adopt(transaction, staged, queues)
  for (const link of links)
    if (makeWayFor(transaction, link)) {
      sendLink(transaction, link, true)
      count += 1
    }
  transaction.effects.add('family', before.number)
  return { ...before, next: before.next + links.length, open: before.open + count, queues }
}

/**
 * Hands the staged links to their parent and to the outbox, and returns their number. This reads a list of
 * the status table, which does not show the changes of the open transaction.
 */
function adopt(transaction: Transaction, { family, from, end }: Staged, queues: readonly string[]): number {
  const names = new Map(queues.map(queue => [queueHashOf(queue), queue]))
  const rows = pendingChildRowsOf(transaction.store.table, { family: family.number, from, end })
  for (const { id, keyHash } of rows)
    transaction.effects.add('outgoing', {
      about: 'links',
      queue: names.get(keyHash!)!,
      high: id[0],
      isNew: true,
    })
  transaction.deleteRow('unborn', `${family.number} ${from}`)
  return rows.length
}

export function attach(
  transaction: Transaction,
  status: Status,
  given: ChangeOf<'attach'>,
  context: ChangeContext,
): ChangeResult {
  const job = withMoreChildren(transaction, status, given, context)
  if (isRefusal(job)) return job
  transaction.put(job)
  return { id: status.id, count: job.children!.open - (status.children?.open ?? 0) }
}

export function detach(transaction: Transaction, status: Status): ChangeResult {
  const { id, parent } = status
  if (parent === undefined || !isAwaited(status)) return { id, count: 0 }
  // Deleting the row first also deletes its aliases, one of which may refer to the parent.
  transaction.delete(id)
  transaction.put({ ...status, parent: undefined })
  report(transaction, { id: givenIdOf(status), parent, outcome: 'detached' })
  return { id, count: 1 }
}

/**
 * Returns an error if the caller may not remove a job's descendants, which are in `queues`. Returns null if
 * the caller may.
 */
export function reachError(
  id: string,
  queues: readonly string[] | undefined,
  reach: ChangeContext['reach'],
): ChangeResult | null {
  const other = queues?.find(queue => reach?.includes(queue) === false)
  if (other === undefined) return null
  return refusal(
    'TOPIC_AUTHORIZATION_FAILED',
    `the job ${JSON.stringify(id)} has descendants in the queue ${other}, and the caller may not manage that. An administrator grants it with: ${commandLine('acl add', ['USER'], { '--manage': other })}`,
  )
}

/**
 * Returns the allowed queues to store with an order. Every link that carries the order stores this list, so
 * its length is limited, and the queues that the job is known to need come first.
 */
export function reachFor({ children }: Status, reach: ChangeContext['reach']): ChangeContext['reach'] {
  if (reach === undefined) return undefined
  const known = children!.queues.filter(queue => reach.includes(queue))
  return [...new Set([...known, ...reach])].slice(0, REACH_MAX)
}

/** Cancels the flow below a job, and the job itself unless it has completed. */
export function cancel(transaction: Transaction, status: Status, reach: ChangeContext['reach']): void {
  if (status.children !== undefined) giveOrder(transaction, status, 'cancel', reachFor(status, reach))
  if (status.list === 'completed' || isCancelled(status)) return
  carryOut(transaction, status, { type: 'cancel' })
}
