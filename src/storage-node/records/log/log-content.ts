import { baseOffsetOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { SavedLog } from '../checkpoint/checkpoint.ts'
import { CompactedPart } from '../compaction/compacted-part.ts'
import { type Gap, Gaps } from '../gaps.ts'
import { LeaderEpochs } from '../leader-epochs.ts'
import type { LogState } from '../log-state.ts'
import type { ProducerTable } from '../producers/producer-table.ts'
import { Producers } from '../producers/producers.ts'
import { Transactions } from '../producers/transactions.ts'
import type { SegmentLimits } from '../segments/segment-file.ts'
import { SegmentList } from '../segments/segment-list.ts'
import { Tail, type TailMemory } from '../tail.ts'

export type ContentParts = {
  readonly folder: string
  readonly producerTable: ProducerTable
  readonly tails: TailMemory
  /** No segment is larger, whatever its topic says. */
  readonly segmentBytes: number
  /** Epoch milliseconds. */
  readonly now: () => number
  /** Called when the next checkpoint has something to save of the log. */
  readonly changed: () => void
}

/**
 * What is known of one log, in memory. Only {@link PartitionLog} and the objects for its duties have it, each through
 * a type that names the members that it needs.
 *
 * ```
 *  logStart        start             flushedEnd         durableEnd                end
 *    |--- bucket ----|--- segments ------|--- journal ------|--- being written ----|
 *                                        |--------------- tail, in memory ---------|
 * ```
 */
export class LogContent {
  readonly #parts: ContentParts
  /** The log's number in the journal. Each truncation gives it a new one. */
  number: number
  /** The number that the log was created with. */
  readonly created: number
  readonly topicId: string
  readonly partition: number
  isDeleted = false
  /** Limits at which a new segment begins, as the topic is configured. */
  limits: SegmentLimits = { segmentBytes: Number.POSITIVE_INFINITY, segmentMs: Number.POSITIVE_INFINITY }

  readonly segments: SegmentList
  readonly tail: Tail
  readonly gaps: Gaps
  readonly epochs: LeaderEpochs
  readonly compacted: CompactedPart
  readonly producers: Producers
  readonly transactions: Transactions

  /** The log start offset. Retention and DeleteRecords raise it, and followers copy it from the leader. */
  logStart: number
  /**
   * The local log start offset: the first offset on this disk. It equals {@link logStart}, unless records
   * were evicted, which only tiered partitions do. Then it is higher.
   */
  start: number
  /** Records that were deleted before this offset stay deleted, even after a crash. */
  durableStart: number
  /** Records before this offset are in segments. */
  flushedEnd: number
  /** The offset after the last record that is durable. */
  durableEnd: number
  /** The log end offset: the offset after the last record that was appended. */
  end: number
  /** Records before this offset are committed, as far as this node knows. After a crash it is the offset of the last checkpoint. */
  committed: number
  /** The checkpoint at the start had the producers and transactions of all batches before this offset. */
  learnedEnd: number

  constructor(state: SavedLog, parts: ContentParts) {
    this.#parts = parts
    this.number = state.log
    this.created = state.created ?? state.log
    this.topicId = state.topicId
    this.partition = state.partition

    this.segments = new SegmentList(parts.folder, state.segments)
    this.tail = new Tail(parts.tails)
    // Later gaps are found again in the journal, if the batches behind them became durable.
    this.gaps = new Gaps(state.gaps.filter(({ from }) => from < state.settled))
    this.epochs = new LeaderEpochs(state.epochs)
    this.compacted = new CompactedPart(state, parts.now())
    this.transactions = new Transactions(state.transactions)
    const isBusy = (id: number): boolean => this.transactions.open.has(id)
    this.producers = new Producers(state.producers, {
      table: parts.producerTable,
      isBusy,
      changed: parts.changed,
    })

    this.start = state.start ?? 0
    this.logStart = state.logStart ?? this.start
    this.durableStart = this.logStart
    this.flushedEnd = state.settled
    this.durableEnd = state.settled
    this.end = state.settled
    this.committed = state.committed ?? 0
    this.learnedEnd = state.end
  }

  /** {@link ContentParts.now} */
  now(): number {
    return this.#parts.now()
  }

  /** {@link ContentParts.changed} */
  changed(): void {
    this.#parts.changed()
  }

  /** The size at which a new segment begins. */
  get segmentBytes(): number {
    return Math.min(this.limits.segmentBytes, this.#parts.segmentBytes)
  }

  /** Offset ranges of the segments that do not grow any more. A gap before the first segment is a range too. */
  get closedRanges(): readonly Gap[] {
    return this.segments.ranges(this.flushedEnd, this.gaps.all[0]?.from)
  }

  /** The epoch of the record with this offset. */
  epochAt(offset: number): number | null {
    return this.epochs.at(offset)
  }

  /** True if all records from the offset `from` up to `to` are known to be missing: they were deleted, or lost with the journal. */
  lacks(from: number, to: number): boolean {
    return this.gaps.cover(Math.max(from, this.start), to)
  }

  /** True if the batch is the next one. If the log is empty, the batch may begin with records from before the start: batches are kept whole. */
  continues(batch: Buffer): boolean {
    const base = baseOffsetOf(batch)
    if (this.start < this.end) return base === this.end
    return base <= this.end && lastOffsetOf(batch) >= this.end
  }

  get state(): LogState {
    return {
      log: this.number,
      ...(this.created === this.number ? {} : { created: this.created }),
      topicId: this.topicId,
      partition: this.partition,
      segments: this.segments.state,
      settled: this.flushedEnd,
      end: this.end,
      ...(this.committed === 0 ? {} : { committed: this.committed }),
      epochs: [...this.epochs.all],
      ...(this.start === 0 ? {} : { start: this.start }),
      ...(this.logStart === this.start ? {} : { logStart: this.logStart }),
      ...this.compacted.state,
      ...(this.transactions.isEmpty ? {} : { transactions: this.transactions.state }),
      gaps: this.gaps.all,
    }
  }
}
