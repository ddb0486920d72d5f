import type { Clock } from './clock.ts'

/** 24.8 days. Node fires a longer timer at once, so a longer wait takes several. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

export const nodeClock: Clock = {
  monotonic: () => performance.now(),
  epoch: () => Date.now(),
  timer(delayMs, callback) {
    let timeout: NodeJS.Timeout
    const wait = (ms: number): void => {
      timeout =
        ms > TIMEOUT_MS_MAX ? setTimeout(wait, TIMEOUT_MS_MAX, ms - TIMEOUT_MS_MAX) : setTimeout(callback, ms)
    }
    wait(Math.max(0, Math.ceil(delayMs)))
    return { cancel: () => clearTimeout(timeout) }
  },
  afterPending: callback => {
    setImmediate(callback)
  },
}
