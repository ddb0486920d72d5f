// One attempt at a job: the lock of a worker on it.

export type Position = { readonly partition: number; readonly offset: number }

/** Its partition is -1, and its offset names the job. `deliveryCount`: this lock, and those in a row before it that have expired. */
export type Claim = Position & {
  readonly stateEpoch: number
  readonly lock: number
  readonly deliveryCount: number
  /** Left out if it equals `lock`. See {@link tokenOf}. */
  readonly token?: number | undefined
  /** The end of the window of a rate limit that has counted it. */
  readonly windowEnd?: number | undefined
  /** Its duration, its end, and the request that has got it. */
  readonly ms?: number | undefined
  readonly until?: number | undefined
  readonly request?: string | undefined
  /** The place that the job had among those that waited. A lock of 0.7 lacks it. */
  readonly turn?: number | undefined
}

/** How a worker names its attempt: by its receipt, or by the token that it got with the status. */
export type AttemptName = (Position & { readonly lock: number }) | { readonly token: number }

/** How an attempt has ended. `reject`: its job gets a dead letter. */
export type Verdict = {
  readonly type: 'accept' | 'reject' | 'release' | 'giveBack'
  readonly delayMs?: number
}

export type EndedAttempt = Claim &
  Pick<Verdict, 'type'> & {
    readonly delayMs?: number | undefined
    readonly at: number
    /** True: its worker has not said that the job is done. */
    readonly isUnsuccessful?: true | undefined
  }

export function isAt({ partition, offset }: Position, other: Position | undefined): boolean {
  return other?.partition === partition && other.offset === offset
}

/**
 * Returns a number that grows with each attempt at one job; 0: there is no attempt. It is the number of the lock, except
 * in attempts that an older release has made on a topic.
 */
export function tokenOf(claim: Claim | undefined): number {
  return claim?.token ?? claim?.lock ?? 0
}

export function isAttempt(name: AttemptName, claim: Claim | undefined): boolean {
  if (claim === undefined) return false
  return 'lock' in name ? isAt(name, claim) && name.lock === claim.lock : name.token === tokenOf(claim)
}
