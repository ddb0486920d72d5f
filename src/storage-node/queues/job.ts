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
export type Job = {
  readonly state: 'available' | 'acquired' | 'dead'
  /** Deliveries so far. */
  readonly count: number
  /** Available: it is due then. Acquired: its lock ends then. Dead: it died then. */
  readonly until: number
  /** The number of its last acquisition; 0: there was none. */
  readonly lock: number
  /** Set while it is acquired. */
  readonly hold: Hold | null
  /** How the last counted attempt ended. */
  readonly cause: Cause
  /** What the worker said of that. */
  readonly reason: string
}

export type Cause = 'none' | 'released' | 'rejected' | 'lockExpired' | 'sessionEnded'

/** A member with a share session, or a worker over HTTP. */
export type Holder = { readonly name: string; readonly isSession: boolean }

export type Hold = Holder & {
  readonly lockMs: number
  /** The worker's id of its request: a repeat gets the same jobs. Empty: there is none. */
  readonly request: string
  /** Names the one call that was answered with the job. Empty: a repeat has got it too. */
  readonly call: string
}

export const NEW_JOB: Job = {
  state: 'available',
  count: 0,
  until: 0,
  lock: 0,
  hold: null,
  cause: 'none',
  reason: '',
}

/** Returns the time within which a lock must be handed out. Later it might end before its holder can renew it. */
export function handOutMs(lockMs: number): number {
  return (2 / 3) * lockMs
}

export function isHeldBy({ hold }: Job, { name, isSession }: Holder): boolean {
  return hold?.name === name && hold.isSession === isSession
}

const CAUSES: Readonly<Record<Cause, string>> = {
  none: 'it has not failed',
  released: 'it was released',
  rejected: 'it was rejected',
  lockExpired: 'its lock expired',
  sessionEnded: 'the share session of its consumer ended',
}

/** Says how the last attempt of a job ended, in the worker's words if there are any. */
export function failureText({ cause, reason }: Pick<Job, 'cause' | 'reason'>): string {
  return reason || CAUSES[cause]
}
