// A process that sends and works would get the responses to both at once, so that it and the node would take turns. If a large request has
// its own transaction, its client works on the response while the node works on the next request.

import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'

/** A transaction with fewer jobs is not worth a sync of its own. */
const LARGE_JOBS = 16
const CHANGES_BETWEEN_PAUSES = 8
/** A slow commit moves the estimate only by this share: it may have been noticed late, behind a long transaction. */
const RISE = 1 / 8

/** Decides when a transaction takes no further request. */
export class Overlap {
  readonly #clock: Clock
  /** What a commit takes of late. Null: none was timed yet. */
  #commitMs: number | null = null
  #beganAt = 0
  /** Large transactions that were cut off from the next request, and are not committed yet. */
  #ahead = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  begin(): void {
    this.#beganAt = this.#clock.monotonic()
  }

  /**
   * True if the commit of this transaction would be over while the next one is made. With a slow disk or distant replicas it would not, and
   * each request would wait for the other's commit before its own.
   */
  shouldEnd(jobs: number): boolean {
    return (
      jobs >= LARGE_JOBS &&
      this.#commitMs !== null &&
      this.#commitMs <= this.#clock.monotonic() - this.#beganAt
    )
  }

  /** For a transaction that is appended. Returns whether the next one should let its sync begin first. */
  appended(jobs: number, committed: () => Promise<boolean>): boolean {
    if (jobs < LARGE_JOBS) return false
    const overlaps = this.shouldEnd(jobs)
    const since = this.#clock.monotonic()
    this.#ahead += Number(overlaps)
    void committed().then(() => {
      const ms = this.#clock.monotonic() - since
      const known = this.#commitMs ?? ms
      this.#commitMs = Math.min(ms, known + (ms - known) * RISE)
      this.#ahead -= Number(overlaps)
    })
    return overlaps
  }

  /** Lets the responses to an earlier transaction go out in the middle of a long one. Null: go on at once. */
  pauseAfter(changes: number): Promise<void> | null {
    return this.#ahead > 0 && changes % CHANGES_BETWEEN_PAUSES === 0 ? nextTurn(this.#clock) : null
  }
}
