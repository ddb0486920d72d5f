import type { Clock } from '../../shared/io/clock.ts'
import type { MetadataState } from './metadata-state.ts'

/**
 * Time stamp of commands, in epoch milliseconds. It also tells how long a state has lasted.
 *
 * The time of the metadata never runs back. If the clock of a controller was ahead, this time is ahead of every other clock.
 * It would then stand still until they have caught up, which can take a year. Instead it goes on from there, as fast as the
 * monotonic clock.
 */
export class MetadataTime {
  readonly #parts: { readonly clock: Clock; readonly metadata: MetadataState }
  /** Milliseconds by which the time of the metadata is ahead of the monotonic clock: the largest value that was seen. */
  #ahead = Number.NEGATIVE_INFINITY

  constructor(parts: { readonly clock: Clock; readonly metadata: MetadataState }) {
    this.#parts = parts
  }

  now(): number {
    const { clock, metadata } = this.#parts
    const elapsed = clock.monotonic()
    this.#ahead = Math.max(this.#ahead, metadata.image.time - elapsed)
    return Math.max(clock.epoch(), Math.floor(elapsed + this.#ahead))
  }
}
