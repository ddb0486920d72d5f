import { sizeText } from '../../../shared/base/size-text.ts'
import {
  baseOffsetOf,
  headerOf,
  isTransactional,
  lastOffsetOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import type { Gap } from '../gaps.ts'
import type { AbortedIndex } from '../producers/aborted-index.ts'
import type { Producers } from '../producers/producers.ts'
import { isAbortedBy } from '../producers/transactions.ts'
import type { ClosedSegment, SegmentList } from '../segments/segment-list.ts'
import type { SegmentReplacer } from '../segments/segment-replacer.ts'
import type { SegmentSearch } from '../segments/segment-search.ts'
import { UnreadableRecords } from '../unreadable-records.ts'
import type { CompactedPart } from './compacted-part.ts'
import type { CompactionRules, DueWork } from './compaction-rules.ts'
import { LastBatches } from './last-batches.ts'
import type { OldBatch, Rewriter } from './rewriter.ts'
import { KEY_BYTES, RecordRewriter } from './rewriter.ts'
import type { Scanned } from './segment-groups.ts'
import { bytesIn, neighbours, worthRewriting } from './segment-groups.ts'

/** By default, batches are passed to the rewriter in chunks of about this many bytes. */
export const COMPACTION_BYTES = 256 * 1024

/** This is thrown when the disk has no space to rewrite the next segment. Earlier segments stay compacted. */
export class NoRoom extends Error {
  override name = 'NoRoom'

  constructor(bytes: number, space: number) {
    super(
      `its next segment needs ${sizeText(bytes)} while it is rewritten, and the disk has room for ${sizeText(Math.max(0, space))}`,
    )
  }
}

/** Compaction accesses a partition log through this interface. */
export type CompactedLog = {
  readonly segments: Pick<SegmentList, 'watch'>
  readonly search: Pick<SegmentSearch, 'batchesIn'>
  readonly replacer: Pick<SegmentReplacer, 'replace'>
  readonly aborted: Pick<AbortedIndex, 'between'>
  readonly producers: Producers
  readonly compacted: CompactedPart
  readonly segmentBytes: number
  /**
   * This is called when the log is compacted up to `end`. For `tombstones`, see {@link Learned.tombstones}.
   */
  readonly reached: (end: number, tombstones: Gap | null) => void
  /**
   * This is called when the segments of an offset range have been replaced by new ones with a total size of
   * `bytes`. It resolves when the old files are deleted.
   */
  readonly replaced: (range: Gap, bytes: number) => Promise<void>
}

type Chunk = (OldBatch & { readonly bytes: Buffer })[]

/**
 * Runs one compaction pass over a log. As with Kafka's log cleaner, only the newest record of each key is
 * retained. Records keep their offsets, and the new batches cover all offsets that the old ones covered, so
 * that removed records are not mistaken for a gap caused by damage.
 *
 * The pass first builds the offset map from the keys of the dirty records. Then it goes through the segments,
 * oldest first, and replaces a few at a time. It therefore needs free space only for those few, and a crash
 * or a truncation between two replacements leaves a valid log.
 */
export class Compaction {
  readonly #log: CompactedLog
  readonly #rules: CompactionRules
  readonly #work: DueWork
  readonly #rewriter: Rewriter
  readonly #last: LastBatches
  /**
   * Returns true if something other than this pass has removed, truncated or replaced segments. The pass must
   * stop then, because the newest record of a key may be gone.
   */
  #isInterrupted: () => boolean
  /**
   * The offset map covers the dirty records before `end`. `tombstones` is the offset range of the tombstones
   * and transaction markers among them.
   */
  #mapped: { readonly end: number; readonly tombstones: Gap | null }
  /**
   * This pass removes tombstones and transaction markers before this offset. They have been retained for
   * delete.retention.ms, and the other replicas have compacted the records before them.
   */
  readonly #tombstoneCutoff: number
  #hasReplaced = false

  constructor(log: CompactedLog, rules: CompactionRules, work: DueWork) {
    this.#log = log
    this.#rules = rules
    this.#work = work
    this.#rewriter = rules.rewriter ?? new RecordRewriter()
    this.#last = new LastBatches(log.producers)
    this.#isInterrupted = log.segments.watch()
    this.#mapped = { end: work.dirty.from, tombstones: null }
    const { compactedElsewhere = Number.POSITIVE_INFINITY } = rules
    this.#tombstoneCutoff = Math.min(
      work.tombstones.at(-1)?.end ?? log.compacted.outlived,
      compactedElsewhere,
    )
  }

  /** Resolves with true if any segment was replaced. Throws {@link UnreadableRecords} and {@link NoRoom}. */
  async run(): Promise<boolean> {
    try {
      await this.#run()
    } catch (error) {
      // A read error is expected after an interruption, because the segment files may have been deleted.
      if (!(error instanceof UnreadableRecords && this.#isInterrupted())) throw error
    }
    return this.#hasReplaced
  }

  async #run(): Promise<void> {
    const { compacted, segmentBytes } = this.#log
    const { dirty } = this.#work
    const { joinedMsMax = Number.POSITIVE_INFINITY } = this.#rules
    const tombstoneCutoff = this.#tombstoneCutoff
    await this.#rewriter.begin({
      dirty,
      outlived: tombstoneCutoff,
      keyBytes: this.#rules.keyBytes ?? KEY_BYTES,
      unreadable: compacted.unreadable,
    })
    await this.#buildOffsetMap()

    for (const run of neighbours(this.#cleanableSegments(), { segmentBytes, segmentMs: joinedMsMax })) {
      const scanned: Scanned[] = []
      for (const one of run) scanned.push({ ...one, changes: await this.#needsCleaning(one) })
      for (const group of worthRewriting(scanned)) await this.#replaceSegments(group)
      const unreadable = await this.#rewriter.unreadable()
      if (this.#isInterrupted()) return
      this.#reportProgress(run)
      compacted.removedBefore(Math.min(tombstoneCutoff, run.at(-1)!.end), unreadable)
    }
  }

  /** Returns the segments from which this pass may remove records. */
  #cleanableSegments(): readonly ClosedSegment[] {
    const { closed, dirty, tombstones } = this.#work
    const hasKeys = dirty.from < dirty.to
    const [from, to] = hasKeys ? [0, this.#mapped.end] : [tombstones[0]!.from, tombstones.at(-1)!.end]
    return closed.filter(({ segment, end }) => end > from && segment.base < to)
  }

  /**
   * Passes the dirty batches to the rewriter, until all their keys are in the offset map or the map is full.
   */
  async #buildOffsetMap(): Promise<void> {
    const { closed, dirty } = this.#work
    if (dirty.from === dirty.to) return
    for await (const chunk of this.#readChunks(
      closed.filter(({ end }) => end > dirty.from),
      dirty.from,
    )) {
      const { count, tombstones } = await this.#rewriter.learn(chunk)
      for (const { bytes } of chunk.slice(0, count)) this.#last.note(bytes, headerOf(bytes))
      if (count > 0) this.#mapped = { end: lastOffsetOf(chunk[count - 1]!.bytes) + 1, tombstones }
      if (count < chunk.length) return
    }
    // The last segment may end with a gap, so the dirty range can extend past its last batch.
    this.#mapped = { ...this.#mapped, end: dirty.to }
  }

  /** Returns true if a rewrite would remove anything from the segment. */
  async #needsCleaning(one: ClosedSegment): Promise<boolean> {
    // The file of a truncated segment may still contain the batches after the truncation offset.
    if (one.segment.cut !== undefined) return true
    for await (const chunk of this.#readChunks([one])) if (await this.#rewriter.changes(chunk)) return true
    return false
  }

  async #replaceSegments(group: readonly Scanned[]): Promise<void> {
    const { segments, replacer, segmentBytes, compacted, replaced } = this.#log
    if (!(await this.#hasCapacityFor(group)) || this.#isInterrupted()) return
    let bytes = 0
    const done = (): void => {
      this.#isInterrupted = segments.watch()
      this.#hasReplaced = true
      // The delete horizon is raised in the same step as the segments are swapped. Otherwise a follower could
      // read the new segments and be sent the old horizon.
      compacted.raiseDeleteHorizon(Math.min(this.#tombstoneCutoff, group.at(-1)!.end))
      this.#reportProgress(group)
    }
    const batches = this.#rewriteBatches(group, length => (bytes += length))
    if (
      await replacer.replace(
        group.map(({ segment }) => segment),
        batches,
        segmentBytes,
        { done },
      )
    )
      await replaced({ from: group[0]!.segment.base, to: group.at(-1)!.end }, bytes)
  }

  /**
   * Returns true if the disk has space to rewrite the group. If the current size does not fit, a dry run
   * measures the compacted size, because compaction is needed most when the disk is full. Throws
   * {@link NoRoom} if that does not fit either. A group that would only be merged is skipped without a dry
   * run.
   */
  async #hasCapacityFor(group: readonly Scanned[]): Promise<boolean> {
    const { space = () => Number.POSITIVE_INFINITY } = this.#rules
    if (bytesIn(group) <= space()) return true
    if (!group.some(({ changes }) => changes)) return false
    let bytes = 0
    for await (const _ of this.#rewriteBatches(group, length => (bytes += length)));
    if (bytes > space()) throw new NoRoom(bytes, space())
    return true
  }

  #reportProgress(group: readonly ClosedSegment[]): void {
    const { end, tombstones } = this.#mapped
    this.#log.reached(Math.min(end, group.at(-1)!.end), tombstones)
  }

  async *#rewriteBatches(
    group: readonly ClosedSegment[],
    count: (bytes: number) => unknown,
  ): AsyncGenerator<Buffer> {
    const counted = ({ buffer, byteOffset, byteLength }: Uint8Array): Buffer => {
      count(byteLength)
      return Buffer.from(buffer, byteOffset, byteLength)
    }
    for await (const chunk of this.#readChunks(group))
      yield* (await this.#rewriter.rewrite(chunk)).map(counted)
    yield* (await this.#rewriter.finish()).map(counted)
  }

  /** Reads the batches of the segments in chunks. It stops early if the pass is interrupted. */
  async *#readChunks(closed: readonly ClosedSegment[], from = 0): AsyncGenerator<Chunk> {
    const { pieceBytes = COMPACTION_BYTES, pause } = this.#rules
    let batches: Buffer[] = []
    let bytes = 0
    for await (const batch of this.#log.search.batchesIn(
      closed.map(({ segment }) => segment),
      from,
    )) {
      if (this.#isInterrupted()) return
      batches.push(batch)
      bytes += batch.length
      if (bytes < pieceBytes) continue
      yield await this.#classifyBatches(batches)
      await pause?.()
      batches = []
      bytes = 0
    }
    if (batches.length > 0) yield await this.#classifyBatches(batches)
    await pause?.()
  }

  /**
   * Marks the batches of aborted transactions, and those whose headers must be retained for producer state.
   */
  async #classifyBatches(batches: readonly Buffer[]): Promise<Chunk> {
    const aborted = batches.some(isTransactional)
      ? await this.#log.aborted.between(baseOffsetOf(batches[0]!), lastOffsetOf(batches.at(-1)!) + 1)
      : []
    const byProducer = Map.groupBy(aborted, ({ producerId }) => producerId)
    return batches.map(batch => {
      const header = headerOf(batch)
      return {
        bytes: batch,
        isAborted: isAbortedBy(byProducer.get(header.producerId) ?? [], batch),
        keepsHeader: this.#last.has(batch, header),
      }
    })
  }
}
