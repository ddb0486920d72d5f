import { join } from 'node:path'
import type { AsyncDisk } from '../../io/async-disk.ts'
import { baseOffsetOf } from '../../protocol/kafka/record-batch.ts'
import type { Gap } from '../gaps.ts'
import type { OpenFiles } from './open-files.ts'
import { isSegmentName, pathOf, type Segment, type SegmentState, segmentFrom, stateOf } from './segment.ts'
import { spanOf } from './segment-file.ts'
import { SegmentIndex } from './segment-index.ts'
import { SegmentReader } from './segment-reader.ts'
import type { LogFacts } from './sound-runs.ts'

export type SegmentsParts = {
  readonly disk: AsyncDisk
  readonly files: OpenFiles
  readonly folder: string
  /** Epoch milliseconds. */
  readonly now: () => number
}

/** Keeps the state of a log in step with its segments: no reader and no checkpoint may see one without the other. */
export type Swap = {
  /** Called until it returns null. The segments are replaced in that same turn of the event loop. */
  readonly prepare?: () => Promise<void> | null
  /** Called at the moment when they are replaced. */
  readonly done: () => void
}

/** The settled part of a partition log. One writer at a time; readers see what was there when they began. */
export class Segments {
  readonly #parts: SegmentsParts
  readonly #reader: SegmentReader
  readonly #segments: Segment[]
  /** The segment that is being written to: it cannot be dropped now. */
  #growing: Segment | null = null
  /** A segment that gets no more batches, though it is the last one and not full. So a repair can replace it. */
  #closed: Segment | null = null
  /** Offset after the last batch that was written here; null: it was written before this process, or cut. */
  #end: number | null = null
  /** Number of the last compaction or repair. */
  #round: number
  /** Grows whenever segments are removed, cut or replaced. */
  #version = 0
  /** Files that compaction has replaced. The checkpoint still names them, so a restart may need them. */
  readonly #replaced = new Set<string>()

  constructor(
    parts: SegmentsParts,
    known: readonly SegmentState[],
    log: LogFacts & { readonly settled: number },
  ) {
    this.#parts = parts
    this.#reader = new SegmentReader(parts.files, log, segment => this.#offsetAfter(segment, log.settled))
    this.#segments = known.map(state => segmentFrom(parts.folder, state))
    this.#round = known.reduce((latest, { round = 0 }) => Math.max(latest, round), 0)
  }

  get folder(): string {
    return this.#parts.folder
  }

  get state(): readonly SegmentState[] {
    return this.#segments.map(stateOf)
  }

  get bytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.bytes, 0)
  }

  /** {@link SegmentState.latest} of the newest segment; -1: there is none. */
  get latest(): number {
    return this.#segments.at(-1)?.latest ?? -1
  }

  /** Estimates the bytes from this offset on: all records of one segment count as equally long. `end`: the offset after the last segment. */
  bytesFrom(offset: number, end: number): number {
    return this.#segments.reduce((sum, { base, bytes }, i) => {
      const next = this.#segments[i + 1]?.base ?? end
      const share = Math.min(1, Math.max(0, (next - offset) / Math.max(1, next - base)))
      return sum + Math.round(share * bytes)
    }, 0)
  }

  /**
   * Appends whole batches, which must follow the last ones. They are durable when it resolves. Begins a new segment if the last one would exceed its
   * limits.
   */
  async append(batches: Buffer, segmentBytesMax: number, segmentMsMax: number): Promise<void> {
    const last = this.#segments.at(-1)
    const { latest, end } = spanOf(batches, this.#parts.now())

    const isFull = last === undefined || last.bytes + batches.length > segmentBytesMax
    const isOver = last?.cut !== undefined || last === this.#closed
    if (isFull || latest - last.first > segmentMsMax || isOver) return this.#roll(batches)

    this.#growing = last
    try {
      await this.#parts.files.use(last.path, file => file.writeDurably(batches, last.bytes))
    } finally {
      this.#growing = null
    }

    if (last.index.end.position === last.bytes) last.index.add(batches)
    last.bytes += batches.length
    last.latest = Math.max(last.latest, latest)
    this.#end = end
  }

  async #roll(batches: Buffer): Promise<void> {
    const { disk, files, folder } = this.#parts
    const base = baseOffsetOf(batches)
    const path = pathOf(folder, base)

    await disk.makeFolder(folder)
    // After a cut, the new file may have the name of a file that compaction has replaced. That name must not be deleted any more.
    this.#replaced.delete(path)
    await files.use(path, file => file.writeDurably(batches, 0), 'create')
    await disk.syncFolder(folder)

    const index = new SegmentIndex(base)
    index.add(batches)
    const { first, latest, end } = spanOf(batches, this.#parts.now())
    this.#segments.push({ base, path, first, latest, bytes: batches.length, index, indexing: null })
    this.#end = end
  }

  /** Returns the first offset of the oldest segment that stays; null: none does. */
  keptFrom({ since, bytesMax }: { readonly since: number; readonly bytesMax: number }): number | null {
    let { bytes } = this
    for (const segment of this.#segments) {
      bytes -= segment.bytes
      if (segment.latest >= since && bytes < bytesMax) return segment.base
    }
    return null
  }

  /** Drops segments that have only records before this offset. `settled`: all records before it are in segments. Returns the files of the dropped ones. */
  dropBefore(offset: number, settled: number): string[] {
    const end = Math.max(settled, this.#end ?? 0)
    const kept = this.#segments.findIndex(
      (segment, i) => segment === this.#growing || (this.#segments[i + 1]?.base ?? end) > offset,
    )
    const dropped = this.#segments.splice(0, kept < 0 ? this.#segments.length : kept)
    if (dropped.length > 0) this.#version += 1
    return dropped.map(({ path }) => path)
  }

  /** Removes files that are not needed any more. Reads that are under way may go on; after them nobody opens the files. */
  async removeFiles(paths: readonly string[]): Promise<void> {
    for (const path of paths) await this.#parts.disk.remove(path)
    await this.#parts.files.close(paths)
  }

  /** Reads whole batches from the one with `offset` on: at least one, then as many as fit. Empty: there are none here. */
  async read(offset: number, bytesMax: number): Promise<Buffer[]> {
    const segment = this.#segments.findLast(({ base }) => base <= offset) ?? this.#segments[0]
    if (segment === undefined) return []

    try {
      const batches = await this.#reader.read(segment, offset, bytesMax)
      if (batches.length > 0) return batches
    } catch (error) {
      // Compaction may have replaced the segment meanwhile, and removed its file.
      if (this.#segments.includes(segment)) throw error
    }
    return this.#readNext(segment, offset, bytesMax)
  }

  #readNext(segment: Segment, offset: number, bytesMax: number): Promise<Buffer[]> {
    const at = this.#segments.indexOf(segment)
    if (at < 0) return this.read(offset, bytesMax)
    const next = this.#segments[at + 1]
    return next === undefined ? Promise.resolve([]) : this.read(next.base, bytesMax)
  }

  /** Returns the offset at which the log goes on after this segment. `settled`: all records before it are in segments. */
  #offsetAfter(segment: Segment, settled: number): number {
    return this.#segments.find(({ base }) => base > segment.base)?.base ?? Math.max(this.#end ?? 0, settled)
  }

  /** First offsets of the segments that are damaged, as far as that is known. */
  get damaged(): readonly number[] {
    return this.#segments.filter(({ isDamaged }) => isDamaged === true).map(({ base }) => base)
  }

  /** Notes whether the segment that holds this offset is damaged. Returns whether that is news. */
  note(offset: number, isDamaged: boolean): boolean {
    const segment = this.#segments.findLast(({ base }) => base <= offset)
    if (segment === undefined || (segment.isDamaged ?? false) === isDamaged) return false
    segment.isDamaged = isDamaged
    if (segment === this.#segments.at(-1)) this.close()
    // The disk gives back what it did not before, so the index may lack batches.
    if (!isDamaged) segment.index = new SegmentIndex(segment.base)
    return true
  }

  /** Lets later batches begin a new segment. */
  close(): void {
    this.#closed = this.#segments.at(-1) ?? null
  }

  /**
   * Returns the offset ranges of all segments that do not grow any more. `settled`: all records before it are in segments. If `from` lies before
   * the first segment, the first range begins there, and has no segment.
   */
  ranges(settled: number, from = Number.POSITIVE_INFINITY): readonly Gap[] {
    const last = this.#segments.at(-1)
    const bounds = this.#segments.map(({ base }) => base)
    const isClosed = (last === this.#closed || last?.isDamaged === true) && last !== this.#growing
    if (last === undefined) bounds.push(settled)
    else if (isClosed) bounds.push(Math.max(this.#end ?? 0, settled))
    if (from < bounds[0]!) bounds.unshift(from)
    return bounds.slice(1).map((to, i) => ({ from: bounds[i]!, to }))
  }

  /** Replaces the segments in this range by these batches. False: segments have changed meanwhile, and nothing was replaced. */
  async repair(
    { from, to }: Gap,
    batches: AsyncIterable<Buffer>,
    segmentBytesMax: number,
    swap: Swap,
  ): Promise<boolean> {
    const old = this.#segments.filter(({ base }) => base >= from && base < to)
    return this.replace(old, batches, segmentBytesMax, swap)
  }

  /** Reads all of the segment that begins at this offset; `look` is awaited for each batch. Throws {@link DamagedRecords}. */
  async check(base: number, look: (batch: Buffer) => Promise<void>): Promise<void> {
    const segment = this.#segments.find(one => one.base === base)
    if (segment === undefined) return
    try {
      for await (const batch of this.batchesIn([segment])) await look(batch)
    } catch (error) {
      // The segment may have been removed or rewritten meanwhile.
      if (this.#segments.includes(segment)) throw error
    }
  }

  /** {@link SegmentReader.firstSince}, over all segments. */
  firstSince(timestamp: number, from: number): Promise<Buffer | null> {
    return this.#whileTheyStay(() => this.#reader.firstSince([...this.#segments], timestamp, from))
  }

  /** Runs a search. If segments are removed meanwhile, it begins again with those that are left. */
  async #whileTheyStay<T>(search: () => Promise<T>): Promise<T> {
    for (;;) {
      const haveGone = this.watch()
      try {
        return await search()
      } catch (error) {
        if (!haveGone()) throw error
      }
    }
  }

  /** The largest timestamp of each segment. */
  maxTimestamps(): Promise<number[]> {
    return this.#whileTheyStay(() => Promise.all(this.#segments.map(one => this.#reader.maxTimestamp(one))))
  }

  /** Reads the oldest segment, from the batch with this offset on. */
  oldest(from: number): AsyncIterable<Buffer> {
    return this.batchesIn(this.#segments.slice(0, 1), from)
  }

  /** Cuts off the batches from this offset on. Later batches go to a new file, so that a write that is still under way can do no harm. */
  cut(offset: number): void {
    this.#end = null
    this.#version += 1
    while ((this.#segments.at(-1)?.base ?? -1) >= offset) this.#segments.pop()
    const last = this.#segments.at(-1)
    if (last === undefined) return
    last.cut = Math.min(offset, last.cut ?? offset)
    last.index = new SegmentIndex(last.base)
  }

  // Compaction.

  /** Returns the segments to which nothing more is written, and whose records are all before this offset and this time (epoch milliseconds). */
  closedBefore(offset: number, time: number): readonly Segment[] {
    const open = this.#segments.findIndex(({ latest }, i) => {
      const next = this.#segments[i + 1]
      return next === undefined || next.base > offset || (Number.isFinite(latest) && latest >= time)
    })
    return this.#segments.slice(0, open)
  }

  /** Returns a function that tells whether segments have been removed, cut or replaced since, or are about to be. */
  watch(): () => boolean {
    const version = this.#version
    return () => this.#version !== version
  }

  /** {@link SegmentReader.batchesIn}. */
  batchesIn(segments: readonly Segment[], from = 0): AsyncIterable<Buffer> {
    return this.#reader.batchesIn(segments, from)
  }

  /** Replaces the segments by these batches; without `old` they come first. False: segments have changed meanwhile, and nothing was replaced. */
  async replace(
    old: readonly Segment[],
    batches: AsyncIterable<Buffer>,
    segmentBytesMax: number,
    swap: Swap,
  ): Promise<boolean> {
    const version = this.#version
    const round = ++this.#round
    const fresh: Segment[] = []

    try {
      // The folder may be missing: the log has no segment yet, or the disk has lost it.
      await this.#parts.disk.makeFolder(this.#parts.folder)
      for await (const batch of batches) {
        if (this.#version !== version) break
        await this.#write(batch, fresh, round, segmentBytesMax)
      }

      for (const { path } of fresh) await this.#parts.files.use(path, file => file.sync())
      await this.#parts.disk.syncFolder(this.#parts.folder)
      while (this.#version === version) {
        const preparing = swap.prepare?.() ?? null
        if (preparing === null) break
        await preparing
      }
      if (this.#version !== version) return false

      this.#segments.splice(old.length === 0 ? 0 : this.#segments.indexOf(old[0]!), old.length, ...fresh)
      for (const { path } of old) this.#replaced.add(path)
      this.#version += 1
      swap.done()
      return true
    } catch (error) {
      // The new files are removed as well by whoever cuts or deletes the log.
      if (this.#version !== version) return false
      throw error
    } finally {
      if (!this.#segments.includes(fresh[0]!)) await this.removeFiles(fresh.map(({ path }) => path))
    }
  }

  async #write(batch: Buffer, fresh: Segment[], round: number, segmentBytesMax: number): Promise<void> {
    const { files, folder, now } = this.#parts
    const { first, latest } = spanOf(batch, now())
    const last = fresh.at(-1)
    const isFull = last === undefined || last.bytes + batch.length > segmentBytesMax
    const base = baseOffsetOf(batch)
    const segment: Segment = isFull
      ? {
          base,
          path: pathOf(folder, base, round),
          round,
          first,
          latest,
          bytes: 0,
          index: new SegmentIndex(base),
          indexing: null,
        }
      : last

    if (isFull) fresh.push(segment)
    await files.use(segment.path, file => file.write(batch, segment.bytes), isFull ? 'create' : 'existing')
    segment.index.add(batch)
    segment.bytes += batch.length
    segment.latest = Math.max(segment.latest, latest)
  }

  /** Files that the next checkpoint does not name any more. {@link removeReplaced} deletes them when it is written. */
  get replaced(): readonly string[] {
    return [...this.#replaced]
  }

  async removeReplaced(paths: readonly string[]): Promise<void> {
    // A new segment may have taken one of these names meanwhile.
    await this.removeFiles(paths.filter(path => this.#replaced.has(path)))
    for (const path of paths) this.#replaced.delete(path)
  }

  /** Stops a rewrite that is under way: the log is about to be cut, deleted or closed. */
  giveUp(): void {
    this.#version += 1
  }

  async #unknownPaths(): Promise<string[]> {
    const { disk, folder } = this.#parts
    const found = (await disk.list(folder)).filter(isSegmentName).map(name => join(folder, name))
    const known = new Set([...this.#segments.map(({ path }) => path), ...this.#replaced])
    return found.filter(path => !known.has(path))
  }

  /** Removes files that belong to none of these segments. A crash or a cut has left them behind. */
  async removeUnknown(): Promise<void> {
    this.giveUp()
    await this.removeFiles(await this.#unknownPaths())
  }

  /** Deletes all files of the log. */
  async delete(): Promise<void> {
    await this.removeFiles(this.#segments.splice(0).map(({ path }) => path))
    await removeLogFolder(this.#parts)
  }
}

/** Removes the segments that are left in the folder of a log, and the folder, unless somebody has put other files there. */
export async function removeLogFolder({ disk, files, folder }: Omit<SegmentsParts, 'now'>): Promise<void> {
  const names = await disk.list(folder)
  const paths = names.filter(isSegmentName).map(name => join(folder, name))
  for (const path of paths) await disk.remove(path)
  await files.close(paths)
  if (paths.length === names.length) await disk.removeFolder(folder)
}

/** True if a range begins and ends where some of these ranges do. A range that was found before a cut or a compaction may not. */
export function isAligned(range: Gap, ranges: readonly Gap[]): boolean {
  return ranges.some(({ from }) => from === range.from) && ranges.some(({ to }) => to === range.to)
}
