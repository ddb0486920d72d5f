import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { Clock, Timer } from '../../../shared/io/clock.ts'

/**
 * The workers that wait at this node for jobs of one queue. One is woken at a time, and it wakes the next when it leaves. So
 * a job costs the same whether one worker waits or thousands.
 */
export class WaitingLine {
  /** Counts the wakes. A worker that has looked before the last one looks again instead of waiting. */
  wakes = 0
  /** Requests that are under way, waiting or not. */
  users = 0
  readonly #clock: Pick<Clock, 'monotonic' | 'timer'>
  readonly #waiting = new Set<() => void>()
  #poll: { readonly at: number; readonly timer: Timer } | null = null

  constructor(clock: Pick<Clock, 'monotonic' | 'timer'>) {
    this.#clock = clock
  }

  get waiting(): number {
    return this.#waiting.size
  }

  wake(): void {
    this.wakes += 1
    this.wakeNext()
  }

  /** For those who all get the same. */
  wakeAll(): void {
    this.wakes += 1
    for (const end of [...this.#waiting]) end()
  }

  wakeNext(): void {
    this.#waiting.values().next().value?.()
  }

  /**
   * Resolves when it is this worker's turn in one of the lines, or after `ms`. A wake may be lost, so one of each line looks after
   * `pollMs` anyway.
   */
  static wait(lines: readonly WaitingLine[], ms: number, pollMs: number, left: EndSignal): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        timer.cancel()
        left.removeEventListener('abort', end)
        for (const line of lines) {
          line.#waiting.delete(end)
          if (line.#waiting.size === 0) line.#stopPolling()
        }
        resolve()
      }
      const timer = lines[0]!.#clock.timer(ms, end)
      left.addEventListener('abort', end)
      for (const line of lines) {
        line.#waiting.add(end)
        line.#pollWithin(pollMs)
      }
    })
  }

  #pollWithin(ms: number): void {
    const at = this.#clock.monotonic() + ms
    if (this.#poll !== null && this.#poll.at <= at) return
    this.#stopPolling()
    const timer = this.#clock.timer(ms, () => {
      this.#poll = null
      this.wakeNext()
    })
    this.#poll = { at, timer }
  }

  #stopPolling(): void {
    this.#poll?.timer.cancel()
    this.#poll = null
  }
}
