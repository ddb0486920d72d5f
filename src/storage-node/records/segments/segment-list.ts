import { lowerBound } from '../../../shared/base/lower-bound.ts'
import type { Gap } from '../gaps.ts'
import { isRecent, type Kept } from '../kept.ts'
import type { GrownSegment } from './grown-segments.ts'
import { GrownSegments, growTo } from './grown-segments.ts'
import { type Segment, type SegmentState, segmentFrom, stateOf } from './segment.ts'
import { SegmentIndex } from './segment-index.ts'

/** A segment that gets no more batches. `end`: the offset at which the log goes on behind it. */
export type ClosedSegment = { readonly segment: Segment; readonly end: number }

/**
 * The segments of one log, oldest first, and which of them are closed. It touches no file: {@link SegmentAppender},
 * {@link SegmentReplacer} and {@link SegmentSearch} do.
 */
export class SegmentList {
  readonly folder: string
  readonly grown = new GrownSegments()
  readonly #segments: Segment[]
  /** The segment that is being written to: it cannot be dropped now. */
  growing: Segment | null = null
  /** A segment that gets no more batches, though it is the last one and not full. So a repair can replace it. */
  #closed: Segment | null = null
  /** Offset after the last batch that was written here; null: it was written before this process, or truncated. */
  #end: number | null = null
  /** Grows whenever segments are removed, truncated or replaced. */
  #version = 0

  constructor(folder: string, known: readonly SegmentState[]) {
    this.folder = folder
    this.#segments = known.map(state => segmentFrom(folder, state))
  }

  /** The list itself, which may change at each `await`. */
  get all(): readonly Segment[] {
    return this.#segments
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

  /** The time of the first batch in the segment that grows; null: none does. */
  get growingSince(): number | null {
    const last = this.#segments.at(-1)
    return last === undefined || this.isClosed(last) ? null : last.first
  }

  /** True if the last segment gets no more batches. */
  isClosed(last: Segment): boolean {
    return last === this.#closed || last.isDamaged === true || last.round !== undefined
  }

  /** Notes that batches up to the offset `end` are about to count in a segment. A new one joins the list. */
  grows(segment: Segment, end: number, isNew: boolean): void {
    this.#end = end
    this.grown.grows(segment, end)
    if (isNew) this.#segments.push(segment)
  }

  /** Takes what the journal tells of segments, after a start. `flushed`: all records before it are known already. */
  recover(told: readonly GrownSegment[], flushed: number): void {
    for (const grown of told.filter(({ end }) => end > flushed)) {
      const { end: _, rows: __, indexEnd: ___, ...state } = grown
      if (this.#segments.at(-1)?.base !== state.base)
        this.#segments.push(segmentFrom(this.folder, { ...state, bytes: 0 }))
      growTo(this.#segments.at(-1)!, grown)
    }
  }

  /** Returns the first offset of the oldest segment that stays; null: none does. */
  retentionStart(kept: Kept): number | null {
    let { bytes } = this
    for (const segment of this.#segments) {
      bytes -= segment.bytes
      if (isRecent(kept, segment.latest, segment.arrivedAt) && bytes < kept.bytesMax) return segment.base
    }
    return null
  }

  /** Drops segments that have only records before this offset. `flushed`: all records before it are in segments. Returns the files of the dropped ones. */
  dropBefore(offset: number, flushed: number): string[] {
    const end = Math.max(flushed, this.#end ?? 0)
    const kept = this.#segments.findIndex(
      (segment, i) => segment === this.growing || (this.#segments[i + 1]?.base ?? end) > offset,
    )
    const dropped = this.#segments.splice(0, kept < 0 ? this.#segments.length : kept)
    if (dropped.length > 0) this.#version += 1
    return dropped.map(({ path }) => path)
  }

  /** Returns the last segment that begins at or before this offset. */
  holding(offset: number): Segment | undefined {
    return this.#segments[this.#countUpTo(offset) - 1]
  }

  #countUpTo(offset: number): number {
    return lowerBound(this.#segments.length, i => this.#segments[i]!.base <= offset)
  }

  /** Returns the segments that may have offsets of this range. */
  overlapping({ from, to }: Gap): Segment[] {
    return this.#segments.slice(Math.max(0, this.#countUpTo(from) - 1), this.#countUpTo(to - 1))
  }

  /** Returns the offset at which the log goes on after this segment. `flushed`: all records before it are in segments. */
  offsetAfter(segment: Segment, flushed: number): number {
    return this.#segments[this.#countUpTo(segment.base)]?.base ?? Math.max(this.#end ?? 0, flushed)
  }

  /** First offsets of the segments that are damaged, as far as that is known. */
  get damaged(): readonly number[] {
    return this.#segments.filter(({ isDamaged }) => isDamaged === true).map(({ base }) => base)
  }

  /** Lets later batches begin a new segment. */
  close(): void {
    this.#closed = this.#segments.at(-1) ?? null
  }

  /**
   * Returns the offset ranges of all segments that do not grow any more. `flushed`: all records before it are in segments. If `from` lies before
   * the first segment, the first range begins there, and has no segment.
   */
  ranges(flushed: number, from = Number.POSITIVE_INFINITY): readonly Gap[] {
    const last = this.#segments.at(-1)
    const bounds = this.#segments.map(({ base }) => base)
    const isClosed = last !== undefined && this.isClosed(last) && last !== this.growing
    if (last === undefined) bounds.push(flushed)
    else if (isClosed) bounds.push(Math.max(this.#end ?? 0, flushed))
    if (from < bounds[0]!) bounds.unshift(from)
    return bounds.slice(1).map((to, i) => ({ from: bounds[i]!, to }))
  }

  /** Returns the segments to which nothing more is written. `flushed`: all records before it are in segments. */
  closed(flushed: number): ClosedSegment[] {
    return this.ranges(flushed).map(({ to }, i) => ({ segment: this.#segments[i]!, end: to }))
  }

  /** Drops the batches from this offset on. Later batches go to a new file, so that a write that is still under way can do no harm. */
  truncate(offset: number): void {
    this.#end = null
    this.#version += 1
    this.grown.truncate(offset)
    while ((this.#segments.at(-1)?.base ?? -1) >= offset) this.#segments.pop()
    const last = this.#segments.at(-1)
    if (last === undefined) return
    last.cut = Math.min(offset, last.cut ?? offset)
    if (!last.index.isExact) last.index = new SegmentIndex(last.base)
  }

  /** Puts new segments in the place of old ones that follow each other. Without `old` they come first. */
  swap(old: readonly Segment[], fresh: readonly Segment[]): void {
    this.#segments.splice(old.length === 0 ? 0 : this.#segments.indexOf(old[0]!), old.length, ...fresh)
    this.#version += 1
  }

  /** Returns a function that tells whether segments have been removed, truncated or replaced since, or are about to be. */
  watch(): () => boolean {
    const version = this.#version
    return () => this.#version !== version
  }

  /** Stops a rewrite that is under way: the log is about to be truncated, deleted or closed. */
  interruptRewrite(): void {
    this.#version += 1
  }

  /** Forgets all segments: the log is deleted. */
  clear(): void {
    this.#segments.length = 0
    this.interruptRewrite()
  }
}

/** True if a range begins and ends where some of these ranges do. A range that was found before a truncation or a compaction may not. */
export function isAligned(range: Gap, ranges: readonly Gap[]): boolean {
  return ranges.some(({ from }) => from === range.from) && ranges.some(({ to }) => to === range.to)
}
