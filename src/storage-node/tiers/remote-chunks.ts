import { assert } from '../../shared/base/assert.ts'
import { free } from '../../shared/base/own-memory.ts'
import { type Clock, sleep } from '../../shared/io/clock.ts'
import type { OffsetRange, TierRow } from '../../shared/metadata/tier.ts'
import { batchBytes } from '../../shared/protocol/kafka/record-batch.ts'
import type { Aborted } from '../records/producers/transactions.ts'
import type { Cached, ChunkCache } from './chunk-cache.ts'
import type { Chunk, Footer, ListEntry } from './footer.ts'
import type { TierLimits } from './limits.ts'
import { SegmentTree } from './segment-tree.ts'
import { BucketUnavailable, DamagedObject, type TierStore } from './tier-store.ts'

const CHUNKS_AHEAD = 4
const AGAIN_MS = 500

export type RemoteParts = {
  readonly store: TierStore
  readonly cache: ChunkCache
  readonly clock: Clock
  readonly limits: TierLimits
  readonly isStopped: () => boolean
  /** Called when the bucket has lost these offsets. */
  readonly damaged: (range: OffsetRange, reason: string) => void
  /** Called when it has given them. They may have been put back. */
  readonly sound: (range: OffsetRange) => void
}

/** `aborted`: the transactions with records in it. `content` may be freed in the next turn of the event loop: copy what you keep. */
export type LoadedChunk = OffsetRange & { readonly content: Buffer; readonly aborted: readonly Aborted[] }

type Place = { readonly key: string; readonly chunk: Chunk; readonly aborted: readonly Aborted[] }
type Kept = LoadedChunk & { readonly cached: Cached }

/** Loads the chunks of one partition, and keeps them while the cache allows. Readers of one chunk share its request. */
export class RemoteChunks {
  readonly #parts: RemoteParts
  /** Both by the first offset. */
  readonly #kept = new Map<number, Kept>()
  readonly #loading = new Map<number, Promise<LoadedChunk>>()
  #isReadingAhead = false
  #isClosed = false

  constructor(parts: RemoteParts) {
    this.#parts = parts
  }

  /** Returns the chunk with this offset, if that needs no request. */
  known(offset: number): LoadedChunk | undefined {
    const kept = this.#keptAt(offset)
    if (kept !== undefined) this.#parts.cache.used(kept.cached)
    return kept
  }

  #keptAt(offset: number): Kept | undefined {
    return this.#kept.values().find(({ from, to }) => from <= offset && offset < to)
  }

  /** `offset` must lie in the row. */
  async load(row: TierRow, offset: number): Promise<LoadedChunk> {
    return this.#keptAt(offset) ?? this.#load(await this.#placeOf(row, offset))
  }

  /** Begins to load the chunks from an offset on, up to `end`, while there is memory to spare. A failure shows when they are read. */
  readAhead(row: TierRow, offset: number, end: number): void {
    if (this.#isReadingAhead) return
    this.#isReadingAhead = true
    void this.#readAhead(row, offset, end)
      .catch(() => {})
      .finally(() => (this.#isReadingAhead = false))
  }

  async #readAhead(row: TierRow, offset: number, end: number): Promise<void> {
    for (let [next, left] = [offset, CHUNKS_AHEAD]; next < end && left > 0; left--) {
      const place = await this.#placeOf(row, next)
      next = place.chunk.to
      if (this.#kept.has(place.chunk.from) || this.#loading.has(place.chunk.from)) continue
      if (!this.#parts.cache.hasSpareRoom(place.chunk.bytes)) return
      this.#load(place).catch(() => {})
    }
  }

  footerOf(segment: ListEntry): Promise<Footer> {
    return this.#parts.store.footer(segment.ref).catch(error => this.#failed(error, segment))
  }

  async #placeOf(row: TierRow, offset: number): Promise<Place> {
    const segment = await new SegmentTree(this.#parts.store, row).first(({ to }) => to > offset)
    const footer = segment && (await this.footerOf(segment))
    const chunk = footer?.chunks.find(({ from, to }) => from <= offset && offset < to)
    if (chunk === undefined) {
      const lost = { from: offset, to: footer?.span.from ?? row.end }
      return this.#failed(new DamagedObject(`no segment in the bucket has offset ${offset}`), lost)
    }
    const aborted = footer!.aborted.filter(({ first, marker }) => first < chunk.to && marker >= chunk.from)
    return { key: segment!.ref.key, chunk, aborted }
  }

  async #load(place: Place): Promise<LoadedChunk> {
    const { from } = place.chunk
    const known = this.#kept.get(from) ?? this.#loading.get(from)
    if (known !== undefined) return known
    const loading = this.#fetch(place).finally(() => this.#loading.delete(from))
    this.#loading.set(from, loading)
    return loading
  }

  async #fetch({ key, chunk, aborted }: Place): Promise<LoadedChunk> {
    const { store, cache, clock } = this.#parts
    const { from, to, bytes } = chunk
    const evicted = (): void => {
      this.#kept.delete(from)
      // A replay would cause several full garbage collections a second, and producers wait for each.
      clock.afterPending(() => free(content))
    }
    const [content, cached] = await cache
      .add(bytes, () => store.part(key, chunk), evicted)
      .catch(error => this.#failed(error, chunk))
    this.#parts.sound(chunk)
    const kept = { from, to, content, aborted, cached }
    if (this.#isClosed) cache.drop(cached)
    else this.#kept.set(from, kept)
    return kept
  }

  #failed(error: unknown, { from, to }: OffsetRange): never {
    if (error instanceof DamagedObject) this.#parts.damaged({ from, to }, error.message)
    throw error
  }

  /** Repeats work while the bucket is unavailable, for as long as a reader waits. */
  async patiently<T>(work: () => Promise<T>): Promise<T> {
    const { clock, limits, isStopped } = this.#parts
    for (const end = clock.monotonic() + limits.readMs; ; await sleep(clock, AGAIN_MS))
      try {
        return await work()
      } catch (error) {
        const isOver = clock.monotonic() >= end || this.#isClosed || isStopped()
        if (isOver || !(error instanceof BucketUnavailable)) throw error
      }
  }

  close(): void {
    this.#isClosed = true
    for (const { cached } of this.#kept.values()) this.#parts.cache.drop(cached)
    this.#kept.clear()
  }
}

export function* batchesIn({ content }: Pick<LoadedChunk, 'content'>): Generator<Buffer> {
  assert(content.length > 0, 'a chunk is read before it is freed')
  for (let at = 0; at < content.length; at += batchBytes(content, at))
    yield content.subarray(at, at + batchBytes(content, at))
}
