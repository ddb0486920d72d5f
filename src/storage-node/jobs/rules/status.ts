/**
 * A job, as its queue stores it.
 *
 * ```
 *  delayed --> ready or prioritized --> active --> completed
 *     ^             ^          ^          |  +---> failed
 *     |          blocked       |          |
 *     +------------------------+----------+  a retry
 * ```
 *
 * A parent is `blocked` while it waits for its children. `life.ts` has the steps between the states.
 * Statuses are immutable, and are stored as JSON. Times are epoch milliseconds.
 */

import type { Usage } from 'dmq-wire/base/durable-limits'
import type { Backoff } from '../../../shared/metadata/share-config.ts'
import { type AttemptName, type Claim, type EndedAttempt, isAt, isAttempt, type Position } from './attempt.ts'
import type { Family, Parent } from './family.ts'
import type { LogSpan } from './job-log.ts'
import type { List } from './table/status-table.ts'

export type JobList = Extract<
  List,
  'delayed' | 'ready' | 'prioritized' | 'active' | 'completed' | 'failed' | 'blocked'
>
export type Keep = { readonly count?: number; readonly ms?: number }
export type Failure = { readonly at: number; readonly worker: string | null; readonly reason: string }

/** `name`: of the step that its end will be. Without a `signal` it is a sleep. */
export type Wait = { readonly name: string; readonly signal?: string | undefined; readonly since: number }

/** What a job has in each of its states. */
export type JobFacts = {
  /** Names its row. That is the id with which it was sent, unless it is set aside. */
  readonly id: string
  /** The id with which it was sent, while another job has that. */
  readonly formerId?: string | undefined
  /** A sequence number from the moment at which it was added. Jobs of releases before 0.9 have none. */
  readonly serial?: number | undefined
  /** Of a job without a serial that has moved: the id under which its data, result and log are stored. */
  readonly partsId?: string | undefined
  /** The row of the job that gets its id when it has ended. That one may be gone. */
  readonly successor?: string | undefined
  /** True: it does not begin before it has got its id. Until then `firstDueAt` is its time. */
  readonly isSuccessor?: true | undefined
  /** True: it was sent with `unique: 'untilDone'`. Older jobs say that by their run id. */
  readonly isUntilDone?: true | undefined
  /** True: it is a run of a repeating job. */
  readonly isRun?: true | undefined
  readonly name?: string | undefined
  /** Of its key, if it has one. */
  readonly keyHash?: number | undefined
  /** A sequence number, which orders jobs with one sort key. No two have the same. */
  readonly turn: number
  readonly priority: number
  /** Its priority, while it waits once without that. */
  readonly skippedPriority?: number | undefined
  readonly addedAt: number
  /** When its event became this job, if that is a replay or has a timestamp in the future. */
  readonly takenInAt?: number | undefined
  /** When its first attempt was due, unless that is `addedAt`. */
  readonly firstDueAt?: number | undefined
  /** Since when its present run is due, unless that is `addedAt`. */
  readonly availableAt?: number | undefined
  /** Left out: it follows from its id and the moment of its adding. */
  readonly runId?: string | undefined
  /** The offset of its data, and how often that has changed. */
  readonly dataAt: number
  readonly revision: number
  /** Changes each time that the job waits again or is locked. Empty: it has taken no step yet. */
  readonly run: string
  /** The position of the event of which it was made, as `@0-17`. */
  readonly origin?: string | undefined
  /** Its event could not be decoded, which a retry tries again. `lost`: not even the bytes are kept. */
  readonly undecoded?: 'kept' | 'lost' | undefined
  /** Its value is the JSON that a schema has made of its event, in which large numbers are strings. */
  readonly isDecoded?: true | undefined
  /** The last attempt that has ended. A repeat of its end gets the same verdict. */
  readonly ended?: EndedAttempt | undefined
  /** The token of an attempt at an earlier run that has never ended. */
  readonly lostToken?: number | undefined
  readonly attempts: number
  readonly starts: number
  readonly stalls: number
  readonly startedAt?: number | undefined
  readonly worker?: string | undefined
  readonly attemptsMax?: number | undefined
  readonly backoff?: Backoff | undefined
  readonly keepCompleted?: Keep | undefined
  readonly keepFailed?: Keep | undefined
  readonly progress?: string | undefined
  readonly failures?: readonly Failure[] | undefined
  /** The attempts that its handler has ended with a reason, and that do not count. */
  readonly postponed?: { readonly count: number; readonly at: number; readonly reason: string } | undefined
  /** The turn that it gets back when its delay is over. */
  readonly keptTurn?: number | undefined
  /** `lastAt`: the offset of its last line. */
  readonly log?: (LogSpan & { readonly lastAt: number }) | undefined
  /** `lastAt`: the offset of its last step. */
  readonly steps?: (Usage & { readonly lastAt: number }) | undefined
  /** The offset of its result, if that is too large to lie in its status. */
  readonly resultAt?: number | undefined
  readonly fields?: Readonly<Record<string, string>> | undefined
  /** The note that is deleted when the job is finished or removed. */
  readonly note?: string | undefined
  /** How long its id is to stay reserved. Left out once that time has begun. */
  readonly reservesMs?: number | undefined
  /** How often in a row its handler has found no space for children. */
  readonly capacityWaits?: number | undefined
  readonly parent?: Parent | undefined
  readonly children?: Family | undefined
}

type StateFields =
  | 'dueAt'
  | 'position'
  | 'claim'
  | 'finishedAt'
  | 'result'
  | 'resultError'
  | 'isLetterDue'
  | 'holdsKey'
  | 'wait'
/** A state has these fields, and none of the others. */
type With<Own> = JobFacts & Own & { readonly [Field in Exclude<StateFields, keyof Own>]?: undefined }

/** `wait`: its handler has suspended it, until `dueAt` at the latest. */
export type Delayed = With<{
  readonly list: 'delayed'
  readonly dueAt: number
  readonly wait?: Wait | undefined
}>
export type Blocked = With<{ readonly list: 'blocked' }>
/** It waits only for a worker, or for its key. `claim`: a lock that has expired. */
export type Runnable = With<{ readonly list: 'ready' | 'prioritized'; readonly claim?: Claim | undefined }>
export type Active = With<{ readonly list: 'active'; readonly position: Position; readonly claim: Claim }>
/** `position`: only a dead job that gets a dead letter has one, by which that names this death. */
export type Finished = With<{
  readonly list: 'completed' | 'failed'
  readonly finishedAt: number
  readonly position?: Position | undefined
  readonly claim?: Claim | undefined
  readonly result?: string | undefined
  /** Why the result of its handler was not stored. */
  readonly resultError?: string | undefined
  /** Its dead letter is not written yet. */
  readonly isLetterDue?: true | undefined
  /** True: it has died under order by key, and the later jobs of its key wait for a decision about it. */
  readonly holdsKey?: true | undefined
}>

export type Status = Delayed | Blocked | Runnable | Active | Finished

const STATES = {
  delayed: 'delayed',
  ready: 'waiting',
  prioritized: 'prioritized',
  active: 'active',
  completed: 'completed',
  failed: 'failed',
  blocked: 'waiting-children',
} as const satisfies Record<JobList, string>
export type State = (typeof STATES)[JobList]

export function isJobList(list: List): list is JobList {
  return list in STATES
}

/** Returns the state that users see. */
export function stateOf({ list }: Pick<Status, 'list'>): State {
  return STATES[list]
}

export function listOf(state: State): JobList {
  return state === 'waiting-children' ? 'blocked' : state === 'waiting' ? 'ready' : state
}

export function isRunnable(status: Status): status is Runnable {
  return status.list === 'ready' || status.list === 'prioritized'
}

export function isFinished(status: Status): status is Finished {
  return status.list === 'completed' || status.list === 'failed'
}

/** The last failure of a job whose flow is cancelled. Release 0.7 has stored nothing else that tells so. */
export const CANCELLED = 'its flow was cancelled'

/** A cancelled job is dead, but nothing is wrong with it. A handler may fail with the same reason, and that ends an attempt. */
export function isCancelled({ list, failures, ended }: Status): boolean {
  const last = list === 'failed' ? failures?.at(-1) : undefined
  return last?.reason === CANCELLED && (last.worker === null || last.at !== ended?.at)
}

/** Only BullMQ stores options with a job. */
export function isJobOfBullmq({ fields }: Status): boolean {
  return fields?.opts !== undefined
}

/** True if a program of BullMQ has chosen its id. Redis adds no other job with that for as long as it keeps this one. */
export function hasChosenJobId({ id, fields }: Status): boolean {
  return fields?.scheduler === undefined && fields?.opts?.includes(`"jobId":${JSON.stringify(id)}`) === true
}

export function isInFlow({ parent, children }: Status): boolean {
  return (parent ?? children) !== undefined
}

export function sortKeyOf(status: Status): number {
  if (isFinished(status)) return status.finishedAt
  return status.list === 'delayed' ? status.dueAt : status.list === 'prioritized' ? status.priority : 0
}

/**
 * Says whether a worker may end an attempt. A late one may, until another has begun. `name` left out: the caller means whichever
 * attempt runs.
 */
export function endRule(status: Status, name: AttemptName | undefined): 'end' | 'repeat' | 'lockLost' {
  if (name === undefined) return status.list === 'active' ? 'end' : 'lockLost'
  if (isAttempt(name, status.ended)) return 'repeat'
  return isAttempt(name, status.claim) && !isFinished(status) ? 'end' : 'lockLost'
}

/** True if an attempt has ended, and the next is not due yet. */
export function isInBackoff({ starts, dueAt = 0 }: Status, now: number): boolean {
  return starts > 0 && dueAt > now
}

/** True for a delayed job whose last attempt has failed, or was put off. */
export function isRetrying({ list, starts, wait }: Status): boolean {
  return list === 'delayed' && starts > 0 && wait === undefined
}

/** True if it waits for the time with which it was sent. */
export function isScheduled({ list, starts }: Status): boolean {
  return list === 'delayed' && starts === 0
}

/** Returns the position of the event of which a job was made. */
export function originOf({ origin = '' }: Status): Position | undefined {
  const [, partition, offset] = /^@(\d+)\D(\d+)/.exec(origin) ?? []
  return offset === undefined ? undefined : { partition: Number(partition), offset: Number(offset) }
}

/** Returns the id for the job of a record whose own id belongs to another unfinished job. */
export function idBeside(id: string, { partition, offset }: Position): string {
  return `${id}~${partition}-${offset}`
}

/** For a dead job. A worker may ask for no dead letter. */
export function hasDeadLetter({ position, ended }: Status): boolean {
  return position !== undefined && !(ended?.type === 'accept' && isAt(position, ended))
}

/** Returns `availableAt` of a new job. A sender whose clock is ahead must not hide how long its job waits, and all behind it. */
export function firstAvailableAt(addedAt: number, now: number): number | undefined {
  return addedAt > now ? now : undefined
}
