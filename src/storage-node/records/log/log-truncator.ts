import { baseOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { Kept } from '../kept.ts'
import type { AbortedIndex } from '../producers/aborted-index.ts'
import { Producers } from '../producers/producers.ts'
import type { Aborted } from '../producers/transactions.ts'
import type { TieredEnd } from '../tiered-end.ts'
import { UnreadableRecords } from '../unreadable-records.ts'
import type { LogContent } from './log-content.ts'
import type { LogReader } from './log-reader.ts'

/**
 * Takes records off either end of a log, in memory: off its end when a follower has diverged, and off its front for
 * retention. {@link LogRemovals} makes that durable, and deletes the files.
 */
export class LogTruncator {
  readonly #log: LogContent
  readonly #reader: Pick<LogReader, 'read'>
  readonly #aborted: Pick<AbortedIndex, 'recall' | 'unpin'>
  /** What the truncation that is under way needs of the aborted transactions; null: there is none. */
  #recalled: readonly Aborted[] | null = null

  constructor(
    log: LogContent,
    reader: Pick<LogReader, 'read'>,
    aborted: Pick<AbortedIndex, 'recall' | 'unpin'>,
  ) {
    this.#log = log
    this.#reader = reader
    this.#aborted = aborted
  }

  /**
   * Takes an offset where a batch of another replica begins, and returns one where this log can be truncated. That is the same offset, or an earlier one
   * if compaction has joined batches, here or at the leader from which they were copied.
   */
  async batchBefore(offset: number): Promise<number> {
    if (offset <= this.#log.start || offset >= this.#log.end) return offset

    try {
      const [batch] = await this.#reader.read(offset, 1)
      return batch === undefined ? offset : Math.max(this.#log.start, Math.min(offset, baseOffsetOf(batch)))
    } catch (error) {
      if (!(error instanceof UnreadableRecords)) throw error
      // An earlier truncation could remove committed records. A batch that spans the offset counts as damaged, and is repaired.
      return offset
    }
  }

  /** Reads what {@link truncate} needs for this offset. If that is damaged, transactions that reach over it are not known any more. */
  async prepare(offset: number): Promise<void> {
    this.#recalled = await this.#aborted.recall(offset).catch((error: unknown) => {
      if (error instanceof UnreadableRecords) return []
      throw error
    })
  }

  /** Truncates the log at this offset, where a batch begins, and gives it another number. Returns how many of the removed bytes were in no segment. */
  truncate(offset: number, number: number): number {
    const log = this.#log
    // If that empties the log, batches of deleted records go too. The leader's next batch may overlap them, and may need the same file name.
    const from = offset <= log.start ? 0 : offset
    const bytes = log.tail.truncate(from)
    if (from < log.flushedEnd) log.segments.truncate(from)

    log.number = number
    log.end = offset
    // The leader may still have records that were deleted here.
    log.start = Math.min(log.start, offset)
    log.logStart = Math.min(log.logStart, offset)
    log.durableStart = Math.min(log.durableStart, offset)
    log.durableEnd = Math.min(log.durableEnd, offset)
    log.committed = Math.min(log.committed, offset)
    log.learnedEnd = Math.min(log.learnedEnd, offset)
    if (log.tail.isEmpty) log.flushedEnd = offset
    log.compacted.truncate(offset)
    log.epochs.truncate(offset)
    log.gaps.truncate(offset)
    log.producers.truncate(offset)
    log.transactions.truncate(offset, this.#recalled ?? [])
    if (this.#recalled !== null) this.#aborted.unpin()
    this.#recalled = null
    log.changed()
    return bytes
  }

  /**
   * Deletes the records before this offset. If it is after the end, the log is empty, and goes on there. Returns the files that are not needed any
   * more.
   */
  startAt(offset: number): string[] {
    const log = this.#log
    if (offset <= log.logStart) return []

    log.logStart = offset
    log.epochs.startAt(offset)
    log.changed()
    return this.#dropBefore(offset)
  }

  /** Drops the records before this offset, which the bucket has. Their leader epochs stay. Returns the files that are not needed any more. */
  evictBefore(offset: number): string[] {
    const paths = this.#dropBefore(offset)
    this.#log.committed = Math.max(this.#log.committed, offset)
    return paths
  }

  /** Lets an empty log go on where the records in the bucket end. */
  resume({ logStart, end, epochs, producers }: TieredEnd): void {
    const log = this.#log
    if (end <= log.end) return
    this.evictBefore(end)
    log.logStart = logStart
    log.learnedEnd = end
    for (const start of epochs) log.epochs.begin(start)
    log.producers.merge(new Producers([producers]))
  }

  #dropBefore(offset: number): string[] {
    const log = this.#log
    if (offset <= log.start) return []

    log.start = offset
    log.changed()
    log.tail.forgetFlushed(offset)
    log.compacted.startAt(offset)
    log.gaps.startAt(offset)
    log.transactions.forgetBefore(offset)
    if (offset > log.end) {
      // Nothing is known of the records before it.
      log.epochs.truncate(0)
      log.producers.clear()
      log.transactions.clear()
      log.end = offset
      log.durableEnd = offset
      log.flushedEnd = offset
    }

    return log.segments.dropBefore(offset, log.flushedEnd)
  }

  /**
   * Returns where the log should begin if all else is deleted. Whole segments are deleted, the
   * oldest first. A gap stays as long as the records behind it: it may be as young as they are.
   */
  retentionStart(kept: Kept): number {
    const log = this.#log
    // Batches that are in no segment yet are deleted one by one.
    const from =
      log.segments.retentionStart({ ...kept, bytesMax: kept.bytesMax - log.tail.bytes }) ??
      log.tail.firstRecent(kept, log.now())
    return log.gaps.before(from ?? log.end)
  }
}
