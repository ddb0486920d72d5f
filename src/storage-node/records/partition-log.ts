import { assert } from '../../shared/base/assert.ts'
import { pool } from '../../shared/base/memory-pool.ts'
import {
  type BatchHeader,
  headerOf,
  lastOffsetOf,
  stamp,
  timeOf,
} from '../../shared/protocol/kafka/record-batch.ts'
import type { SavedLog } from './checkpoint/checkpoint.ts'
import { LogCompaction } from './compaction/log-compaction.ts'
import type { Gap, Gaps } from './gaps.ts'
import type { JournalEntry } from './journal/journal-entry.ts'
import type { EpochEnd, EpochStart } from './leader-epochs.ts'
import { type ContentParts, LogContent } from './log/log-content.ts'
import { LogDamage } from './log/log-damage.ts'
import { LogFiles } from './log/log-files.ts'
import { LogReader } from './log/log-reader.ts'
import { LogRecovery } from './log/log-recovery.ts'
import { LogRepairer } from './log/log-repairer.ts'
import { LogTrimmer } from './log/log-trimmer.ts'
import { LogTruncator } from './log/log-truncator.ts'
import { TailFlusher } from './log/tail-flusher.ts'
import type { LogState } from './log-state.ts'
import { AbortedIndex, type AbortedIndexParts } from './producers/aborted-index.ts'
import { learnBatch } from './producers/learn-batch.ts'
import type { Producers } from './producers/producers.ts'
import type { Transactions } from './producers/transactions.ts'
import { type AppenderParts, SegmentAppender } from './segments/segment-appender.ts'
import type { Lending, SegmentLimits } from './segments/segment-file.ts'
import type { SegmentList } from './segments/segment-list.ts'
import type { ReaderParts } from './segments/segment-reader.ts'
import { SegmentReplacer } from './segments/segment-replacer.ts'
import { SegmentSearch } from './segments/segment-search.ts'

/** What all logs of a disk share. */
export type SharedLogParts = Omit<
  ContentParts & AppenderParts & ReaderParts & AbortedIndexParts,
  'folder' | 'changed'
> & {
  /** Takes an entry. The memory of a batch is held for it. */
  readonly journal: (log: PartitionLog, entry: JournalEntry) => void
  /** Called when the next checkpoint has something to save of a log. */
  readonly changed: (log: PartitionLog) => void
}

/**
 * The log of one partition: whole batches, each with its offset. The newest ones are in memory and in the journal, which
 * all logs share. Later they are flushed to segments, and leave both.
 *
 * This class appends, and tells the log's offsets. Every other duty has an object of its own.
 */
export class PartitionLog {
  readonly #content: LogContent
  readonly #shared: SharedLogParts
  readonly created: number
  readonly topicId: string
  readonly partition: number
  readonly segments: SegmentList
  readonly gaps: Gaps
  readonly producers: Producers
  readonly transactions: Transactions
  readonly aborted: AbortedIndex

  readonly reader: LogReader
  readonly flusher: TailFlusher
  readonly files: LogFiles
  readonly truncator: LogTruncator
  readonly compaction: LogCompaction
  readonly damage: LogDamage
  readonly repairer: LogRepairer
  readonly trimmer: LogTrimmer
  readonly replacer: SegmentReplacer
  readonly recovery: LogRecovery

  /** Called after each group commit that made something of this log durable. */
  onDurable: () => void = () => {}

  constructor(state: SavedLog, shared: SharedLogParts, folder: string) {
    const parts = { ...shared, folder, changed: () => shared.changed(this) }
    const content = new LogContent(state, parts)
    this.#content = content
    this.#shared = shared
    this.created = content.created
    this.topicId = content.topicId
    this.partition = content.partition
    this.segments = content.segments
    this.gaps = content.gaps
    this.producers = content.producers
    this.transactions = content.transactions

    const aborted = new AbortedIndex(parts, this)
    const search = new SegmentSearch(parts, content.segments, content)
    const replacer = new SegmentReplacer(parts, content.segments)
    const appender = new SegmentAppender(parts, content.segments, replacer)
    this.aborted = aborted
    this.replacer = replacer
    this.damage = new LogDamage(content, search, parts.files)
    this.reader = new LogReader(content, search, aborted, this.damage)
    this.files = new LogFiles(content, parts, { appender, replacer, aborted })
    this.flusher = new TailFlusher(content, appender, this.files, parts.files)
    this.truncator = new LogTruncator(content, this.reader, aborted)
    this.compaction = new LogCompaction(content, { search, replacer, aborted })
    this.repairer = new LogRepairer(content, this, replacer, aborted)
    this.trimmer = new LogTrimmer(content, search, replacer)
    this.recovery = new LogRecovery(content, this.truncator)
  }

  /** {@link LogContent.number} */
  get number(): number {
    return this.#content.number
  }

  /** {@link LogContent.logStart} */
  get logStart(): number {
    return this.#content.logStart
  }

  /** The local log start offset ({@link LogContent.start}). */
  get start(): number {
    return this.#content.start
  }

  /** {@link LogContent.durableStart} */
  get durableStart(): number {
    return this.#content.durableStart
  }

  /** {@link LogContent.flushedEnd} */
  get flushedEnd(): number {
    return this.#content.flushedEnd
  }

  /** {@link LogContent.durableEnd} */
  get durableEnd(): number {
    return this.#content.durableEnd
  }

  /** The log end offset ({@link LogContent.end}). */
  get end(): number {
    return this.#content.end
  }

  /** {@link LogContent.committed} */
  get committed(): number {
    return this.#content.committed
  }

  /** {@link LogContent.closedRanges} */
  get closedRanges(): readonly Gap[] {
    return this.#content.closedRanges
  }

  /** {@link LogContent.limits} */
  get limits(): SegmentLimits {
    return this.#content.limits
  }

  set limits(limits: SegmentLimits) {
    this.#content.limits = limits
  }

  get isDeleted(): boolean {
    return this.#content.isDeleted
  }

  get state(): LogState {
    return this.#content.state
  }

  get bytes(): number {
    return this.segments.bytes + this.#content.tail.bytes
  }

  /** The time of the newest records, in epoch milliseconds; null: there are none, or they have no time. */
  get newestTime(): number | null {
    const batch = this.#content.tail.newest
    const time = batch === undefined ? this.segments.latest : timeOf(batch)
    return time >= 0 && Number.isFinite(time) ? time : null
  }

  /** Returns a time by which the record at this offset had come to this node, in epoch milliseconds; undefined: that is not known. */
  arrivalOf(offset: number): number | undefined {
    return this.#content.tail.arrivalOf(offset) ?? this.segments.holding(offset)?.arrivedAt
  }

  /** Returns the bytes of the batches from this offset on. The segment that holds the offset counts with an estimated share. */
  bytesFrom(offset: number): number {
    return this.segments.bytesFrom(offset, this.#content.flushedEnd) + this.#content.tail.bytesFrom(offset)
  }

  /** The newest epoch that is not newer than `epoch`; null: there is none. */
  endOfEpoch(epoch: number): EpochEnd | null {
    return this.#content.epochs.endOf(epoch, this.end)
  }

  /** The leader epochs from the log start offset on. */
  get epochs(): readonly EpochStart[] {
    return this.#content.epochs.all
  }

  /** The epoch of the last record, even if that is deleted; null: it is not known. */
  get lastEpoch(): number | null {
    return this.end === 0 ? null : this.epochAt(this.end - 1)
  }

  /** {@link LogContent.epochAt} */
  epochAt(offset: number): number | null {
    return this.#content.epochAt(offset)
  }

  /** {@link LogReader.read} */
  read(offset: number, bytesMax: number, lending?: Lending): Buffer[] | Promise<Buffer[]> {
    return this.reader.read(offset, bytesMax, lending)
  }

  /** Appends a batch on the leader. Its bytes must not change from now on. Returns its base offset; it is durable when {@link durableEnd} has passed it. */
  append(batch: Buffer, leaderEpoch: number): number {
    assert(this.#content.epochs.newest === leaderEpoch, 'a leader begins its epoch before it takes records')
    const baseOffset = this.end
    stamp(batch, baseOffset, leaderEpoch)
    this.#admit(batch, headerOf(batch))
    return baseOffset
  }

  /** Appends a batch that comes from the leader. It must follow the last one here. */
  replicate(batch: Buffer): void {
    assert(this.continues(batch), 'a batch follows the one before it')
    const header = headerOf(batch)
    this.beginEpoch(header.leaderEpoch)
    this.#admit(batch, header)
  }

  /** Notes a gap that the leader has, too: from the end of this log up to this offset, where the leader's next batch begins. */
  skipTo(offset: number): void {
    this.gaps.add({ from: this.end, to: offset, isShared: true })
    this.transactions.passHole(this.end)
    this.#content.end = offset
    this.#content.changed()
  }

  /** {@link LogContent.continues} */
  continues(batch: Buffer): boolean {
    return this.#content.continues(batch)
  }

  #admit(given: Buffer, header: BatchHeader): void {
    const batch = pool.kept(given)
    this.#content.tail.add(batch, null, this.#content.now())
    this.#content.end = lastOffsetOf(batch) + 1
    learnBatch(this, batch, header, this.#content.now())
    const { baseOffset: offset, leaderEpoch } = header
    pool.hold(batch)
    this.#shared.journal(this, {
      kind: 'batch',
      log: this.number,
      offset,
      end: this.end,
      leaderEpoch,
      batch,
    })
    this.#content.changed()
  }

  beginEpoch(epoch: number): void {
    if (!this.#content.epochs.begin({ epoch, start: this.end })) return
    this.#shared.journal(this, {
      kind: 'epoch',
      log: this.number,
      offset: this.end,
      leaderEpoch: epoch,
    })
    this.#content.changed()
  }

  commit(offset: number): void {
    this.#content.committed = offset
    this.transactions.committed(offset)
    this.#content.tail.forgetFlushed(offset)
    this.#content.changed()
  }

  /** Notes that the records before `end` are durable. The last ones are in the journal file number `part`. */
  written(end: number, part: number): void {
    this.#content.tail.written(end - 1, part)
    this.#content.durableEnd = end
  }

  /** Notes that the journal has the log start offset. */
  startWritten(offset: number): void {
    this.#content.durableStart = offset
  }

  /** Notes that the journal has the deletion of the log. */
  deletionWritten(): void {
    this.#content.isDeleted = true
  }
}
