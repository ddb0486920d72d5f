import { messageOf } from 'dmq-wire/base/errors'
import type { AsyncFile } from '../../../shared/io/async-disk.ts'
import { isAbsent, isShortage } from '../../../shared/io/descriptors.ts'
import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import { baseOffsetOf, lastOffsetOf, maxTimestampOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../shared/protocol/kafka/records.ts'
import { DamagedRecords, UnavailableRecords } from '../unreadable-records.ts'
import type { OpenFiles } from './open-files.ts'
import type { RowFiles } from './row-files.ts'
import type { Segment } from './segment.ts'
import { indexPath, isIndexed } from './segment.ts'
import type { Lending } from './segment-file.ts'
import { bytesOf, DamagedRange, fitting, LargeBatch, SCAN_BYTES, withoutSlack } from './segment-file.ts'
import type { BatchPlace, IndexRow, IsBefore } from './segment-index.ts'
import { hiddenIn, INTERVAL_BYTES, rowAt, SegmentIndex } from './segment-index.ts'
import type { LogFacts, Run, RunParts } from './sound-runs.ts'
import { soundRuns } from './sound-runs.ts'

/** Bytes that are read at a time when every record is looked at. */
const PIECE_BYTES = 256 * 1024

export type ReaderParts = {
  readonly files: OpenFiles
  readonly rows: RowFiles
  /** {@link INTERVAL_BYTES}, or fewer. */
  readonly intervalBytes: number
  /** Epoch milliseconds. */
  readonly now: () => number
  /** Called when an index is missing or damaged. */
  readonly indexLost: (path: string) => void
  /** Called when the state of the log has changed. */
  readonly changed: () => void
}

/** Whole batches of a segment that need not be read: from the offset `from` up to `to`. */
export type Stretch = { readonly from: BatchPlace; readonly to: BatchPlace }

/** Reads the segments of one log, and builds an index that is missing. Every method throws {@link UnreadableRecords}. */
export class SegmentReader {
  readonly #parts: ReaderParts
  readonly #log: LogFacts
  readonly #offsetAfter: (segment: Segment) => number

  /** `offsetAfter` returns the offset at which the log goes on after a segment. */
  constructor(parts: ReaderParts, log: LogFacts, offsetAfter: (segment: Segment) => number) {
    this.#parts = parts
    this.#log = log
    this.#offsetAfter = offsetAfter
  }

  /** Reads whole batches from the one with `offset` on: at least one, then as many as fit. Empty: the segment has none. */
  async read(segment: Segment, offset: number, bytesMax: number, lending?: Lending): Promise<Buffer[]> {
    const from = await this.#rowOf(segment, row => row.offset <= offset)
    for await (const run of this.#runs(segment, from, Math.max(bytesMax, INTERVAL_BYTES), lending)) {
      const batches = fitting(batchesFrom(offset, run, segment), bytesMax)
      if (batches.length > 0) return lending === undefined ? withoutSlack(batches) : batches
    }
    return []
  }

  /** Reads the sound batches around an offset, with their position. Null: the segment has none there. */
  async runWith(segment: Segment, offset: number, bytesMax: number): Promise<Run | null> {
    const from = await this.#rowOf(segment, row => row.offset <= offset)
    for await (const run of this.#runs(segment, from, bytesMax))
      if (batchesFrom(offset, run, segment).length > 0) return run
    return null
  }

  /** Reads bytes that nothing checks. Null: the file is gone, or shorter. */
  bytesAt(segment: Segment, position: number, length: number): Promise<Buffer | null> {
    return this.#reading(segment, async file => {
      const bytes = Buffer.allocUnsafeSlow(length)
      const isWhole = file.readIfCached?.(bytes, position) || (await file.read(bytes, position)) === length
      return isWhole ? bytes : null
    })
  }

  /**
   * Finds trusted batches between two rows of the index: from the first row at or behind `offset`, and before the
   * offset `end`. With the batches before that row they have `bytesMax` at most. Null: there are none.
   */
  async trustedStretch(
    segment: Segment,
    offset: number,
    end: number,
    bytesMax: number,
  ): Promise<Stretch | null> {
    if (segment.isDamaged === true || segment.cut !== undefined || !isIndexed(segment)) return null
    const before = await this.#rowOf(segment, row => row.offset <= offset)
    const limit = Math.min(
      before.position + bytesMax,
      segment.trusted.endFrom(before.position, this.#parts.now()),
    )
    if (limit - before.position < INTERVAL_BYTES) return null
    const fits = (row: IndexRow): boolean => row.offset <= end && row.position <= limit
    const last = segment.index.end
    const to = fits(last) ? last : await this.#rowOf(segment, fits)
    // Rows are at least one interval apart, and mostly less than two.
    const near = before.position + 2 * INTERVAL_BYTES
    const from = before.offset === offset ? before : await this.#rowOf(segment, row => row.position < near)
    return from.offset >= offset && to.position - from.position >= INTERVAL_BYTES ? { from, to } : null
  }

  /** Yields every batch of these segments that has records from this offset on. */
  async *batchesIn(segments: readonly Segment[], from: number): AsyncGenerator<Buffer> {
    for (const segment of segments) {
      const first = await this.#rowOf(segment, row => row.offset <= from)
      for await (const run of this.#runs(segment, first, PIECE_BYTES)) yield* batchesFrom(from, run, segment)
    }
  }

  /** Finds the first batch that has a timestamp of `timestamp` or later, and records from this offset on; null: there is none. */
  async firstSince(segments: readonly Segment[], timestamp: number, from: number): Promise<Buffer | null> {
    for (const segment of segments) {
      if ((await this.maxTimestamp(segment)) < timestamp) continue
      const first = await this.#rowOf(segment, row => row.maxTimestamp < timestamp || row.offset <= from)
      for await (const run of this.#runs(segment, first, 2 * INTERVAL_BYTES)) {
        const found = batchesFrom(from, run, segment).find(batch => maxTimestampOf(batch) >= timestamp)
        if (found !== undefined) return found
      }
    }
    return null
  }

  async maxTimestamp(segment: Segment): Promise<number> {
    return (await this.indexOf(segment)).end.maxTimestamp
  }

  /** Counts the offsets of the segment before this one that have no record for consumers. */
  async hiddenBefore(segment: Segment, offset: number): Promise<number> {
    const { end } = await this.indexOf(segment)
    if (offset >= end.offset) return end.hidden
    if (offset <= segment.base || end.hidden === 0) return 0
    const row = await this.#rowOf(segment, one => one.offset <= offset)
    let { hidden } = row
    for await (const run of this.#runs(segment, row, INTERVAL_BYTES))
      for (const batch of batchesFrom(row.offset, run, segment)) {
        hidden += await hiddenInPart(batch, offset)
        if (lastOffsetOf(batch) >= offset) return hidden
      }
    return hidden
  }

  /** Returns the last row of the index that is before a place, or the first of all. */
  async #rowOf(segment: Segment, isBefore: IsBefore): Promise<IndexRow> {
    for (;;) {
      const index = await this.indexOf(segment)
      const recent = index.recentRow(isBefore)
      if (recent !== null) return recent
      const file = index.fileAt(indexPath(segment.path))
      const found = await this.#parts.rows.search(file, (numbers, at) => isBefore(rowAt(numbers, at)))
      if (found !== null) return rowAt(found.row, 0)
      this.#dropIndex(segment, index)
    }
  }

  /** For an index whose file is missing or damaged. The segment then has an empty one. */
  #dropIndex(segment: Segment, index: SegmentIndex): void {
    if (segment.index !== index) return
    segment.index = new SegmentIndex(segment.base)
    this.#parts.indexLost(indexPath(segment.path))
  }

  /** Resolves with the index of the segment, when that covers all of it. */
  async indexOf(segment: Segment): Promise<SegmentIndex> {
    while (!isIndexed(segment)) {
      segment.indexing ??= this.#index(segment).finally(() => {
        segment.indexing = null
        this.#parts.changed()
      })
      await segment.indexing
    }
    return segment.index
  }

  /** Adds the rest of a segment to its index. A segment that was cut ends at the cut. */
  async #index(segment: Segment): Promise<void> {
    const { index, cut } = segment
    if (cut !== undefined && index.end.offset > cut) return this.#cutIndex(segment, cut)
    for await (const { position, batches, damagedFrom } of this.#runs(segment, index.end, SCAN_BYTES)) {
      if (damagedFrom !== null) index.skipTo(position)
      for (const batch of batches) index.add(batch, this.#parts.intervalBytes)
      // From here on, the writer adds its batches itself.
      if (index.bytes >= segment.bytes) return
    }
    if (segment.cut !== undefined && segment.index === index) segment.bytes = index.bytes
  }

  async #cutIndex(segment: Segment, cut: number): Promise<void> {
    const { index } = segment
    const { stored } = index
    const rows = await this.#parts.rows.read(index.fileAt(indexPath(segment.path)))
    if (rows === null) return this.#dropIndex(segment, index)
    // A checkpoint may have moved rows to the file meanwhile.
    if (segment.index === index && index.stored === stored) segment.index = index.cutAt(cut, rows)
  }

  async *#runs(segment: Segment, from: BatchPlace, bytesMax: number, lending?: Lending): AsyncGenerator<Run> {
    const parts: RunParts = {
      segment,
      lending,
      log: this.#log,
      nextOffset: () => this.#offsetAfter(segment),
      reading: work => this.#reading(segment, work),
    }
    for await (const run of soundRuns(parts, from, bytesMax)) {
      const { position, batches } = run
      if (batches.length > 0) segment.trusted.add(position, position + bytesOf(batches), this.#parts.now())
      yield run
    }
  }

  /** Works with the file of a segment; null: it is gone. Errors of the disk count as damage, and concern only readers of this segment. */
  async #reading<T>({ path }: Segment, work: (file: AsyncFile) => Promise<T>): Promise<T | null> {
    try {
      return await this.#parts.files.use(path, work)
    } catch (error) {
      if (error instanceof LargeBatch) throw error
      if (isAbsent(error)) return null
      const message = `${path}: ${messageOf(error)}`
      throw isShortage(error) ? new UnavailableRecords(message) : new DamagedRecords(message)
    }
  }
}

/** Counts the offsets of a batch before this one that have no record for consumers. */
export async function hiddenInPart(batch: Buffer, offset: number): Promise<number> {
  const base = baseOffsetOf(batch)
  const hidden = hiddenIn(batch)
  if (hidden === 0 || offset <= base) return 0
  if (lastOffsetOf(batch) < offset) return hidden
  const records = await decompressed(batch).then(recordsIn, () => [])
  return offset - base - records.filter(record => record.offset < offset).length
}

/** Returns the batches of a run that have records from this offset on. Throws {@link DamagedRange} if such records before the run are damaged. */
function batchesFrom(offset: number, { batches, damagedFrom }: Run, { path }: Segment): Buffer[] {
  const soundFrom = batches[0] === undefined ? Number.POSITIVE_INFINITY : baseOffsetOf(batches[0])
  if (damagedFrom !== null && soundFrom > offset) throw new DamagedRange(path, damagedFrom, soundFrom)
  return batches.filter(batch => lastOffsetOf(batch) >= offset)
}
