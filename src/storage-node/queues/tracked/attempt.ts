// One attempt at a tracked job: the lock of a worker on one of its records, or in a direct queue on the job itself.

export type Position = { readonly partition: number; readonly offset: number }

/** `deliveryCount`: as the queue counts them for that record. */
export type Claim = Position & {
  readonly stateEpoch: number
  readonly lock: number
  readonly deliveryCount: number
  /** Left out if it equals `lock`. See {@link tokenOf}. */
  readonly token?: number | undefined
  /** The end of the window of a rate limit that has counted it. */
  readonly windowEnd?: number | undefined
  /** Only a direct lock has these: its duration, its end, and the request that has got it. */
  readonly ms?: number | undefined
  readonly until?: number | undefined
  readonly request?: string | undefined
  /** The place that the job had among those that waited. A lock of 0.7 lacks it. */
  readonly turn?: number | undefined
}

/** How a worker names its attempt: by its receipt, or by the token that it got with the status. */
export type AttemptName = (Position & { readonly lock: number }) | { readonly token: number }

/** What the queue is told when an attempt has ended. */
export type Verdict = {
  readonly type: 'accept' | 'reject' | 'release' | 'giveBack'
  readonly delayMs?: number
}

export type EndedAttempt = Claim &
  Pick<Verdict, 'type'> & { readonly delayMs?: number | undefined; readonly at: number }

/** True if it names no record: the leader of the schedule has handed the job out. */
export function isDirect(position: Position | undefined): boolean {
  // The protocol has this number as `NO_PARTITION`.
  return position?.partition === -1
}

export function isAt({ partition, offset }: Position, other: Position | undefined): boolean {
  return other?.partition === partition && other.offset === offset
}

/**
 * Returns a number that grows with each attempt at one job; 0: there is no attempt. Lock numbers cannot serve as that: each partition
 * counts its own, and a retry may go to another partition.
 */
export function tokenOf(claim: Claim | undefined): number {
  return claim?.token ?? claim?.lock ?? 0
}

export function isAttempt(name: AttemptName, claim: Claim | undefined): boolean {
  if (claim === undefined) return false
  return 'lock' in name ? isAt(name, claim) && name.lock === claim.lock : name.token === tokenOf(claim)
}
