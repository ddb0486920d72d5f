import type { Clock, Timer } from '../../shared/io/clock.ts'

/** A chunk that nobody has read yet keeps its memory for this long. */
const PINNED_MS = 5_000

export type Cached = {
  readonly bytes: number
  /** Set until it is read. Only chunks without it give way to others. */
  pin: Timer | null
  readonly evicted: () => void
}

/** The memory for chunks of all partitions of a node. Loads wait their turn for it. A chunk that is larger than all of it loads alone. */
export class ChunkCache {
  readonly #clock: Clock
  readonly #bytesMax: number
  /** The one that was used longest ago comes first. */
  readonly #loaded = new Set<Cached>()
  readonly #waiting = new Set<{ readonly bytes: number; readonly admit: () => void }>()
  #bytes = 0
  /** Bytes that are loading, or were not read yet. */
  #heldBytes = 0

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** True if a chunk that nobody has asked for may be loaded: that leaves half of the memory to those who do ask. */
  hasSpareCapacity(bytes: number): boolean {
    return this.#waiting.size === 0 && this.#heldBytes + bytes <= this.#bytesMax / 2
  }

  /** Runs `load` when there is memory for it. `evicted` is called when its result must be dropped. */
  async add<T>(bytes: number, load: () => Promise<T>, evicted: () => void): Promise<[T, Cached]> {
    await new Promise<void>(admit => {
      this.#waiting.add({ bytes, admit })
      this.#admit()
    })
    try {
      const content = await load()
      const cached: Cached = { bytes, evicted, pin: this.#clock.timer(PINNED_MS, () => this.used(cached)) }
      this.#loaded.add(cached)
      return [content, cached]
    } catch (error) {
      this.#bytes -= bytes
      this.#heldBytes -= bytes
      this.#admit()
      throw error
    }
  }

  used(cached: Cached): void {
    if (!this.#loaded.delete(cached)) return
    this.#loaded.add(cached)
    if (cached.pin === null) return
    cached.pin.cancel()
    cached.pin = null
    this.#heldBytes -= cached.bytes
    this.#admit()
  }

  drop(cached: Cached): void {
    this.used(cached)
    if (this.#loaded.delete(cached)) this.#bytes -= cached.bytes
  }

  #admit(): void {
    for (const next of this.#waiting) {
      if (this.#heldBytes > 0 && this.#heldBytes + next.bytes > this.#bytesMax) return
      for (const oldest of this.#loaded) {
        if (this.#bytes + next.bytes <= this.#bytesMax) break
        if (oldest.pin !== null) continue
        this.drop(oldest)
        oldest.evicted()
      }
      this.#waiting.delete(next)
      this.#bytes += next.bytes
      this.#heldBytes += next.bytes
      next.admit()
    }
  }
}
