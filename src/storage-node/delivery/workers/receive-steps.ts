// What a receive does after each round, in which it has polled the leaders and acquired what it could, and got no job.

export type Round = {
  /** Some partition has responded to the poll. */
  readonly isServed: boolean
  /** A leader is missing, and the request does not go on without it yet. */
  readonly awaitsLeaders: boolean
  /** The poll may be out of date: other workers were faster, the offsets had no records, or acknowledgements have freed jobs. */
  readonly isPollStale: boolean
  /** A leader has called back since the poll began. */
  readonly wasWoken: boolean
  /** The worker's `waitMs` is not over. */
  readonly mayWait: boolean
  /** The node's own retry timeout is not over. */
  readonly mayRetry: boolean
}

export type Step = 'retryNow' | 'waitForLeaders' | 'waitForJobs' | 'notServed' | 'timedOut'

export function nextStep({ isServed, awaitsLeaders, isPollStale, wasWoken, mayWait, mayRetry }: Round): Step {
  if (isPollStale && (mayRetry || mayWait)) return 'retryNow'
  if (awaitsLeaders) return 'waitForLeaders'
  if (!isServed) return 'notServed'
  if (!mayWait) return 'timedOut'
  return wasWoken ? 'retryNow' : 'waitForJobs'
}
