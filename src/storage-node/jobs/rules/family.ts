// The rules of flows. A parent has counts of its children, and a *link* to each. A child *reports* to its link what becomes of it.

import { assert } from '../../../shared/base/assert.ts'

export type IfFailed = 'failParent' | 'wait' | 'ignore' | 'runParent' | 'drop'
export const CHILD_STATES = ['open', 'completed', 'ignored', 'failed'] as const
export type ChildState = (typeof CHILD_STATES)[number]

/** `bullmqQueue`: the key of its queue in BullMQ, whose rules then hold for it. */
export type ChildName = {
  readonly queue: string
  readonly id: string
  readonly bullmqQueue?: string | undefined
}

/** What a parent knows of its children, with a count of its links in each state. */
export type Family = Readonly<Record<ChildState, number>> & {
  /** No other family of its queue log has it, nor that of a job which has had the same id. A restored queue log has another `era`. */
  readonly number: number
  readonly era: string
  /** The index of its next link. */
  readonly next: number
  /** Of the descendants that it was given. Its children may add others. */
  readonly queues: readonly string[]
  readonly waits: number
  /** The key of its own queue, if BullMQ's rules hold. */
  readonly bullmqQueue?: string | undefined
  /** The delay of its first run, which begins when its children have finished. */
  readonly delayMs?: number | undefined
  readonly deliverAt?: number | undefined
  /** True: not all of its failed links are open again yet. */
  readonly isRetrying?: true | undefined
  /** True: its last cancel has kept all links. Release 0.7 dropped those of BullMQ. */
  readonly keepsLinks?: true | undefined
  /** The child for which its attempt is to fail. */
  readonly failure?: ChildName | undefined
}

/** What a child knows of its parent. `token` names its link for ever, and `round` counts the retries that came from there. */
export type Parent = {
  readonly queue: string
  readonly id: string
  readonly family: number
  readonly token: string
  readonly round: number
  readonly awaitsRetry: boolean
  readonly resultBytesMax: number
  readonly bullmqQueue?: string | undefined
  /** Names the topmost link above its own, or the root whose handler has added that. Left out: it was sent as the child of a root. */
  readonly branch?: string | undefined
}

/** `removeWaiting` spares the jobs that run or have failed. */
export type ChildOrder = 'remove' | 'cancel' | 'removeWaiting'

/** `leaving`: its parent is gone, and its child has yet to hear something. */
export type Link = ChildName & {
  readonly parentId: string
  /** The queue of its parent when it was made. `dmq copy --rename` may have given that another name. */
  readonly parentQueue: string
  readonly branch?: string | undefined
  readonly parentBullmqQueue?: string | undefined
  readonly family: number
  readonly index: number
  readonly token: string
  readonly round: number
  readonly ifFailed: IfFailed
  readonly state: ChildState | 'leaving'
  /** Only a child that has failed has one. */
  readonly reason?: string | undefined
  /** True: only a retry adds its child again. */
  readonly isGone?: true | undefined
  readonly order?: ChildOrder | undefined
}

/** `open`: it has been retried. `removed`: by a call for which BullMQ's rules hold. `lost`: it is gone in any other way. */
export type Outcome = 'open' | 'completed' | 'failed' | 'removed' | 'lost' | 'detached'
export type Report = {
  readonly outcome: Outcome
  readonly reason?: string | undefined
  /** True: the child is retried by a command of DMQ, for which BullMQ's rules do not hold. */
  readonly isRedriven?: boolean | undefined
}

/**
 * A job with children that is adopted may be above its new parent. So this goes up from parent to parent, and if it comes back, the job
 * fails its link. It names that link by its child.
 */
export type Probe = {
  readonly queue: string
  readonly id: string
  readonly token: string
  readonly hops: number
}
/** One that has got into the cycle of another link ends after so many. */
export const PROBE_HOPS_MAX = 10_000

export function newFamily(number: number, era: string): Family {
  return {
    number,
    era,
    next: 0,
    open: 0,
    completed: 0,
    ignored: 0,
    failed: 0,
    queues: [],
    waits: 0,
  }
}

export function isOfBullmq({ bullmqQueue }: Pick<Family, 'bullmqQueue'>): boolean {
  return bullmqQueue !== undefined
}

export function childCount({ open, completed, ignored, failed }: Family): number {
  return open + completed + ignored + failed
}

/** Null: the parent goes on as if it had never had this child. `isCancelled`: a retry of the parent will need the link. */
export function linkAfter<Own extends Link>(
  link: Own,
  { outcome, reason = '' }: Report,
  isCancelled = false,
): Own | null {
  assert(link.state !== 'leaving', 'only a link with a parent takes a report')
  if (outcome === 'open' || outcome === 'completed')
    return { ...link, state: outcome, reason: undefined, isGone: undefined }
  const isDropped = (outcome === 'removed' && isOfBullmq(link)) || link.ifFailed === 'drop'
  if (outcome === 'detached' || (isDropped && !isCancelled)) return null
  const state = link.ifFailed === 'wait' ? 'open' : link.ifFailed === 'failParent' ? 'failed' : 'ignored'
  return { ...link, state, reason, isGone: outcome !== 'failed' || undefined }
}

/** Returns a link whose child is to run again if it has failed, or else the failed descendants of that. Null: it has succeeded. */
export function retriedLink<Own extends Link>(link: Own): Own | null {
  if (link.state === 'completed' || link.state === 'leaving') return null
  return {
    ...link,
    state: 'open',
    round: link.round + 1,
    reason: undefined,
    isGone: undefined,
    order: undefined,
  }
}

/** `after` null: the link is dropped. */
export function familyAfter(family: Family, before: Link, after: Link | null): Family {
  assert(before.state !== 'leaving' && after?.state !== 'leaving', 'a link that leaves has no parent')
  const less = { ...family, [before.state]: family[before.state] - 1 }
  assert(less[before.state] >= 0, 'a parent has counted each of its links')
  const next = after === null ? less : { ...less, [after.state]: less[after.state] + 1 }
  if (after?.state !== 'failed' || before.state === 'failed')
    // In BullMQ a parent fails for a child even if that has been retried since.
    return next.failed === 0 && !isOfBullmq(next) ? { ...next, failure: undefined } : next
  const { queue, id, bullmqQueue } = after
  return { ...next, failure: { queue, id, bullmqQueue } }
}

/** Returns the `branch` for the children of a job with this parent. */
export function branchBelow(parent: Pick<Parent, 'branch' | 'token'> | undefined): string | undefined {
  return parent?.branch ?? parent?.token
}

/** True if the second is the first, which has been added again by a retry or after a restore, or was restored to a time before this link. */
export function isAddedAgain(before: Parent | undefined, { queue, id, branch }: Parent): boolean {
  return branch !== undefined && before?.branch === branch && before.queue === queue && before.id === id
}

/** True if the second is a later link of the same parent. Only one of BullMQ makes such a link to an id that it has had. */
export function isSameParent(before: Parent | undefined, { queue, token }: Parent): boolean {
  return before?.queue === queue && before.token.startsWith(token.slice(0, token.lastIndexOf('.') + 1))
}

/** True if a job with this id may become the child of a new link. */
export function mayAdopt(
  { parent }: { readonly parent?: Parent | undefined },
  formerToken: string | undefined,
): boolean {
  return parent === undefined || parent.token === formerToken
}
