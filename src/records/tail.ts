import { lowerBound } from '../base/lower-bound.ts'
import { baseOffsetOf, lastOffsetOf } from '../protocol/kafka/record-batch.ts'
import { spanOf } from './segments/segment-file.ts'

/** `part`: the part of the journal that has the batch; null while it is not durable. */
export type TailBatch = { readonly bytes: Buffer; readonly last: number; part: number | null }

/** The newest batches of a log: they are in memory and in the journal, and in no segment yet. */
export class Tail {
  #batches: TailBatch[] = []
  #bytes = 0

  /** The batches, oldest first. A caller may keep this list for a while: batches that are dropped or cut later stay in it. */
  get batches(): readonly TailBatch[] {
    return this.#batches
  }

  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0
  }

  add(bytes: Buffer, part: number | null): void {
    this.#batches.push({ bytes, last: lastOffsetOf(bytes), part })
    this.#bytes += bytes.length
  }

  #indexOf(offset: number): number {
    return lowerBound(this.#batches.length, i => this.#batches[i]!.last < offset)
  }

  /** Notes that the journal has the batch with this offset, in this part. Returns the offset after the batch. */
  written(offset: number, part: number): number {
    const batch = this.#batches[this.#indexOf(offset)]!
    batch.part = part
    return batch.last + 1
  }

  *from(offset: number): Iterable<Buffer> {
    const batches = this.#batches
    for (let i = this.#indexOf(offset); i < batches.length; i++) yield batches[i]!.bytes
  }

  /** Yields the durable batches: all before the first one that is not. */
  *durable(): Iterable<Buffer> {
    for (const { bytes, part } of this.#batches) {
      if (part === null) return
      yield bytes
    }
  }

  /** Returns the offset of the oldest batch with records since this time; null: there is none. Times are epoch milliseconds. */
  firstSince(since: number, now: number): number | null {
    const found = this.#batches.find(({ bytes }) => spanOf(bytes, now).latest >= since)
    return found === undefined ? null : baseOffsetOf(found.bytes)
  }

  bytesFrom(offset: number): number {
    return bytesOf(this.#batches.slice(this.#indexOf(offset)))
  }

  /** Drops the oldest batches. Returns their bytes, and the offset after them. */
  drop(count: number): { readonly bytes: number; readonly end: number } {
    const dropped = this.#batches.slice(0, count)
    const bytes = bytesOf(dropped)
    this.#batches = this.#batches.slice(count)
    this.#bytes -= bytes
    return { bytes, end: dropped.at(-1)!.last + 1 }
  }

  /** Counts the oldest batches that are durable and have only records before this offset. */
  countBefore(offset: number): number {
    const kept = this.#batches.findIndex(({ last, part }) => part === null || last >= offset)
    return kept < 0 ? this.#batches.length : kept
  }

  /** Drops the batches whose last record is at this offset or after it. Returns how many bytes they had. */
  cut(offset: number): number {
    const kept = this.#indexOf(offset)
    const bytes = bytesOf(this.#batches.slice(kept))
    this.#batches = this.#batches.slice(0, kept)
    this.#bytes -= bytes
    return bytes
  }
}

function bytesOf(batches: readonly TailBatch[]): number {
  return batches.reduce((sum, { bytes }) => sum + bytes.length, 0)
}
