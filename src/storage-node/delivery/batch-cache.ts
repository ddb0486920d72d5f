import { Semaphore } from 'dmq-wire/base/semaphore'
import type { Clock } from '../../shared/io/clock.ts'

/** Something that a cache counts. It must give up memory when it is told to. */
export type Cached = { bytes: number; evict(): void }

/** The batches that were used last, for all share partitions of a node: workers take a few records of each at a time. */
export class BatchCache {
  readonly clock: Clock
  /** A small batch may unpack to 32 MiB. */
  readonly openings = new Semaphore(2)
  readonly #bytesMax: number
  /** The one that was used longest ago comes first. */
  readonly #entries = new Set<Cached>()
  #newest: Cached | null = null
  #bytes = 0

  constructor(clock: Clock, bytesMax: number) {
    this.clock = clock
    this.#bytesMax = bytesMax
  }

  /** Counts more bytes for an entry, which may be new. */
  count(entry: Cached, more: number): void {
    this.touch(entry)
    entry.bytes += more
    this.#bytes += more
  }

  /** Evicts the oldest entries but this one, until the others fit. */
  makeSpace(kept: Cached): void {
    for (const oldest of this.#entries) {
      if (this.#bytes <= this.#bytesMax) break
      if (oldest !== kept) oldest.evict()
    }
  }

  touch(entry: Cached): void {
    if (entry === this.#newest) return
    this.#newest = entry
    this.#entries.delete(entry)
    this.#entries.add(entry)
  }

  drop(entry: Cached): void {
    if (this.#entries.delete(entry)) this.#bytes -= entry.bytes
    if (entry === this.#newest) this.#newest = null
  }
}
