import { type Loan, pool } from '../../../shared/base/memory-pool.ts'
import { baseOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { AbortedIndex } from '../producers/aborted-index.ts'
import type { Lending } from '../segments/segment-file.ts'
import { DamagedRange, fitting } from '../segments/segment-file.ts'
import { hiddenIn } from '../segments/segment-index.ts'
import { hiddenInPart } from '../segments/segment-reader.ts'
import type { PlacedBatches, SegmentSearch, TrustedRange } from '../segments/segment-search.ts'
import type { LogContent } from './log-content.ts'
import type { LogDamage } from './log-damage.ts'
import { batchSince, latestBatch } from './time-search.ts'

type Content = Pick<
  LogContent,
  'start' | 'flushedEnd' | 'end' | 'tail' | 'segments' | 'gaps' | 'compacted' | 'lacks'
>

/** Reads a log by offset or by time, from memory or from its segments. */
export class LogReader {
  readonly #log: Content
  readonly #search: SegmentSearch
  readonly #aborted: Pick<AbortedIndex, 'recordsIn'>
  readonly #damage: Pick<LogDamage, 'noteError'>

  constructor(
    log: Content,
    search: SegmentSearch,
    aborted: Pick<AbortedIndex, 'recordsIn'>,
    damage: Pick<LogDamage, 'noteError'>,
  ) {
    this.#log = log
    this.#search = search
    this.#aborted = aborted
    this.#damage = damage
  }

  /**
   * Returns whole batches from the one with `offset` on: at least one, then as many as fit. Empty at the end. Without
   * `lending` they belong to the caller. Throws {@link UnreadableRecords}.
   */
  read(offset: number, bytesMax: number, lending?: Lending): Buffer[] | Promise<Buffer[]> {
    if (!this.isInMemory(offset)) return this.#readFlushed(offset, bytesMax, lending)
    const batches = fitting(this.#log.tail.from(offset), bytesMax)
    if (lending === undefined) return batches.map(batch => pool.copyOut(batch))
    for (const batch of batches) lending.loan.hold(batch)
    return batches
  }

  isInMemory(offset: number): boolean {
    return offset >= this.#log.flushedEnd || this.#log.tail.hasFlushed(offset)
  }

  /** Returns the batch with this offset without a copy, so it is good only until the next `await`. */
  batchInMemory(offset: number): Buffer | undefined {
    return this.#log.tail.batchWith(offset)
  }

  /** {@link SegmentSearch.placed} */
  placed(offset: number, bytesMax: number): Promise<PlacedBatches | null> {
    return this.#search.placed(offset, bytesMax)
  }

  async #readFlushed(offset: number, bytesMax: number, lending?: Lending): Promise<Buffer[]> {
    const log = this.#log
    const batches = await this.#search.read(offset, bytesMax, lending).catch((error: unknown) => {
      // The file may have been deleted meanwhile.
      if (offset < log.start || offset >= log.end) return []
      throw this.#damage.noteError(error, offset)
    })
    // The segments may end with a gap. The next batches are then in memory.
    const gap = log.gaps.next(offset)
    if (batches.length === 0 && gap !== undefined && gap.from <= offset)
      return this.read(gap.to, bytesMax, lending)

    const base = batches[0] === undefined ? offset : baseOffsetOf(batches[0])
    if (base <= offset || log.lacks(offset, base)) return batches
    throw this.#damage.noteError(new DamagedRange(log.segments.folder, offset, base), offset)
  }

  /**
   * Counts the records before `to`, and from `from` on, that consumers get: no markers, and none that was aborted or compacted away.
   * Null: an index has to be built first. Throws {@link UnreadableRecords}.
   */
  async countBefore(to: number, from = 0): Promise<number | null> {
    const log = this.#log
    const range = { from: Math.max(from, log.start), to }
    if (to <= range.from) return 0
    const flushed = Math.min(to, log.flushedEnd)
    const lost = log.gaps.inside(range).reduce((sum, gap) => sum + gap.to - gap.from, 0)
    const unflushed = [...log.tail.unflushed(to)]
      .filter(batch => hiddenIn(batch) > 0)
      .map(batch => pool.copyOut(batch))
    const [aborted, inSegments, ...inTail] = await Promise.all([
      this.#aborted.recordsIn({ from: Math.max(range.from, log.compacted.end), to }),
      flushed > range.from ? this.#search.hiddenIn({ ...range, to: flushed }) : 0,
      ...unflushed.map(async batch => hiddenIn(batch) - (await hiddenInPart(batch, range.from))),
    ])
    if (inSegments === null) return null
    return Math.max(0, to - range.from - lost - aborted - inTail.reduce((sum, one) => sum + one, inSegments))
  }

  /** {@link SegmentSearch.trustedRange} */
  trustedRange(offset: number, end: number, bytesMax: number, loan: Loan): Promise<TrustedRange | null> {
    return this.#search.trustedRange(offset, end, bytesMax, loan)
  }

  /** {@link batchSince}. */
  firstSince(timestamp: number): Promise<Buffer | null> {
    return batchSince({ segments: this.#search, tail: this.#log.tail, start: this.#log.start }, timestamp)
  }

  /** {@link latestBatch}. */
  latest(): Promise<Buffer | null> {
    return latestBatch({ segments: this.#search, tail: this.#log.tail, start: this.#log.start })
  }
}
