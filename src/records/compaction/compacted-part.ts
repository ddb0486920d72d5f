export type CompactedState = {
  /** End of the compacted part, an offset: before it, only the newest record of each key is kept. Left out: 0. */
  readonly compacted?: number
  /** The part before the offset `end` is compacted since the time `since` (epoch milliseconds). Left out: there is no such part. */
  readonly thinned?: Thinned
}

type Thinned = { readonly end: number; readonly since: number }

/**
 * The compacted part of a log, and since when it is compacted. A record without a value says that its key was deleted. It stays for a time after the
 * older records of the key were removed, so that consumers that had read those learn of the deletion (KIP-534).
 */
export class CompactedPart {
  #end: number
  #thinned: Thinned | null

  constructor({ compacted = 0, thinned }: CompactedState) {
    this.#end = compacted
    this.#thinned = thinned ?? null
  }

  get end(): number {
    return this.#end
  }

  get state(): CompactedState {
    return {
      ...(this.#end === 0 ? {} : { compacted: this.#end }),
      ...(this.#thinned === null ? {} : { thinned: this.#thinned }),
    }
  }

  /** Returns the offset up to which the older records of all keys were removed before this time; 0: there is none. */
  thinnedBefore(time: number): number {
    return this.#thinned !== null && this.#thinned.since < time ? this.#thinned.end : 0
  }

  /**
   * Notes that the log is compacted up to `end` now. Only one time is kept. So later records without a value wait until the earlier ones may be
   * deleted, and then for their own time.
   */
  reached(end: number, now: number, deletedBefore: number): void {
    this.#end = end
    if (this.#thinned === null || this.#thinned.since < deletedBefore) this.#thinned = { end, since: now }
  }

  /**
   * Passes on batches of another replica, which replace the batches from this offset on. The other replica may have compacted less than this one. So
   * everything that is known of the replaced batches is forgotten before the new ones are there.
   */
  async *replacedBy(batches: AsyncIterable<Buffer>, from: number): AsyncGenerator<Buffer> {
    for await (const batch of batches) {
      this.cut(from)
      yield batch
    }
  }

  cut(offset: number): void {
    this.#end = Math.min(this.#end, offset)
    if (this.#thinned !== null && this.#thinned.end > offset) this.#thinned = null
  }
}
