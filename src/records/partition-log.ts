import { assert } from '../base/assert.ts'
import {
  type BatchHeader,
  baseOffsetOf,
  headerOf,
  lastOffsetOf,
  stamp,
  timeOf,
} from '../protocol/kafka/record-batch.ts'
import { CompactedPart } from './compaction/compacted-part.ts'
import { type CompactionRules, compact } from './compaction/compaction.ts'
import { type Gap, Gaps, gapText } from './gaps.ts'
import type { JournalEntry } from './journal/journal-frame.ts'
import { type EpochEnd, type EpochStart, LeaderEpochs } from './leader-epochs.ts'
import { learnBatch } from './learn-batch.ts'
import type { LogState } from './log-state.ts'
import { Producers } from './producers.ts'
import { Relearning } from './relearning.ts'
import { DamagedRange, DamagedRecords, fitting, joined, type SegmentLimits } from './segments/segment-file.ts'
import { isAligned, Segments, type SegmentsParts } from './segments/segments.ts'
import { Tail } from './tail.ts'
import { batchSince, latestBatch } from './time-search.ts'
import type { TransactionInDoubt } from './transactions.ts'
import { Transactions } from './transactions.ts'

/** Stands for all parts of the journal that were there at the start. */
const OLD_PART = 0

/** What the batches of a repair are, compared with those that they replace. */
export type RepairKind = {
  /** True: they are the batches that this log had, so it knows what they tell, except inside gaps. */
  readonly isSame?: boolean
  /** The transaction whose records they have with an outcome. */
  readonly resolves?: TransactionInDoubt
}

export type LogParts = SegmentsParts & { readonly journal: (entry: JournalEntry) => void }

/**
 * The log of one partition: whole batches, each with its offset. The newest ones are in memory and in the journal, which all logs share;
 * later they are *settled* into segments, and leave both.
 */
export class PartitionLog {
  number: number
  /** The number that the log was created with. It stays when the log is cut. */
  readonly created: number
  readonly topicId: string
  readonly partition: number
  readonly segments: Segments
  readonly producers: Producers
  readonly transactions: Transactions
  readonly #parts: LogParts
  readonly #epochs: LeaderEpochs
  readonly gaps: Gaps
  readonly #tail = new Tail()
  #start: number
  #settled: number
  readonly #compacted: CompactedPart
  #end: number
  #durableEnd: number
  #committed: number
  /** The checkpoint at the start had learned from all batches before this offset. */
  #learnedEnd: number
  /** Records that were deleted before this offset stay deleted, even after a crash. */
  durableStart: number
  /** Limits at which a new segment begins, as the topic is configured. */
  limits: SegmentLimits = { segmentBytes: Number.POSITIVE_INFINITY, segmentMs: Number.POSITIVE_INFINITY }
  /** Called after each round that made something of this log durable. */
  onDurable: () => void = () => {}
  /** Called when another damaged segment is noticed, when a reader meets a gap, and after a check if there are gaps. */
  onDamaged: (reason: string) => void = () => {}

  constructor(state: LogState, parts: LogParts) {
    this.number = state.log
    this.created = state.created ?? state.log
    this.topicId = state.topicId
    this.partition = state.partition

    this.segments = new Segments(parts, state.segments, this)
    this.producers = new Producers(state.producers)
    this.transactions = new Transactions(state.transactions)
    this.#parts = parts
    this.#epochs = new LeaderEpochs(state.epochs)

    this.#start = state.start ?? 0
    this.durableStart = this.#start
    // Later gaps are found again in the journal, if the batches behind them became durable.
    this.gaps = new Gaps(state.gaps.filter(({ from }) => from < state.settled))
    this.#settled = state.settled
    this.#compacted = new CompactedPart(state)
    this.#end = state.settled
    this.#durableEnd = state.settled
    this.#committed = state.committed ?? 0
    this.#learnedEnd = state.end
  }

  /** The offset of the first record that is kept. */
  get start(): number {
    return this.#start
  }

  /** The offset after the last record that was admitted. */
  get end(): number {
    return this.#end
  }

  /** Records before this offset are in segments. */
  get settled(): number {
    return this.#settled
  }

  /** The offset after the last record that is durable. */
  get durableEnd(): number {
    return this.#durableEnd
  }

  /** Records before this offset are committed, as far as this node knows. After a crash it is the offset of the last checkpoint. */
  get committed(): number {
    return this.#committed
  }

  commit(offset: number): void {
    this.#committed = offset
    this.transactions.committed(offset)
  }

  /** Bytes that are in no segment yet. */
  get unsettledBytes(): number {
    return this.#tail.bytes
  }

  /** The oldest part of the journal that is needed for this log; null: none is. */
  get oldestPart(): number | null {
    return this.#tail.batches[0]?.part ?? null
  }

  /** True if a segment is damaged, or the log has a gap. */
  get isDamaged(): boolean {
    return this.segments.damaged.length > 0 || this.gaps.all.length > 0
  }

  /** Offset ranges of the segments that do not grow any more. A gap before the first segment is a range too. */
  get ranges(): readonly Gap[] {
    return this.segments.ranges(this.#settled, this.gaps.all[0]?.from)
  }

  /** Offset ranges of the segments that are damaged or have gaps. */
  get damaged(): readonly Gap[] {
    const { damaged } = this.segments
    return this.ranges.filter(range => damaged.includes(range.from) || this.gaps.inside(range).length > 0)
  }

  get bytes(): number {
    return this.segments.bytes + this.#tail.bytes
  }

  /** The time of the newest records, in epoch milliseconds; null: there are none, or they have no time. */
  get newestTime(): number | null {
    const batch = this.#tail.batches.at(-1)
    const time = batch === undefined ? this.segments.latest : timeOf(batch.bytes)
    return time >= 0 && Number.isFinite(time) ? time : null
  }

  /** Returns the bytes of the batches from this offset on. The segment that holds the offset counts with an estimated share. */
  bytesFrom(offset: number): number {
    return this.segments.bytesFrom(offset, this.#settled) + this.#tail.bytesFrom(offset)
  }

  get state(): LogState {
    return {
      log: this.number,
      ...(this.created === this.number ? {} : { created: this.created }),
      topicId: this.topicId,
      partition: this.partition,
      segments: this.segments.state,
      settled: this.#settled,
      end: this.#end,
      ...(this.#committed === 0 ? {} : { committed: this.#committed }),
      epochs: [...this.#epochs.all],
      ...(this.#start === 0 ? {} : { start: this.#start }),
      ...this.#compacted.state,
      producers: [...this.producers.all],
      ...(this.transactions.isEmpty ? {} : { transactions: this.transactions.state }),
      gaps: this.gaps.all,
    }
  }

  // Writing.

  /** Appends a batch on the leader. Its bytes belong to the log from now on. Returns its base offset; it is durable when {@link durableEnd} has passed it. */
  append(batch: Buffer, leaderEpoch: number, header = headerOf(batch)): number {
    assert(this.#epochs.newest === leaderEpoch, 'a leader begins its epoch before it takes records')
    const baseOffset = this.#end
    const lastOffset = baseOffset + header.lastOffset - header.baseOffset
    stamp(batch, baseOffset, leaderEpoch)
    this.#admit(batch, { ...header, baseOffset, lastOffset, leaderEpoch })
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
    this.gaps.add({ from: this.#end, to: offset, isShared: true })
    this.transactions.passHole(this.#end)
    this.#end = offset
  }

  /** True if the batch is the next one. If the log is empty, the batch may begin with records from before the start: batches are kept whole. */
  continues(batch: Buffer): boolean {
    const base = baseOffsetOf(batch)
    if (this.#start < this.#end) return base === this.#end
    return base <= this.#end && lastOffsetOf(batch) >= this.#end
  }

  #admit(batch: Buffer, header: BatchHeader): void {
    this.#add(batch, null)
    learnBatch(this, batch, header, this.#parts.now())
    const { baseOffset: offset, leaderEpoch: epoch } = header
    this.#parts.journal({ kind: 'batch', log: this.number, offset, epoch, bytes: batch })
  }

  beginEpoch(epoch: number): void {
    if (!this.#epochs.begin({ epoch, start: this.#end })) return
    this.#parts.journal({
      kind: 'epoch',
      log: this.number,
      offset: this.#end,
      epoch,
      bytes: Buffer.alloc(0),
    })
  }

  #add(bytes: Buffer, part: number | null): void {
    this.#tail.add(bytes, part)
    this.#end = lastOffsetOf(bytes) + 1
  }

  /** Notes that the journal has this batch, in this part. Batches become durable in their order. */
  written(offset: number, part: number): void {
    this.#durableEnd = this.#tail.written(offset, part)
  }

  /** Writes durable batches to a segment: one, or as many as fit into `space`, where they are joined. Returns how many bytes are settled. */
  async settle(space: Buffer, segmentBytesMax: number): Promise<number> {
    // Batches whose records are all deleted need no segment any more.
    const deleted = this.#tail.countBefore(this.#start)
    const batches = deleted > 0 ? [] : fitting(this.#tail.durable(), space.length)
    if (deleted + batches.length === 0) return 0
    if (batches.length > 0) {
      const { segmentBytes, segmentMs } = this.limits
      await this.segments.append(joined(batches, space), Math.min(segmentBytes, segmentBytesMax), segmentMs)
    }

    const { bytes, end } = this.#tail.drop(deleted + batches.length)
    this.#settled = this.#tail.isEmpty ? this.#end : end
    return bytes
  }

  /**
   * Takes an offset where a batch of another replica begins, and returns one where this log can be cut. That is the same offset, or an earlier one
   * if compaction has joined batches, here or at the leader from which they were copied.
   */
  async batchBefore(offset: number): Promise<number> {
    if (offset <= this.#start || offset >= this.#end) return offset

    try {
      const [batch] = await this.read(offset, 1)
      return batch === undefined ? offset : Math.max(this.#start, Math.min(offset, baseOffsetOf(batch)))
    } catch (error) {
      if (!(error instanceof DamagedRecords)) throw error
      // An earlier cut could remove committed records. A batch that spans the cut counts as damaged, and is repaired.
      return offset
    }
  }

  /** Cuts the log at this offset, where a batch begins, and gives it another number. Returns how many of the removed bytes were in no segment. */
  cut(offset: number, number: number): number {
    // If the cut empties the log, batches of deleted records go too. The leader's next batch may overlap them, and may need the same file name.
    const from = offset <= this.#start ? 0 : offset
    const bytes = this.#tail.cut(from)
    if (from < this.#settled) this.segments.cut(from)

    this.number = number
    this.#end = offset
    // The leader may still have records that were deleted here.
    this.#start = Math.min(this.#start, offset)
    this.durableStart = Math.min(this.durableStart, offset)
    this.#durableEnd = Math.min(this.#durableEnd, offset)
    this.#committed = Math.min(this.#committed, offset)
    this.#learnedEnd = Math.min(this.#learnedEnd, offset)
    if (this.#tail.isEmpty) this.#settled = offset
    this.#compacted.cut(offset)
    this.#epochs.cut(offset)
    this.gaps.cut(offset)
    this.producers.truncate(offset)
    this.transactions.truncate(offset)
    return bytes
  }

  /**
   * Deletes the records before this offset. If it is after the end, the log is empty, and goes on there. Returns the files that are not needed any
   * more.
   */
  startAt(offset: number): string[] {
    if (offset <= this.#start) return []

    this.#start = offset
    this.gaps.startAt(offset)
    this.transactions.forgetBefore(offset)
    if (offset > this.#end) {
      // Nothing is known of the records before it.
      this.#epochs.cut(0)
      this.producers.clear()
      this.transactions.clear()
      this.#end = offset
      this.#durableEnd = offset
      this.#settled = offset
    }

    return this.segments.dropBefore(offset, this.#settled)
  }

  /** Replaces all segments in this range by these batches. Resolves with whether it did. */
  async repair(
    range: Gap,
    batches: AsyncIterable<Buffer>,
    { isSame, resolves }: RepairKind,
  ): Promise<boolean> {
    if (!isAligned(range, this.ranges)) return false
    const isKnown = isSame === true && this.gaps.inside(range).length === 0
    const relearning = isKnown ? null : new Relearning(this, range.from, this.#parts.now())
    const taken = this.#compacted.replacedBy(relearning?.passing(batches) ?? batches, range.from)

    return this.segments.repair(range, taken, this.limits.segmentBytes, {
      prepare: () => relearning?.catchUp() ?? null,
      done: () => {
        relearning?.apply()
        this.gaps.fill(range)
        if (resolves !== undefined) this.transactions.resolve(resolves)
      },
    })
  }

  /**
   * Reads the transactions again that are not compacted here, and so finds those whose markers an older release has
   * lost. Resolves with false if the segments change meanwhile. Throws {@link DamagedRecords}.
   */
  async checkTransactions(): Promise<boolean> {
    const haveChanged = this.segments.watch()
    const relearning = new Relearning(this, this.#compacted.end, this.#parts.now())
    while (!haveChanged()) {
      const reading = relearning.catchUp()
      if (reading === null) {
        relearning.apply()
        return true
      }
      await reading
    }
    return false
  }

  /**
   * Returns where the log should begin if records older than `since` are deleted, and everything over `bytesMax`. Whole segments are deleted, the
   * oldest first. A gap stays as long as the records behind it: it may be as young as they are.
   */
  keptFrom(since: number, bytesMax: number): number {
    // Batches that are in no segment yet are deleted one by one.
    const from =
      this.segments.keptFrom({ since, bytesMax: bytesMax - this.#tail.bytes }) ??
      this.#tail.firstSince(since, this.#parts.now())
    return this.gaps.before(from ?? this.#end)
  }

  /** The log is compacted up to this offset; 0: it is not. */
  get compactedEnd(): number {
    return this.#compacted.end
  }

  /** Compacts older segments: only the newest record of each key stays. Resolves with whether any were rewritten. Throws {@link DamagedRecords}. */
  compact(rules: CompactionRules): Promise<boolean> {
    const { segments, transactions, producers } = this
    return compact({
      ...rules,
      segments,
      transactions,
      producers,
      segmentBytes: this.limits.segmentBytes,
      compacted: this.#compacted.end,
      outlived: this.#compacted.thinnedBefore(rules.deletedBefore),
      reached: end => {
        this.#compacted.reached(end, this.#parts.now(), rules.deletedBefore)
        transactions.forgetBefore(end)
      },
    })
  }

  // Reading.

  /** Returns whole batches from the one with `offset` on: at least one, then as many as fit. Empty at the end. Throws {@link DamagedRecords}. */
  read(offset: number, bytesMax: number): Buffer[] | Promise<Buffer[]> {
    if (offset < this.#settled) return this.#readSettled(offset, bytesMax)
    return fitting(this.#tail.from(offset), bytesMax)
  }

  async #readSettled(offset: number, bytesMax: number): Promise<Buffer[]> {
    const batches = await this.segments.read(offset, bytesMax).catch((error: unknown) => {
      // The file may have been deleted meanwhile.
      if (offset < this.#start || offset >= this.#end) return []
      throw this.#noted(error, offset)
    })

    // The segments may end with a gap. The next batches are then in memory.
    const gap = this.gaps.next(offset)
    if (batches.length === 0 && gap !== undefined && gap.from <= offset) return this.read(gap.to, bytesMax)

    const base = batches[0] === undefined ? offset : baseOffsetOf(batches[0])
    if (base <= offset || this.lacks(offset, base)) return batches
    throw this.#noted(new DamagedRange(this.segments.folder, offset, base), offset)
  }

  /** True if all records from the offset `from` up to `to` are known to be missing: they were deleted, or lost with the journal. */
  lacks(from: number, to: number): boolean {
    return this.gaps.cover(Math.max(from, this.#start), to)
  }

  #noted(error: unknown, offset: number): unknown {
    if (!(error instanceof DamagedRecords) || error.isPassing) return error
    if (this.segments.note(offset, true)) this.onDamaged(error.message)
    return error
  }

  /** Reads all that is in segments, so that damage is noticed before the records are needed. `pause` is awaited after each batch. */
  async check(pause: (bytes: number) => Promise<void>): Promise<void> {
    for (const { base } of this.segments.state)
      try {
        await this.segments.check(base, batch => pause(batch.length))
        this.segments.note(base, false)
      } catch (error) {
        if (!(this.#noted(error, base) instanceof DamagedRecords)) throw error
      }
    const [gap] = this.gaps.all
    if (gap !== undefined) this.onDamaged(gapText(gap))
  }

  /** {@link batchSince}. */
  firstSince(timestamp: number): Promise<Buffer | null> {
    return batchSince({ segments: this.segments, tail: this.#tail, start: this.#start }, timestamp)
  }

  /** {@link latestBatch}. */
  latest(): Promise<Buffer | null> {
    return latestBatch({ segments: this.segments, tail: this.#tail, start: this.#start })
  }

  /** The newest epoch that is not newer than `epoch`; null: there is none. */
  endOfEpoch(epoch: number): EpochEnd | null {
    return this.#epochs.endOf(epoch, this.#end)
  }

  /** The epoch of the last record, even if that is deleted; null: it is not known. */
  get lastEpoch(): number | null {
    return this.#end === 0 ? null : this.epochAt(this.#end - 1)
  }

  /** The epoch of the record with this offset. */
  epochAt(offset: number): number | null {
    return this.#epochs.at(offset)
  }

  // After a start.

  /** Takes a batch from the journal. `known`: the checkpoint already has what the batch tells of its producer. Returns how many bytes are to be settled. */
  recover(batch: Buffer, known: boolean): number {
    const offset = baseOffsetOf(batch)
    if (offset < this.#end && !this.continues(batch)) return 0
    this.recoverEnd(offset)
    this.#add(batch, OLD_PART)
    this.#durableEnd = this.#end

    const header = headerOf(batch)
    // The entry that began the epoch may have been in a damaged frame.
    this.recoverEpoch({ epoch: header.leaderEpoch, start: offset })
    if (!known) learnBatch(this, batch, header, this.#parts.now())
    return batch.length
  }

  /** Takes the end that the log had according to the journal. Returns whether records before it were not found: they are lost. */
  recoverEnd(end: number): boolean {
    if (end <= this.#end) return false
    this.gaps.add({ from: this.#end, to: end })
    if (end > this.#learnedEnd) this.transactions.passHole(Math.max(this.#end, this.#learnedEnd))
    this.#end = end
    this.#durableEnd = end
    if (this.#tail.isEmpty) this.#settled = end
    return true
  }

  recoverEpoch(start: EpochStart): void {
    this.#epochs.begin(start)
  }

  /** Forgets what the checkpoint says of batches that never became durable, or were lost with a damaged end: other batches take their place. */
  forgetLost(): void {
    this.#committed = Math.min(this.#committed, this.#end)
    this.producers.truncate(this.#end)
    this.transactions.truncate(this.#end)
    this.#epochs.cutBehind(this.#end)
  }
}
