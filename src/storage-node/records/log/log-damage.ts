import { type Gap, gapText } from '../gaps.ts'
import type { OpenFiles } from '../segments/open-files.ts'
import type { Segment } from '../segments/segment.ts'
import { SegmentIndex } from '../segments/segment-index.ts'
import type { SegmentSearch } from '../segments/segment-search.ts'
import { DamagedRecords, UnreadableRecords } from '../unreadable-records.ts'
import type { LogContent } from './log-content.ts'

type Content = Pick<LogContent, 'segments' | 'gaps' | 'closedRanges' | 'now' | 'changed'>

/** Knows where a log is damaged. Readers tell it what they meet, and it scrubs the segments that nobody reads. */
export class LogDamage {
  readonly #log: Content
  readonly #search: Pick<SegmentSearch, 'batchesIn'>
  readonly #openFiles: Pick<OpenFiles, 'closeIfIdle'>
  /** Called when another damaged segment is noticed, when a reader meets a gap, and after a check if there are gaps. */
  onDamaged: (reason: string) => void = () => {}

  constructor(
    log: Content,
    search: Pick<SegmentSearch, 'batchesIn'>,
    openFiles: Pick<OpenFiles, 'closeIfIdle'>,
  ) {
    this.#log = log
    this.#search = search
    this.#openFiles = openFiles
  }

  /** True if a segment is damaged, or the log has a gap. */
  get isDamaged(): boolean {
    return this.#log.segments.damaged.length > 0 || this.#log.gaps.all.length > 0
  }

  /** Offset ranges of the segments that are damaged or have gaps. */
  get ranges(): readonly Gap[] {
    const { segments, gaps, closedRanges } = this.#log
    const { damaged } = segments
    return closedRanges.filter(range => damaged.includes(range.from) || gaps.inside(range).length > 0)
  }

  /** Notes an error of a read at this offset, and returns it. */
  noteError(error: unknown, offset: number): unknown {
    if (!(error instanceof DamagedRecords)) return error
    if (this.#mark(offset, true)) this.onDamaged(error.message)
    return error
  }

  /** Notes whether the segment that holds this offset is damaged. Returns whether that is news. */
  #mark(offset: number, isDamaged: boolean): boolean {
    const log = this.#log
    const segment = log.segments.holding(offset)
    if (segment === undefined || (segment.isDamaged ?? false) === isDamaged) return false
    segment.isDamaged = isDamaged
    if (segment === log.segments.all.at(-1)) log.segments.close()
    // The disk gives back what it did not before, so the index may lack batches.
    if (!isDamaged && !segment.index.isExact) segment.index = new SegmentIndex(segment.base)
    log.changed()
    return true
  }

  /**
   * Reads the segments that were not scrubbed since a time (epoch milliseconds), so that damage is noticed before the
   * records are needed. `pause` is awaited after each batch.
   */
  async scrub(pause: (bytes: number) => Promise<void>, since = Number.POSITIVE_INFINITY): Promise<void> {
    for (const base of this.uncheckedSince(since))
      try {
        await this.#check(base, pause)
        this.#mark(base, false)
      } catch (error) {
        if (!(this.noteError(error, base) instanceof UnreadableRecords)) throw error
      }
    const [gap] = this.#log.gaps.all
    if (gap !== undefined) this.onDamaged(gapText(gap))
  }

  /** Returns the first offsets of the segments that were not checked since this time, or are damaged. */
  uncheckedSince(time: number): number[] {
    const now = this.#log.now()
    const isDue = ({ checkedAt, isDamaged }: Segment): boolean =>
      checkedAt === undefined || checkedAt < time || checkedAt > now || isDamaged === true
    return this.#log.segments.all.filter(isDue).map(({ base }) => base)
  }

  /** Reads all of the segment that begins at this offset. Throws {@link UnreadableRecords}. */
  async #check(base: number, pause: (bytes: number) => Promise<void>): Promise<void> {
    const log = this.#log
    const segment = log.segments.all.find(one => one.base === base)
    if (segment === undefined) return
    try {
      // A file that somebody has removed can still be read through a descriptor that was open then.
      await this.#openFiles.closeIfIdle(segment.path)
      for await (const batch of this.#search.batchesIn([segment])) await pause(batch.length)
      segment.checkedAt = log.now()
      log.changed()
    } catch (error) {
      // The segment may have been removed or rewritten meanwhile.
      if (log.segments.all.includes(segment)) throw error
    }
  }
}
