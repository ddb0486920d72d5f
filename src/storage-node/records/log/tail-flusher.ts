import { lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { GrownSegment } from '../segments/grown-segments.ts'
import type { OpenFiles } from '../segments/open-files.ts'
import type { SegmentAppender } from '../segments/segment-appender.ts'
import { fitting } from '../segments/segment-file.ts'
import type { LogContent } from './log-content.ts'
import type { LogFiles } from './log-files.ts'

type Content = Pick<
  LogContent,
  'tail' | 'segments' | 'limits' | 'segmentBytes' | 'start' | 'flushedEnd' | 'end' | 'committed' | 'changed'
>

/** Moves the batches of one log from memory to its segments. {@link SegmentFlusher} and {@link Bypass} decide when. */
export class TailFlusher {
  readonly #log: Content
  readonly #appender: Pick<SegmentAppender, 'append'>
  readonly #files: Pick<LogFiles, 'exclusively'>
  readonly #openFiles: Pick<OpenFiles, 'sync'>

  constructor(
    log: Content,
    appender: Pick<SegmentAppender, 'append'>,
    files: Pick<LogFiles, 'exclusively'>,
    openFiles: Pick<OpenFiles, 'sync'>,
  ) {
    this.#log = log
    this.#appender = appender
    this.#files = files
    this.#openFiles = openFiles
  }

  /** Bytes that are in no segment yet. */
  get unflushedBytes(): number {
    return this.#log.tail.bytes
  }

  /** The sequence of the oldest journal file that is needed for this log; null: none is. */
  get oldestPart(): number | null {
    return this.#log.tail.oldestPart
  }

  /** Writes durable batches to a segment: one, or as many as fit. Returns how many bytes are flushed. */
  flush(bytesMax: number): Promise<number> {
    return this.#files.exclusively(() => this.#flush(this.#log.tail.unflushed(), bytesMax))
  }

  /**
   * Writes all batches before this offset to segments, and syncs them. `flushed` is called with their bytes. Resolves
   * with what the journal must be told for them to be durable.
   */
  place(end: number, flushed: (bytes: number) => void): Promise<GrownSegment[]> {
    const log = this.#log
    return this.#files.exclusively(async () => {
      while (log.flushedEnd < end && !log.tail.isEmpty)
        flushed(await this.#flush(log.tail.unflushed(end), Number.POSITIVE_INFINITY))
      await this.#openFiles.sync(log.segments.grown.paths)
      return log.segments.grown.take()
    })
  }

  async #flush(unflushed: Iterable<Buffer>, bytesMax: number): Promise<number> {
    const { segmentBytes } = this.#log
    const batches = fitting(unflushed, Math.min(bytesMax, segmentBytes))
    // Batches whose records are all deleted need no segment any more.
    const deleted = batches.filter(batch => lastOffsetOf(batch) < this.#log.start).length
    if (deleted > 0) return this.#wasFlushed(deleted)
    if (batches.length === 0) return 0
    let bytes = 0
    const arrivedAt = this.#log.tail.arrivalOf(lastOffsetOf(batches.at(-1)!))!
    await this.#appender.append(batches, arrivedAt, { ...this.#log.limits, segmentBytes }, () => {
      bytes = this.#wasFlushed(batches.length)
    })
    return bytes
  }

  #wasFlushed(count: number): number {
    const log = this.#log
    const { bytes, end } = log.tail.flush(count)
    log.flushedEnd = log.tail.isEmpty ? log.end : end
    log.tail.forgetFlushed(Math.max(log.committed, log.start))
    log.changed()
    return bytes
  }

  /** Forgets the batches in memory: the log is deleted. Returns the bytes of those that were not flushed. */
  discardTail(): number {
    return this.#log.tail.truncate(0)
  }
}
