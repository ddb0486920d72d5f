import { Semaphore } from 'dmq-wire/base/semaphore'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { baseOffsetOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { detached, type ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { LocalPartition, PlacedBatches } from '../../broker/local-partition.ts'
import type { BatchCache, Cached } from '../../delivery/batch-cache.ts'
import { OpenedBatch } from '../../delivery/opened-batch.ts'
import { isSliceable, Slices } from './slices.ts'

/** The first read of a part of the log takes this much, or one batch. */
const STRETCH_BYTES = 256 * 1024
/** More would push itself out of the cache of a small node. */
const PREFETCH_BYTES = 1024 * 1024
/** The memory of an entry beside its bytes, and of its place for each slice. */
const OVERHEAD = { entry: 600, slice: 8 }

/** Both are shared by the queue logs of a node. */
export type ReadCaches = { readonly bytes: BatchCache; readonly slices: BatchCache }

/** Checked bytes of a stretch, from this position on. */
type Window = Cached & { readonly position: number; readonly content: Buffer }

/** Batches that were read once. `windows`: by slice. */
type Stretch = Cached &
  Pick<PlacedBatches, 'readAgain'> & { readonly slices: Slices; readonly windows: (Window | undefined)[] }

/**
 * Reads single records of a queue log, in any order, each for about its own size. The first read of a batch takes all of it, and notes its
 * slices. Where a method gives null, the record is deleted, damaged or compressed, and a `RecordReader` knows which.
 */
export class SingleRecords {
  readonly #hosted: LocalPartition
  readonly #caches: ReadCaches
  /** In the order of their offsets. None overlaps another. */
  readonly #stretches: Stretch[] = []
  /** By the batches that the log has in memory. It may use one for other offsets later. */
  readonly #opened = new WeakMap<Buffer, { readonly base: number; readonly records: OpenedBatch }>()
  readonly #firstReads = new Semaphore(1)
  #isClosed = false

  constructor(hosted: LocalPartition, caches: ReadCaches) {
    this.#hosted = hosted
    this.#caches = caches
  }

  /** Null too if that needs a read. */
  atOnce(offset: number): ReadRecord | null {
    if (offset < this.#hosted.start) return null
    const stretch = this.#stretchWith(offset)
    if (stretch === undefined) return this.#fromMemory(offset)
    const { slices, windows } = stretch
    const slice = slices.sliceWith(offset)
    const window = windows[slice]
    if (window === undefined) return null
    this.#caches.bytes.touch(window)
    return slices.recordIn(slice, bytesOf(slices, slice, window), offset)
  }

  #fromMemory(offset: number): ReadRecord | null {
    const batch = this.#hosted.batchInMemory(offset)
    if (batch === undefined || !isSliceable(batch)) return null
    const base = baseOffsetOf(batch)
    if (this.#opened.get(batch)?.base !== base)
      this.#opened.set(batch, { base, records: OpenedBatch.unchecked(batch) })
    const record = this.#opened.get(batch)!.records.recordAt(offset)
    return record && detached(record)
  }

  async read(offset: number): Promise<ReadRecord | null> {
    const stretch = this.#stretchWith(offset)
    const record = this.atOnce(offset) ?? (stretch && (await this.#readSlice(stretch, offset)))
    return record ?? this.#firstReads.run(() => this.#readFirst(offset))
  }

  /** Reads the slices of these records side by side, as far as they are known. Null: all are in memory. */
  prefetch(offsets: Iterable<number>): Promise<unknown> | null {
    const asked = new Set<number>()
    const reads: Promise<unknown>[] = []
    let bytes = 0
    for (const offset of offsets) {
      const stretch = this.#stretchWith(offset)
      const slice = stretch?.slices.sliceWith(offset) ?? -1
      if (stretch === undefined || slice < 0 || stretch.windows[slice] !== undefined) continue
      const { slices } = stretch
      if (asked.has(slices.first + slice)) continue
      asked.add(slices.first + slice)
      bytes += slices.to(slice) - slices.from(slice)
      if (bytes > PREFETCH_BYTES) break
      reads.push(this.#readSlice(stretch, offset))
    }
    return reads.length === 0 ? null : Promise.all(reads)
  }

  #indexFrom(offset: number): number {
    return lowerBound(this.#stretches.length, i => this.#stretches[i]!.slices.end <= offset)
  }

  #stretchWith(offset: number): Stretch | undefined {
    const stretch = this.#stretches[this.#indexFrom(offset)]
    return stretch !== undefined && stretch.slices.first <= offset ? stretch : undefined
  }

  async #readSlice(stretch: Stretch, offset: number): Promise<ReadRecord | null> {
    const { slices, windows } = stretch
    const slice = slices.sliceWith(offset)
    if (slice < 0 || windows[slice] !== undefined) return null
    this.#caches.slices.touch(stretch)
    const position = slices.from(slice)
    const content = await stretch.readAgain(position, slices.to(slice) - position)
    if (content === null || !slices.isSound(slice, content)) stretch.evict()
    else if (this.#stretchWith(offset) === stretch) this.#keep(stretch, slice, slice + 1, position, content)
    return this.atOnce(offset)
  }

  async #readFirst(offset: number): Promise<ReadRecord | null> {
    const known = this.#stretchWith(offset)
    if (known !== undefined) return this.atOnce(offset) ?? this.#readSlice(known, offset)
    const placed = this.#isClosed ? null : await this.#hosted.readPlaced(offset, STRETCH_BYTES)
    if (placed === null || this.#isClosed) return null

    const { batches } = placed
    const at = this.#indexFrom(offset)
    const before = this.#stretches[at - 1]
    const behind = this.#stretches[at]
    const isNew = (batch: Buffer | undefined): boolean =>
      batch !== undefined &&
      isSliceable(batch) &&
      baseOffsetOf(batch) >= (before?.slices.end ?? 0) &&
      lastOffsetOf(batch) < (behind?.slices.first ?? Number.POSITIVE_INFINITY)
    let from = batches.findIndex(batch => lastOffsetOf(batch) >= offset)
    if (!isNew(batches[from])) return null
    let last = from
    while (isNew(batches[from - 1])) from -= 1
    while (isNew(batches[last + 1])) last += 1

    const { buffer, byteOffset } = batches[from]!
    const length = batches[last]!.byteOffset + batches[last]!.length - byteOffset
    const content = Buffer.from(buffer, byteOffset, length)
    const stretch = this.#add(at, new Slices(content), placed.readAgain, byteOffset - batches[0]!.byteOffset)
    this.#keep(stretch, 0, stretch.slices.count, 0, content)
    return this.atOnce(offset)
  }

  /** The functions that this makes must not keep any bytes in memory. */
  #add(at: number, slices: Slices, read: Stretch['readAgain'], start: number): Stretch {
    const stretch: Stretch = {
      slices,
      windows: new Array(slices.count),
      readAgain: (position, length) => read(start + position, length),
      bytes: 0,
      evict: () => this.#drop(stretch),
    }
    this.#stretches.splice(at, 0, stretch)
    this.#caches.slices.count(stretch, OVERHEAD.entry + slices.bytes + OVERHEAD.slice * slices.count)
    this.#caches.slices.makeSpace(stretch)
    return stretch
  }

  #keep({ windows }: Stretch, first: number, end: number, position: number, content: Buffer): void {
    const cache = this.#caches.bytes
    const evict = (): void => {
      cache.drop(window)
      for (let slice = first; slice < end; slice++) if (windows[slice] === window) windows[slice] = undefined
    }
    const window: Window = { position, content, bytes: 0, evict }
    windows.fill(window, first, end)
    cache.count(window, OVERHEAD.entry + content.buffer.byteLength)
    cache.makeSpace(window)
  }

  #drop(stretch: Stretch): void {
    const at = this.#indexFrom(stretch.slices.first)
    if (this.#stretches[at] === stretch) this.#stretches.splice(at, 1)
    this.#caches.slices.drop(stretch)
    for (const window of stretch.windows) window?.evict()
  }

  close(): void {
    this.#isClosed = true
    for (const stretch of this.#stretches.splice(0)) stretch.evict()
  }
}

function bytesOf(slices: Slices, slice: number, { position, content }: Window): Buffer {
  return content.subarray(slices.from(slice) - position, slices.to(slice) - position)
}
