import { lowerBound } from '../../../shared/base/lower-bound.ts'
import {
  baseOffsetOf,
  isControl,
  lastOffsetOf,
  maxTimestampOf,
  recordCountOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import type { RowFile, StoredRows } from './row-files.ts'
import { NO_ROWS } from './row-files.ts'

/** Bytes of a segment for one row of its index, about. A reader takes more than this from the disk anyway. */
export const INTERVAL_BYTES = 64 * 1024

/** The beginning of a batch: its position in the file, in bytes, and its first offset. */
export type BatchPlace = { readonly position: number; readonly offset: number }

/** A place, with facts about all batches before it. */
export type IndexRow = BatchPlace & {
  readonly maxTimestamp: number
  /** Number of offsets that have no record for consumers: markers, and records that compaction has removed. */
  readonly hidden: number
}

/** An {@link IndexRow} as it is stored. */
export type PackedRow = readonly [offset: number, position: number, maxTimestamp: number, hidden: number]
const WIDTH = 4

/** `anchor`: the row that follows those in the file. `end`: the row behind the last batch. */
export type IndexState = { readonly stored: StoredRows; readonly anchor: PackedRow; readonly end: PackedRow }

/** Says whether a row is at or before the place that is looked for. It holds for the first row. */
export type IsBefore = (row: IndexRow) => boolean

/** Before every timestamp. JSON has no infinity. */
const EARLIEST = -Number.MAX_VALUE

/**
 * Finds batches in a segment, by offset and by time. Older rows are in a file beside the segment, and the newest in
 * memory. A restart loses those, except the first. That only leaves a wider step between two rows.
 */
export class SegmentIndex {
  #stored: StoredRows
  /** The anchor, and the rows behind it. */
  #recent: number[]
  #offset: number
  #position: number
  #maxTimestamp: number
  #hidden: number

  /** `from`: the first offset of an empty segment, or a saved state. */
  constructor(from: number | IndexState) {
    const first: PackedRow = [from as number, 0, EARLIEST, 0]
    const { stored, anchor, end } =
      typeof from === 'number' ? { stored: NO_ROWS, anchor: first, end: first } : from
    this.#stored = stored
    this.#recent = [...anchor]
    ;[this.#offset, this.#position, this.#maxTimestamp, this.#hidden] = end
  }

  /** The place after the last batch in the index. Its time is infinite if damaged batches were left out: no search may pass them. */
  get end(): IndexRow {
    return rowAt(this.packedEnd, 0)
  }

  get packedEnd(): PackedRow {
    return [this.#offset, this.#position, this.#maxTimestamp, this.#hidden]
  }

  /** Bytes of the segment that the index covers. */
  get bytes(): number {
    return this.#position
  }

  /** False: it has left out damaged batches. Such an index is not stored. */
  get isExact(): boolean {
    return Number.isFinite(this.#maxTimestamp)
  }

  get stored(): StoredRows {
    return this.#stored
  }

  fileAt(path: string): RowFile {
    return { path, width: WIDTH, stored: this.#stored }
  }

  get state(): IndexState {
    return {
      stored: this.#stored,
      anchor: this.#recent.slice(0, WIDTH) as unknown as PackedRow,
      end: this.packedEnd,
    }
  }

  /** Adds the batch that follows the earlier ones. */
  add(batch: Buffer, intervalBytes = INTERVAL_BYTES): void {
    const base = baseOffsetOf(batch)
    if (this.#position - this.#recent.at(1 - WIDTH)! >= intervalBytes)
      this.#recent.push(base, this.#position, this.#maxTimestamp, this.#hidden)
    this.#offset = lastOffsetOf(batch) + 1
    this.#position += batch.length
    this.#maxTimestamp = Math.max(this.#maxTimestamp, maxTimestampOf(batch))
    this.#hidden += hiddenIn(batch)
  }

  /** Leaves out damaged bytes, up to this position. */
  skipTo(position: number): void {
    this.#position = position
    this.#maxTimestamp = Number.POSITIVE_INFINITY
  }

  /** Returns the last row that is before a place; null: it is in the file. */
  recentRow(isBefore: IsBefore): IndexRow | null {
    const found = lastRow(this.#recent, isBefore)
    return found ?? (this.#stored.rows === 0 ? rowAt(this.#recent, 0) : null)
  }

  /** Returns the rows in memory from this position on. */
  rowsFrom(position: number): number[] {
    const first = lowerBound(this.#recent.length / WIDTH, i => this.#recent[i * WIDTH + 1]! < position)
    return this.#recent.slice(first * WIDTH)
  }

  /** Goes on with the rows and the end that the journal has told. */
  extend(rows: readonly number[], end: PackedRow): void {
    for (let at = 0; at < rows.length; at += WIDTH)
      if (rows[at + 1]! > this.#recent.at(1 - WIDTH)!) this.#recent.push(...rows.slice(at, at + WIDTH))
    ;[this.#offset, this.#position, this.#maxTimestamp, this.#hidden] = end
  }

  /** Returns the rows that belong into the file, if they cover so many bytes of the segment. */
  unstored(bytesMin: number): number[] | null {
    const covered = this.#recent.at(1 - WIDTH)! - this.#recent[1]!
    return this.isExact && covered >= Math.max(1, bytesMin) ? this.#recent.slice(0, -WIDTH) : null
  }

  /** Notes that the file has the rows that {@link unstored} has returned. */
  wasStored(stored: StoredRows): void {
    this.#recent = this.#recent.slice((stored.rows - this.#stored.rows) * WIDTH)
    this.#stored = stored
  }

  /** Returns an index that ends at or before this offset. `inFile`: the rows in the file of this one. */
  cutAt(offset: number, inFile: Float64Array): SegmentIndex {
    const all = [...inFile, ...this.#recent]
    const count = Math.max(
      1,
      lowerBound(all.length / WIDTH, i => all[i * WIDTH]! < offset),
    )
    const end = all.slice((count - 1) * WIDTH, count * WIDTH) as unknown as PackedRow
    const cut = new SegmentIndex({ stored: NO_ROWS, anchor: end, end })
    cut.#recent = all.slice(0, count * WIDTH)
    return cut
  }
}

/** Returns the number of offsets in a batch that have no record for consumers. */
export function hiddenIn(batch: Buffer): number {
  const offsets = lastOffsetOf(batch) + 1 - baseOffsetOf(batch)
  return isControl(batch) ? offsets : offsets - recordCountOf(batch)
}

/** Returns the last of these rows that is before a place; null: none is. */
function lastRow(rows: ArrayLike<number>, isBefore: IsBefore): IndexRow | null {
  const count = lowerBound(rows.length / WIDTH, i => isBefore(rowAt(rows, i * WIDTH)))
  return count === 0 ? null : rowAt(rows, (count - 1) * WIDTH)
}

export function rowAt(rows: ArrayLike<number>, at: number): IndexRow {
  return { offset: rows[at]!, position: rows[at + 1]!, maxTimestamp: rows[at + 2]!, hidden: rows[at + 3]! }
}
