/**
 * The status of a tracked job. A *run* is one record of the job in its queue. The queue decides which worker gets that record, and
 * the status says whether it still counts.
 *
 * ```
 *  delayed --> ready ------> waiting --+--> active --> completed
 *     |                                |      |  +---> failed
 *     +------> prioritized -> offered -+      +------> a new run: delayed, ready or prioritized
 * ```
 *
 * Statuses are immutable, and are stored as JSON. Times are epoch milliseconds.
 */

import type { Backoff } from '../../../shared/metadata/share-config.ts'
import type { List } from './status-table.ts'

export type JobList = Extract<
  List,
  'delayed' | 'ready' | 'waiting' | 'prioritized' | 'offered' | 'active' | 'completed' | 'failed'
>
export type Position = { readonly partition: number; readonly offset: number }
export type Keep = { readonly count?: number; readonly ms?: number }
export type Failure = { readonly at: number; readonly worker: string | null; readonly reason: string }

/** The lock of a worker on a run. `deliveryCount`: as the queue counts them for that record. */
export type Claim = Position & {
  readonly stateEpoch: number
  readonly lock: number
  readonly deliveryCount: number
}

/** What the queue is told when an attempt has ended. */
export type Verdict = {
  readonly type: 'accept' | 'reject' | 'release' | 'giveBack'
  readonly delayMs?: number
}

export type Status = {
  readonly id: string
  readonly name?: string | undefined
  readonly list: JobList
  /** Orders jobs with one sort key. No two have the same. */
  readonly turn: number
  readonly priority: number
  readonly addedAt: number
  readonly dueAt?: number | undefined
  /** The offset of its data, and how often that has changed. */
  readonly dataAt: number
  readonly revision: number
  readonly run: string
  /** The run with which it has got its status, if it was sent without one. */
  readonly origin?: string | undefined
  /** True: no run of it is in the queue yet, nor was. */
  readonly isNew?: true | undefined
  /** Where its run lies, once that is known. */
  readonly position?: Position | undefined
  /** The last lock that has begun this run. */
  readonly claim?: Claim | undefined
  /** The last attempt that has ended. A repeat of its end, and a second delivery of its record, get the same verdict. */
  readonly ended?: (Claim & Verdict & { readonly at: number }) | undefined
  readonly attempts: number
  readonly starts: number
  readonly stalls: number
  readonly startedAt?: number | undefined
  readonly finishedAt?: number | undefined
  readonly worker?: string | undefined
  readonly attemptsMax?: number | undefined
  readonly backoff?: Backoff | undefined
  readonly keepCompleted?: Keep | undefined
  readonly keepFailed?: Keep | undefined
  readonly progress?: string | undefined
  readonly result?: string | undefined
  readonly failures?: readonly Failure[] | undefined
  /** Its lines have the numbers from `first` up to `end`. `lastAt`: the offset of the last one. */
  readonly log?:
    | { readonly first: number; readonly end: number; readonly length: number; readonly lastAt: number }
    | undefined
  readonly fields?: Readonly<Record<string, string>> | undefined
  /** The note that is deleted when the job is finished or removed. */
  readonly note?: string | undefined
  /** How long its id is to stay reserved. Left out once that time has begun. */
  readonly reservesMs?: number | undefined
}

const STATES = {
  delayed: 'delayed',
  ready: 'waiting',
  waiting: 'waiting',
  prioritized: 'prioritized',
  offered: 'prioritized',
  active: 'active',
  completed: 'completed',
  failed: 'failed',
} as const satisfies Record<JobList, string>
export type State = (typeof STATES)[JobList]

/** Returns the state that users see. */
export function stateOf({ list }: Pick<Status, 'list'>): State {
  return STATES[list]
}

/** Returns the lists of a state, the one whose jobs run first before the other. */
export function listsOf(state: State): readonly JobList[] {
  return state === 'waiting'
    ? ['waiting', 'ready']
    : state === 'prioritized'
      ? ['offered', 'prioritized']
      : [state]
}

export function isFinished({ list }: Status): boolean {
  return list === 'completed' || list === 'failed'
}

export function sortKeyOf(status: Status): number {
  if (isFinished(status)) return status.finishedAt!
  return status.list === 'delayed' ? status.dueAt! : stateOf(status) === 'prioritized' ? status.priority : 0
}

export function isAt({ partition, offset }: Position, other: Position | undefined): boolean {
  return other?.partition === partition && other.offset === offset
}

/** Returns the job with a run that is still to be sent. Its earlier run counts no more. */
export function withNewRun(status: Status, run: string, turn: number, dueAt: number | undefined): Status {
  const list = dueAt !== undefined ? 'delayed' : status.priority > 0 ? 'prioritized' : 'ready'
  return {
    ...status,
    list,
    turn,
    run,
    dueAt,
    position: undefined,
    claim: undefined,
    finishedAt: undefined,
    result: undefined,
  }
}

/** Returns the job as it waits in its queue. */
export function inQueue(status: Status, position: Position): Status {
  return { ...status, list: status.priority > 0 ? 'offered' : 'waiting', position, isNew: undefined }
}

export type BeginRule = 'begin' | 'repeat' | 'accept' | 'reject'

/** Says what becomes of a record of the job's present run that a worker has locked. */
export function beginRule(status: Status, claim: Claim, isRedriven: boolean): BeginRule {
  if (status.list === 'failed' && isRedriven && claim.lock > (status.claim?.lock ?? 0)) return 'begin'
  // The queue has not heard of the end. A failed job must still get its dead letter.
  if (isFinished(status))
    return status.ended?.type === 'reject' && isAt(claim, status.ended) ? 'reject' : 'accept'
  if (status.position !== undefined && !isAt(claim, status.position)) return 'accept'
  return status.list === 'active' && claim.lock <= status.claim!.lock ? 'repeat' : 'begin'
}

/** Counts the deliveries since the last known one whose locks have expired. One that was given back is not counted by the queue. */
export function stallsBefore({ claim: last, ended }: Status, claim: Claim): number {
  if (last === undefined || !isAt(claim, last)) return claim.deliveryCount - 1
  const wasReleased = ended?.lock === last.lock && ended.type === 'release'
  return Math.max(0, claim.deliveryCount - last.deliveryCount - (wasReleased ? 1 : 0))
}

export function begun(status: Status, claim: Claim, worker: string, turn: number, now: number): Status {
  return {
    ...status,
    list: 'active',
    turn,
    isNew: undefined,
    position: { partition: claim.partition, offset: claim.offset },
    claim,
    starts: status.starts + 1,
    stalls: status.stalls + stallsBefore(status, claim),
    startedAt: now,
    finishedAt: undefined,
    dueAt: undefined,
    worker,
  }
}

/**
 * Says whether a worker may end an attempt. A late one may, until another has begun. `lock` left out: the caller means whichever
 * attempt runs.
 */
export function endRule(status: Status, lock: number | undefined): 'end' | 'repeat' | 'lockLost' {
  if (lock === undefined) return status.list === 'active' ? 'end' : 'lockLost'
  if (status.ended?.lock === lock) return 'repeat'
  return status.claim?.lock === lock && !isFinished(status) ? 'end' : 'lockLost'
}

/** True if an attempt has ended, and the next is not due yet. */
export function isInBackoff({ starts, dueAt = 0 }: Status, now: number): boolean {
  return starts > 0 && dueAt > now
}

/** True if it waits for the time with which it was sent. */
export function isScheduled({ list, starts }: Status): boolean {
  return list === 'delayed' && starts === 0
}
