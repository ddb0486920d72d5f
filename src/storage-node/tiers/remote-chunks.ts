import { assert } from '../../shared/base/assert.ts'
import { free } from '../../shared/base/own-memory.ts'
import { type Clock, sleep } from '../../shared/io/clock.ts'
import type { OffsetRange, TierRow } from '../../shared/metadata/tier.ts'
import { batchBytes } from '../../shared/protocol/kafka/record-batch.ts'
import type { Aborted } from '../records/producers/transactions.ts'
import { UnavailableRecords } from '../records/unreadable-records.ts'
import type { Cached, ChunkCache } from './chunk-cache.ts'
import type { Chunk, Footer, ListEntry } from './footer.ts'
import type { TierLimits } from './limits.ts'
import type { Replacements } from './replacements.ts'
import { cutAt, nullIfDamaged, SegmentTree } from './segment-tree.ts'
import { BucketUnavailable, DamagedObject, type TierStore } from './tier-store.ts'

const CHUNKS_AHEAD = 4
const AGAIN_MS = 500

export type RemoteParts = {
  readonly store: TierStore
  readonly cache: ChunkCache
  readonly clock: Clock
  readonly limits: TierLimits
  readonly isStopped: () => boolean
  readonly replacements: Pick<Replacements, 'in'>
  /** Called when the bucket has lost these offsets. */
  readonly damaged: (range: OffsetRange, reason: string) => void
  /** Called when it has given them. They may have been put back. */
  readonly sound: (range: OffsetRange) => void
}

/**
 * `aborted`: the transactions with records in it. `content` may go on behind `to`, with records that do not count. It may be freed in
 * the next turn of the event loop: copy what you keep.
 */
export type LoadedChunk = OffsetRange & { readonly content: Buffer; readonly aborted: readonly Aborted[] }

export type ChunkPosition = {
  readonly key: string
  readonly chunk: Chunk
  readonly aborted: readonly Aborted[]
}
type Loading = { readonly key: string; readonly to: number; readonly chunk: Promise<LoadedChunk> }
type Kept = LoadedChunk & { readonly cached: Cached }

/** Loads the chunks of one partition, and keeps them while the cache allows. Readers of one chunk share its request. */
export class RemoteChunks {
  readonly #parts: RemoteParts
  /** Both by the first offset. */
  readonly #kept = new Map<number, Kept>()
  readonly #loading = new Map<number, Loading>()
  /** A reader that goes on in it needs no further listing. */
  #lastReplacement: Footer | null = null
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
    if (this.#isClosed) throw new UnavailableRecords('the tier has changed during the read')
    const kept = this.#keptAt(offset)
    if (kept !== undefined) return kept
    const position = await this.#positionOf(row, offset)
    return this.#load(position).catch(error =>
      this.#replaced(error, position.chunk, offset, other => this.#load(other)),
    )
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
    for (let next = offset, left = CHUNKS_AHEAD; next < end && left > 0; left--) {
      const position = await this.#positionOf(row, next)
      const { from, to, bytes } = position.chunk
      next = to
      if (this.#kept.has(from) || this.#loading.has(from)) continue
      if (!this.#parts.cache.hasSpareCapacity(bytes)) return
      this.#load(position).catch(() => {})
    }
  }

  async #positionOf(row: TierRow, offset: number): Promise<ChunkPosition> {
    const segment = await new SegmentTree(this.#parts.store, row).first(({ to }) => to > offset)
    if (segment !== null && segment.from <= offset) return this.positionIn(segment, offset)
    const unlisted = new DamagedObject(`no segment in the bucket has offset ${offset}`)
    return this.#replaced(
      unlisted,
      { from: offset, to: segment?.from ?? row.end },
      offset,
      async found => found,
    )
  }

  /** Finds the chunk with an offset of a segment: in that segment, or in a replacement. */
  async positionIn(segment: ListEntry, offset: number): Promise<ChunkPosition> {
    try {
      const position = positionOf(await this.#parts.store.footer(segment.ref), offset, segment.to)
      if (position !== null) return position
      throw new DamagedObject(`no segment in the bucket has offset ${offset}`)
    } catch (error) {
      return this.#replaced(error, segment, offset, async found => found)
    }
  }

  /** Uses the first replacement that serves for an offset of a lost range. If there is none, the range is reported, and `error` thrown. */
  async #replaced<T>(
    error: unknown,
    { from, to }: OffsetRange,
    offset: number,
    use: (position: ChunkPosition) => Promise<T>,
  ): Promise<T> {
    if (!(error instanceof DamagedObject)) throw error
    const useIn = async (footer: Footer | null): Promise<T | null> => {
      const position = footer && positionOf(footer, offset, to)
      return position && use(position).catch(nullIfDamaged)
    }
    const known = await useIn(this.#lastReplacement)
    if (known !== null) return known
    for await (const footer of this.#parts.replacements.in({ from: offset, to: offset + 1 })) {
      const used = await useIn(footer)
      if (used === null) continue
      this.#lastReplacement = footer
      return used
    }
    this.#parts.damaged({ from, to }, error.message)
    throw error
  }

  async #load(position: ChunkPosition): Promise<LoadedChunk> {
    const { from, to } = position.chunk
    // Nothing is awaited between the last look and the fetch. Readers that have waited for one footer all come in the same turn.
    for (;;) {
      const kept = this.#kept.get(from)
      // The chunks of a replacement begin and end elsewhere than those that it stands for.
      if (kept !== undefined && kept.to >= to) return kept
      const other = this.#loading.get(from)
      if (other === undefined) break
      if (other.key === position.key && other.to >= to) return other.chunk
      await other.chunk.catch(() => {})
    }
    const chunk = this.#fetch(position).finally(() => this.#loading.delete(from))
    this.#loading.set(from, { key: position.key, to, chunk })
    return chunk
  }

  async #fetch({ key, chunk, aborted }: ChunkPosition): Promise<LoadedChunk> {
    const { store, cache, clock } = this.#parts
    const { from, to, bytes } = chunk
    const evicted = (): void => {
      if (this.#kept.get(from) === kept) this.#kept.delete(from)
      // A replay would cause several full garbage collections a second, and producers wait for each.
      clock.afterPending(() => free(content))
    }
    const [content, cached] = await cache.add(bytes, () => store.part(key, chunk), evicted)
    this.#parts.sound(chunk)
    const kept: Kept = { from, to, content, aborted, cached }
    if (this.#isClosed) cache.drop(cached)
    else this.#kept.set(from, kept)
    return kept
  }

  /** Repeats work while the bucket is unavailable, for as long as a reader waits. */
  async patiently<T>(work: () => Promise<T>, isWanted = (): boolean => true): Promise<T> {
    const { clock, limits, isStopped } = this.#parts
    for (const end = clock.monotonic() + limits.readMs; ; await sleep(clock, AGAIN_MS))
      try {
        return await work()
      } catch (error) {
        const isOver = clock.monotonic() >= end || this.#isClosed || isStopped() || !isWanted()
        if (isOver || !(error instanceof BucketUnavailable)) throw error
      }
  }

  close(): void {
    this.#isClosed = true
    for (const { cached } of this.#kept.values()) this.#parts.cache.drop(cached)
    this.#kept.clear()
  }
}

/** Returns the chunk of an object that has an offset, as far as it lies before `end`. Null: there is none. */
function positionOf({ key, chunks, aborted }: Footer, offset: number, end: number): ChunkPosition | null {
  const chunk = cutAt(chunks, end).find(({ from, to }) => from <= offset && offset < to)
  if (chunk === undefined) return null
  return {
    key,
    chunk,
    aborted: aborted.filter(({ first, marker }) => first < chunk.to && marker >= chunk.from),
  }
}

export function* batchesIn({ content }: Pick<LoadedChunk, 'content'>): Generator<Buffer> {
  assert(content.length > 0, 'a chunk is read before it is freed')
  for (let at = 0; at < content.length; at += batchBytes(content, at))
    yield content.subarray(at, at + batchBytes(content, at))
}
