// Gives a job children, and takes them away.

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
import { isUnborn, linkIndexOf, unbornRowsOf } from '../../rules/table/link-rows.ts'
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

/** The queues that an order names at most. */
const REACH_MAX = 2 * FLOW_LIMITS.queues

/** Links that are stored already, since they are too many or too large for one write. They have the indexes from `from` up to `end`. */
export type Staged = { readonly family: Family; readonly from: number; readonly end: number }

/**
 * What a change needs beside itself. `reach`: the queues in which its caller may remove descendants; left out: all.
 * `keyError`: why another queue has no room for its descendants. `by`: one of DMQ's own commands, for which BullMQ's rules do not hold.
 */
export type ChangeContext = {
  readonly keyError?: ChangeError | undefined
  readonly by?: 'command' | 'redrive' | undefined
  /** True: a running job adds it with its own end, which no limit may refuse. */
  readonly isSuccessor?: boolean | undefined
  readonly takeRows: CapacityCheck
  readonly staged?: Staged | undefined
  readonly reach?: readonly string[] | undefined
}

/** The job that gets children. */
export type NewParent = {
  readonly id: string
  /** Undefined: its links are staged before it is added. They share its commit, so its family names it as well. */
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
  // BullMQ has a rule of its own for a child that is there: it is adopted.
  const branch =
    branchBelow(status.parent) ?? (ofBullmq === undefined ? rootName(transaction, status) : undefined)
  return { id: givenIdOf(status), runId: runIdOfJob(status), key, children, branch, bullmqQueue: ofBullmq }
}

/** For a job whose links are staged before it is added. */
export function asNewParent(id: string, job: ChangeOf<'add'>, branch?: string): NewParent {
  const { past, key, bullmqQueue } = job
  return { id, runId: past?.runId, key, bullmqQueue, branch, children: undefined }
}

/** A root that is restored to a time before its children has it still, but not a later job with its id. */
function rootName({ store }: Transaction, root: Status): string {
  return hashOf('status', `${store.queue} ${root.addedAt} ${givenIdOf(root)}`)[0].toString(36)
}

export function familyFor(transaction: Transaction, { children, bullmqQueue }: NewParent): Family {
  return children ?? { ...newFamily(transaction.count('lastTurn'), eraOf(transaction.counters)), bullmqQueue }
}

/** Returns a link for each child, which has the descendants of that child too. Their indexes follow the last of the family. */
export function linksTo(
  transaction: Transaction,
  parent: NewParent,
  { number, era, next }: Family,
  all: readonly Descendant[],
): StoredLink[] {
  return subtreesOf(all).map((subtree, i) => {
    // The sender's clock is compared now, since its children may reach their queues much later.
    const jobs = subtree.map(({ sentAt, ...job }): Descendant => {
      const { deliverAt } = byClusterClock(transaction, { ...job, sentAt: sentAt ?? transaction.now })
      return { ...job, ...(deliverAt !== undefined && { deliverAt }) }
    })
    const { queue, id, bullmqQueue, ifFailed = 'failParent', key = parent.key } = jobs[0]!
    const above = parent.runId ?? `${era}.${number}`
    // A parent of BullMQ may have several children with one id, one after the other.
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

/** Returns for each child a list of itself and its descendants. Their `under` counts from the first of those. */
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

/** Returns false if the parent has this child already. */
export function makeWayFor(transaction: Transaction, link: StoredLink): boolean {
  const name = linkName(link)
  const row = transaction.store.rowOf('link', name)
  // A handler that runs again adds all its children again, and their links may each lie in another batch.
  if (
    row !== undefined &&
    !transaction.hasChanged('link', name) &&
    !isUnborn(transaction.store.table, link.family, linkIndexOf(row))
  )
    return false
  const known = transaction.row<StoredLink>('link', name)
  if (known !== undefined && !isUnborn(transaction.store.table, known.family, known.index)) return false
  if (known !== undefined) dropLink(transaction, known)
  return true
}

/**
 * On Redis an id is free once its job is gone, also among the children of one parent. So such a child gets a new link, unless its sender
 * has seen the job of the old one. Its own leader then finds whether that is there after all. Returns the link that has to give way.
 */
function replacedBy(transaction: Transaction, link: StoredLink): StoredLink | undefined {
  const name = linkName(link)
  if (!isOfBullmq(link) || transaction.hasChanged('link', name)) return undefined
  const known = transaction.row<StoredLink>('link', name)
  const isChild = known !== undefined && !isUnborn(transaction.store.table, known.family, known.index)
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

/** Counts the rows that a job takes at once with these descendants. A handler that runs again adds children which it has already. */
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

/** Returns why a job cannot get these descendants; null: it can. Nothing is written. `parent` null: it is added with them. */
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

/** Returns a job that exists and has these descendants too, or with why it cannot have them. */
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
  // BullMQ's handlers fail with a refusal, and use an attempt.
  const runsAgain =
    error?.error?.code === 'SCHEDULE_FULL' && status.list === 'active' && bullmqQueue === undefined
  if (error !== null) return runsAgain ? waitForCapacity(transaction, status, descendants, error) : error
  const children = withDescendants(transaction, parent, descendants, context.staged)
  return { ...status, children, ...(children.open !== status.children?.open && { roomWaits: undefined }) }
}

/** `count` of the result tells the worker how long to wait. */
function waitForCapacity(
  transaction: Transaction,
  status: Status,
  all: readonly Descendant[],
  full: ChangeResult,
): ChangeResult {
  const { store } = transaction
  const { roomWaits = 0, children } = status
  const mayWait = mayWaitForCapacity(
    newRowsOf(store, status, all) + rowsBelow(all),
    store.passingRows(),
    roomWaits,
  )
  transaction.put({ ...status, roomWaits: mayWait ? roomWaits + 1 : undefined })
  if (mayWait) return { ...full, count: roomWaits }
  return refusal(
    'NO_ROOM_FOR_CHILDREN',
    `the job has ${children ? childCount(children) : 0} children, and the leader of the schedule of ${store.queue} has no room for ${all.length} more. A parent keeps a link to each child until it has finished. Run fewer such jobs at a time, or raise the node's --memory. Then retry the job`,
  )
}

/** Stores the links, and returns the family that the job has with them. {@link descendantsError} must have found nothing. */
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

/** Returns the number of the links. It reads a list of the table. */
function adopt(transaction: Transaction, { family, from, end }: Staged, queues: readonly string[]): number {
  const names = new Map(queues.map(queue => [queueHashOf(queue), queue]))
  const rows = unbornRowsOf(transaction.store.table, { family: family.number, from, end })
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
  // Its aliases go with its row.
  transaction.delete(id)
  transaction.put({ ...status, parent: undefined })
  report(transaction, { id: givenIdOf(status), parent, outcome: 'detached' })
  return { id, count: 1 }
}

/** Returns why a caller may not remove the descendants of a job, which lie in `queues`; null: it may. */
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

/** Each link of an order stores this. So it has the queues that the job is known to need, and only some others. */
export function reachFor({ children }: Status, reach: ChangeContext['reach']): ChangeContext['reach'] {
  if (reach === undefined) return undefined
  const known = children!.queues.filter(queue => reach.includes(queue))
  return [...new Set([...known, ...reach])].slice(0, REACH_MAX)
}

/** Cancels a job unless it has completed, and the rest of the flow below it. */
export function cancel(transaction: Transaction, status: Status, reach: ChangeContext['reach']): void {
  if (status.children !== undefined) giveOrder(transaction, status, 'cancel', reachFor(status, reach))
  if (status.list === 'completed' || isCancelled(status)) return
  carryOut(transaction, status, { type: 'cancel' })
}
