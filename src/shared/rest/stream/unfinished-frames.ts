const BYTES_MAX = 32 * 1024 * 1024

export type FrameHolder = { evict(): void }

/**
 * The memory of the frames that all streams of a node have read in part. Past the budget, the stream that has held its bytes longest
 * is closed, and its client repeats its calls as plain requests. To stop reading instead would let stalled clients block all others.
 */
export class UnfinishedFrames {
  /** In the order in which their frames have begun. */
  readonly #held = new Map<FrameHolder, number>()
  #bytes = 0

  /** Notes how much a stream holds now. */
  hold(holder: FrameHolder, bytes: number): void {
    this.#bytes += bytes - (this.#held.get(holder) ?? 0)
    if (bytes === 0) return void this.#held.delete(holder)
    this.#held.set(holder, bytes)
    while (this.#bytes > BYTES_MAX) {
      const oldest = this.#held.keys().next().value!
      this.hold(oldest, 0)
      oldest.evict()
    }
  }
}
