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

/** Bytes that the rewriter is given at a time. */
export const COMPACTION_BYTES = 256 * 1024

/** Thrown when the disk has no room for the next segment. The ones before it are compacted. */
export class NoRoom extends Error {
  override name = 'NoRoom'

  constructor(bytes: number, room: number) {
    super(
      `its next segment needs ${sizeText(bytes)} while it is rewritten, and the disk has room for ${sizeText(Math.max(0, room))}`,
    )
  }
}

/** A log, as far as compaction needs it. */
export type CompactedLog = {
  readonly segments: Pick<SegmentList, 'watch'>
  readonly search: Pick<SegmentSearch, 'batchesIn'>
  readonly replacer: Pick<SegmentReplacer, 'replace'>
  readonly aborted: Pick<AbortedIndex, 'between'>
  readonly producers: Producers
  readonly compacted: CompactedPart
  readonly segmentBytes: number
  /** Called when the log is compacted up to this offset. `tombstones`: {@link Learned.tombstones}. */
  readonly reached: (end: number, tombstones: Gap | null) => void
  /** Called when segments were replaced by so many bytes. Resolves when the old files are gone. */
  readonly replaced: (range: Gap, bytes: number) => Promise<void>
}

type Piece = (OldBatch & { readonly bytes: Buffer })[]

/**
 * One compaction of a log: only the newest record of each key stays, as with Kafka's log cleaner. Records keep their
 * offsets, and batches cover all offsets that they covered before, so that no gap is taken for damage.
 *
 * It learns the keys of the new records. Then it goes through the segments from the oldest on, and replaces a few
 * at a time. So it needs only their room, and a crash or a cut between two of them leaves a log that is right.
 */
export class Compaction {
  readonly #log: CompactedLog
  readonly #rules: CompactionRules
  readonly #work: DueWork
  readonly #rewriter: Rewriter
  readonly #last: LastBatches
  /** Tells whether others have removed, cut or replaced segments. The newest record of a key may be gone then. */
  #isOver: () => boolean
  #learned: { readonly end: number; readonly tombstones: Gap | null }
  /** Tombstones and markers before this offset are removed. */
  readonly #outlived: number
  #hasReplaced = false

  constructor(log: CompactedLog, rules: CompactionRules, work: DueWork) {
    this.#log = log
    this.#rules = rules
    this.#work = work
    this.#rewriter = rules.rewriter ?? new RecordRewriter()
    this.#last = new LastBatches(log.producers)
    this.#isOver = log.segments.watch()
    this.#learned = { end: work.dirty.from, tombstones: null }
    const { compactedElsewhere = Number.POSITIVE_INFINITY } = rules
    this.#outlived = Math.min(work.tombstones.at(-1)?.end ?? log.compacted.outlived, compactedElsewhere)
  }

  /** Resolves with whether any segment was replaced. Throws {@link UnreadableRecords} and {@link NoRoom}. */
  async run(): Promise<boolean> {
    try {
      await this.#run()
    } catch (error) {
      // The files that it was reading may be deleted.
      if (!(error instanceof UnreadableRecords && this.#isOver())) throw error
    }
    return this.#hasReplaced
  }

  async #run(): Promise<void> {
    const { compacted, segmentBytes } = this.#log
    const { dirty } = this.#work
    const { joinedMsMax = Number.POSITIVE_INFINITY } = this.#rules
    const outlived = this.#outlived
    await this.#rewriter.begin({
      dirty,
      outlived,
      keyBytes: this.#rules.keyBytes ?? KEY_BYTES,
      unreadable: compacted.unreadable,
    })
    await this.#learn()

    for (const run of neighbours(this.#concerned(), { segmentBytes, segmentMs: joinedMsMax })) {
      const scanned: Scanned[] = []
      for (const one of run) scanned.push({ ...one, changes: await this.#changes(one) })
      for (const group of worthRewriting(scanned)) await this.#replace(group)
      const unreadable = await this.#rewriter.unreadable()
      if (this.#isOver()) return
      this.#reached(run)
      compacted.removedBefore(Math.min(outlived, run.at(-1)!.end), unreadable)
    }
  }

  /** Returns the segments from which something may go. */
  #concerned(): readonly ClosedSegment[] {
    const { closed, dirty, tombstones } = this.#work
    const hasKeys = dirty.from < dirty.to
    const [from, to] = hasKeys ? [0, this.#learned.end] : [tombstones[0]!.from, tombstones.at(-1)!.end]
    return closed.filter(({ segment, end }) => end > from && segment.base < to)
  }

  async #learn(): Promise<void> {
    const { closed, dirty } = this.#work
    if (dirty.from === dirty.to) return
    for await (const piece of this.#pieces(
      closed.filter(({ end }) => end > dirty.from),
      dirty.from,
    )) {
      const { count, tombstones } = await this.#rewriter.learn(piece)
      for (const { bytes } of piece.slice(0, count)) this.#last.note(bytes, headerOf(bytes))
      if (count > 0) this.#learned = { end: lastOffsetOf(piece[count - 1]!.bytes) + 1, tombstones }
      if (count < piece.length) return
    }
    // The last segment may end with a gap.
    this.#learned = { ...this.#learned, end: dirty.to }
  }

  async #changes(one: ClosedSegment): Promise<boolean> {
    // The file may still have batches that were cut off.
    if (one.segment.cut !== undefined) return true
    for await (const piece of this.#pieces([one])) if (await this.#rewriter.changes(piece)) return true
    return false
  }

  async #replace(group: readonly Scanned[]): Promise<void> {
    const { segments, replacer, segmentBytes, compacted, replaced } = this.#log
    if (!(await this.#hasRoomFor(group)) || this.#isOver()) return
    let bytes = 0
    const done = (): void => {
      this.#isOver = segments.watch()
      this.#hasReplaced = true
      // In the same step: no follower may read the new segments, and be told the old horizon.
      compacted.raiseDeleteHorizon(Math.min(this.#outlived, group.at(-1)!.end))
      this.#reached(group)
    }
    const batches = this.#rewritten(group, length => (bytes += length))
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

  /** If the old size does not fit, it finds out the new one: compaction is needed most when the disk is full. */
  async #hasRoomFor(group: readonly Scanned[]): Promise<boolean> {
    const { room = () => Number.POSITIVE_INFINITY } = this.#rules
    if (bytesIn(group) <= room()) return true
    if (!group.some(({ changes }) => changes)) return false
    let bytes = 0
    for await (const _ of this.#rewritten(group, length => (bytes += length)));
    if (bytes > room()) throw new NoRoom(bytes, room())
    return true
  }

  #reached(group: readonly ClosedSegment[]): void {
    const { end, tombstones } = this.#learned
    this.#log.reached(Math.min(end, group.at(-1)!.end), tombstones)
  }

  async *#rewritten(
    group: readonly ClosedSegment[],
    count: (bytes: number) => unknown,
  ): AsyncGenerator<Buffer> {
    const counted = ({ buffer, byteOffset, byteLength }: Uint8Array): Buffer => {
      count(byteLength)
      return Buffer.from(buffer, byteOffset, byteLength)
    }
    for await (const piece of this.#pieces(group)) yield* (await this.#rewriter.rewrite(piece)).map(counted)
    yield* (await this.#rewriter.finish()).map(counted)
  }

  /** Ends early if the compaction is over. */
  async *#pieces(closed: readonly ClosedSegment[], from = 0): AsyncGenerator<Piece> {
    const { pieceBytes = COMPACTION_BYTES, pause } = this.#rules
    let batches: Buffer[] = []
    let bytes = 0
    for await (const batch of this.#log.search.batchesIn(
      closed.map(({ segment }) => segment),
      from,
    )) {
      if (this.#isOver()) return
      batches.push(batch)
      bytes += batch.length
      if (bytes < pieceBytes) continue
      yield await this.#judged(batches)
      await pause?.()
      batches = []
      bytes = 0
    }
    if (batches.length > 0) yield await this.#judged(batches)
    await pause?.()
  }

  async #judged(batches: readonly Buffer[]): Promise<Piece> {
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
