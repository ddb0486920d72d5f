/** Time. `monotonic` for intervals, `epoch` for what people read; both in milliseconds. */
export interface Clock {
  monotonic(): number
  epoch(): number
  /** Calls back once, `delayMs` from now or a little later. A callback may return a promise: a clock that tests move waits for it. */
  timer(delayMs: number, callback: () => unknown): Timer
  /** Calls back when everything that is ready now (messages, finished writes) has been handled. */
  afterPending(callback: () => void): void
  /** See {@link timeoutOf}. Default: 1. */
  readonly timeoutFactor?: number | undefined
}

export interface Timer {
  cancel(): void
}

/**
 * Returns a limit that only a failure should reach, such as that of a commit. Tests stretch all of them by one factor, so that
 * a node which gets no core for seconds is not taken for a failed one. Pauses and polls are no such limits.
 */
export function timeoutOf(clock: Pick<Clock, 'timeoutFactor'>, ms: number): number {
  return ms * (clock.timeoutFactor ?? 1)
}

/** Resolves so many milliseconds from now, or a little later. */
export function sleep(clock: Pick<Clock, 'timer'>, ms: number): Promise<void> {
  return new Promise(resolve => clock.timer(ms, resolve))
}

/** Resolves as the promise does, or with `late` after `ms`. No timer is left behind. */
export function within<T>(promise: Promise<T>, ms: number, clock: Pick<Clock, 'timer'>, late: T): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = clock.timer(ms, () => {
      timer.cancel()
      resolve(late)
    })
    promise.then(
      value => {
        timer.cancel()
        resolve(value)
      },
      error => {
        timer.cancel()
        reject(error)
      },
    )
  })
}
