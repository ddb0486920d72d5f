import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { SuspectLimit } from '../attempts/suspects.ts'
import { suspectLimitAfter } from '../attempts/suspects.ts'

/**
 * A job is a record that a share group has met and not finished.
 *
 * ```
 *             acquire              accept
 *  available ---------> acquired ----------> done (no job any more)
 *      ^                  |  |                 ^
 *      +------------------+  +-----> dead -----+
 *       release; the lock     reject; the last   its dead letter is written
 *       or the session ends   attempt fails
 * ```
 *
 * Jobs are immutable, so the records of one acquisition share one. Times are epoch milliseconds.
 */
export type Job = AvailableJob | AcquiredJob | DeadJob

export type AvailableJob = History & { readonly state: 'available'; readonly dueAt: number }
export type AcquiredJob = History & {
  readonly state: 'acquired'
  readonly lockExpiresAt: number
  readonly owner: LockOwner
}
export type DeadJob = History & { readonly state: 'dead'; readonly diedAt: number }

/** What a job keeps through all its states. */
export type History = {
  readonly deliveryCount: number
  /** The number of its last acquisition; 0: there was none. */
  readonly lock: number
  /** The number of its first acquisition. Earlier receipts are of another life: from before a redrive, or a restore of the cluster. */
  readonly firstLock: number
  /** How the last counted attempt ended. */
  readonly cause: Cause
  /** What the worker said of that. */
  readonly reason: string
}

export type Cause = 'none' | 'released' | 'rejected' | 'lockExpired' | 'sessionEnded' | FinalCause

/** The job is done as soon as the attempt that holds it ends, in whichever way: an earlier one has succeeded late, or an operator has removed it. */
export type FinalCause = 'accepted' | 'removed'

export function isFinal(cause: Cause): cause is FinalCause {
  return cause === 'accepted' || cause === 'removed'
}

/** A member with a share session. Older releases have also stored the locks of workers over HTTP. */
export type Consumer = { readonly name: string; readonly isSession: boolean }

export type LockOwner = Consumer & {
  readonly lockMs: number
  /** The worker's id of its request: a repeat gets the same jobs. Empty: there is none. */
  readonly request: string
  /** Names the one call that was answered with the job. Empty: a repeat has got it too. */
  readonly call: string
  /** When the attempt began. 0, or left out: that is not known. */
  readonly since?: number | undefined
}

export function availableJob(
  { deliveryCount, lock, firstLock, cause, reason }: History,
  dueAt: number,
): AvailableJob {
  return { state: 'available', deliveryCount, lock, firstLock, cause, reason, dueAt }
}

export function acquiredJob(
  { deliveryCount, lock, firstLock, cause, reason }: History,
  owner: LockOwner,
  lockExpiresAt: number,
): AcquiredJob {
  return { state: 'acquired', deliveryCount, lock, firstLock, cause, reason, lockExpiresAt, owner }
}

export function deadJob({ deliveryCount, lock, firstLock, cause, reason }: History, diedAt: number): DeadJob {
  return { state: 'dead', deliveryCount, lock, firstLock, cause, reason, diedAt }
}

export const NEW_JOB = availableJob({ deliveryCount: 0, lock: 0, firstLock: 0, cause: 'none', reason: '' }, 0)

/** Its reason stays until an attempt fails, also in a copy. It tells a redrive by an older release from a second delivery. */
export const REDRIVEN_JOB = availableJob({ ...NEW_JOB, reason: 'it was redriven' }, 0)

/** Returns the one time that each state has. Logs and backups store it in one field. */
export function timeOf(job: Job): number {
  return job.state === 'available' ? job.dueAt : job.state === 'acquired' ? job.lockExpiresAt : job.diedAt
}

/** Returns the time within which a lock must be handed out. Later it might end before its owner can renew it. */
export function handOutMs(lockMs: number): number {
  return (2 / 3) * lockMs
}

export function isHeldBy(job: Job, { name, isSession }: Consumer): job is AcquiredJob {
  return job.state === 'acquired' && job.owner.name === name && job.owner.isSession === isSession
}

const CAUSES: Readonly<Record<Cause, string>> = {
  none: 'it has not failed',
  released: 'it was released',
  rejected: 'it was rejected',
  lockExpired: 'its lock expired',
  accepted: 'an earlier attempt has succeeded after its lock had expired',
  removed: 'it was removed, and ends with this attempt',
  sessionEnded: 'the share session of its consumer ended',
}

/** Says how the last attempt of a job ended, in the worker's words if there are any. */
export function failureText({ cause, reason }: Pick<Job, 'cause' | 'reason'>): string {
  return reason || CAUSES[cause]
}

/** Null: the job is no suspect. */
export function suspectLimitOf(job: Job, rules: Pick<ShareRules, 'deliveriesMax'>): SuspectLimit | null {
  if (job.cause !== 'lockExpired' && job.cause !== 'sessionEnded') return null
  return suspectLimitAfter(job.state === 'acquired' ? job.deliveryCount - 1 : job.deliveryCount, rules)
}
