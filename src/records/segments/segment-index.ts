import { lowerBound } from '../../base/lower-bound.ts'
import { baseOffsetOf, batchBytes, lastOffsetOf, maxTimestampOf } from '../../protocol/kafka/record-batch.ts'

/** Bytes of a segment for one entry of its index, about. The index stays in memory, and a reader takes more than this from the disk anyway. */
export const INTERVAL_BYTES = 64 * 1024

/** The beginning of a batch: its position in the file, in bytes, and its first offset. */
export type BatchPlace = { readonly position: number; readonly offset: number }

/**
 * Finds batches in a segment, by offset and by time. An entry says where a batch begins, and the largest timestamp before it. The index is made from
 * the sound batches of the segment, and is never written to the disk.
 */
export class SegmentIndex {
  readonly #offsets: number[]
  readonly #positions = [0]
  readonly #timesBefore = [Number.NEGATIVE_INFINITY]
  #end: BatchPlace
  /** Infinite if the segment has damaged batches: they may have any time, so no search may pass them. */
  maxTimestamp = Number.NEGATIVE_INFINITY

  /** `base`: the first offset of the segment. */
  constructor(base: number) {
    this.#offsets = [base]
    this.#end = { position: 0, offset: base }
  }

  /** The place after the last batch in the index. */
  get end(): BatchPlace {
    return this.#end
  }

  /** Adds whole batches, which must follow the earlier ones. */
  add(bytes: Buffer): void {
    let { position, offset } = this.#end
    for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
      if (position + at - this.#positions.at(-1)! >= INTERVAL_BYTES) {
        this.#offsets.push(baseOffsetOf(bytes, at))
        this.#positions.push(position + at)
        this.#timesBefore.push(this.maxTimestamp)
      }
      this.maxTimestamp = Math.max(this.maxTimestamp, maxTimestampOf(bytes, at))
      offset = lastOffsetOf(bytes, at) + 1
    }

    this.#end = { position: position + bytes.length, offset }
  }

  /** Leaves out damaged bytes, up to this position. */
  skipTo(position: number): void {
    this.#end = { ...this.#end, position }
    this.maxTimestamp = Number.POSITIVE_INFINITY
  }

  /** Returns the place of the batch with this offset, or one before it. */
  placeOf(offset: number): BatchPlace {
    return this.#placeBefore(lowerBound(this.#offsets.length, i => this.#offsets[i]! <= offset))
  }

  /** Returns the place of the first batch that reaches this timestamp, or one before it. */
  placeOfTime(timestamp: number): BatchPlace {
    return this.#placeBefore(lowerBound(this.#offsets.length, i => this.#timesBefore[i]! < timestamp))
  }

  #placeBefore(entry: number): BatchPlace {
    const before = Math.max(0, entry - 1)
    return { position: this.#positions[before]!, offset: this.#offsets[before]! }
  }
}
