// If a process both sends jobs and works on them, one shared transaction would answer both of its requests at
// once, and the process and the node would take turns being idle. When a large request gets its own
// transaction, the client handles that response while the node works on the next request.

import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'

/** A transaction with fewer jobs is not worth a sync of its own. */
const LARGE_JOBS = 16
const CHANGES_BETWEEN_PAUSES = 8
/**
 * A slow commit raises the estimate by only this fraction of the difference, because a long transaction may
 * have kept the node from noticing the commit in time.
 */
const RISE = 1 / 8

/** Decides when a transaction stops accepting further requests. */
export class Overlap {
  readonly #clock: Clock
  /** The estimated duration of a commit. It is null until the first commit has been timed. */
  #commitMs: number | null = null
  #beganAt = 0
  /** Counts the large transactions that were ended before the next request, and are not committed yet. */
  #ahead = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  begin(): void {
    this.#beganAt = this.#clock.monotonic()
  }

  /**
   * Returns true if this transaction is expected to commit while the next one is being built. With a slow
   * disk or distant replicas it would not, and each request would wait for the other's commit before its own.
   */
  shouldEnd(jobs: number): boolean {
    return (
      jobs >= LARGE_JOBS &&
      this.#commitMs !== null &&
      this.#commitMs <= this.#clock.monotonic() - this.#beganAt
    )
  }

  /**
   * Times the commit of a transaction that was just appended. Returns true if the next transaction should let
   * the disk sync of this one begin first.
   */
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

  /**
   * Yields in the middle of a long transaction, so that the responses to an earlier one can be sent. Returns
   * null if the caller should continue at once.
   */
  pauseAfter(changes: number): Promise<void> | null {
    return this.#ahead > 0 && changes % CHANGES_BETWEEN_PAUSES === 0 ? nextTurn(this.#clock) : null
  }
}
