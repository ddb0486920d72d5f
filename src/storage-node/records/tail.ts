import { lowerBound } from '../../shared/base/lower-bound.ts'
import { pool } from '../../shared/base/memory-pool.ts'
import { baseOffsetOf, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { isRecent, type Kept } from './kept.ts'
import { timeOr } from './segments/segment-file.ts'

/** `part` is the sequence of the journal file that has the batch, or null while the batch is not durable. */
type TailBatch = {
  /** By this node's clock, in epoch milliseconds. A batch that is read from the journal comes again. */
  readonly arrivedAt: number
  readonly bytes: Buffer
  readonly last: number
  part: number | null
}

/** What the tails of one disk share: the bytes that they may still keep of flushed batches, and the number of all others. */
export type TailMemory = { spareBytes: number; batches: number }

/**
 * The newest batches of a log, in memory: those that are in no segment yet. Flushed ones stay until they are
 * committed, if there is memory for them, since followers are about to ask.
 *
 * Their memory is used again ({@link pool}). So a batch from here is good only until the next `await`.
 */
export class Tail {
  readonly #memory: TailMemory
  #batches: TailBatch[] = []
  /** Number of batches at the front that are flushed. */
  #flushed = 0
  #bytes = 0

  constructor(memory: TailMemory) {
    this.#memory = memory
  }

  /** Bytes of the batches that are not flushed. All that follows is about these, too, unless it says otherwise. */
  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#batches.length === this.#flushed
  }

  get oldest(): Buffer | undefined {
    return this.#batches[this.#flushed]?.bytes
  }

  get newest(): Buffer | undefined {
    return this.isEmpty ? undefined : this.#batches.at(-1)!.bytes
  }

  /** The sequence of the journal file that has the oldest batch; null: none has. */
  get oldestPart(): number | null {
    return this.#batches[this.#flushed]?.part ?? null
  }

  /** Takes a batch, and releases it when it is not needed any more. */
  add(bytes: Buffer, part: number | null, arrivedAt: number): void {
    this.#batches.push({ bytes, last: lastOffsetOf(bytes), part, arrivedAt })
    this.#bytes += bytes.length
    this.#memory.batches += 1
  }

  #indexOf(offset: number): number {
    return lowerBound(this.#batches.length, i => this.#batches[i]!.last < offset)
  }

  /** Notes that this journal file has the batch with this last offset. The batch may be flushed already. */
  written(last: number, part: number): void {
    const batch = this.#batches[this.#indexOf(last)]
    if (batch?.last === last) batch.part = part
  }

  /** True if a flushed batch with this offset is here. */
  hasFlushed(offset: number): boolean {
    const at = this.#indexOf(offset)
    return at < this.#flushed && baseOffsetOf(this.#batches[at]!.bytes) <= offset
  }

  /** It may be flushed. */
  batchWith(offset: number): Buffer | undefined {
    const batch = this.#batches[this.#indexOf(offset)]?.bytes
    return batch !== undefined && baseOffsetOf(batch) <= offset ? batch : undefined
  }

  /** Yields the batches from the one with this offset on, flushed or not. */
  *from(offset: number): Iterable<Buffer> {
    const batches = this.#batches
    for (let i = this.#indexOf(offset); i < batches.length; i++) yield batches[i]!.bytes
  }

  /** Yields the batches before this offset; left out: all before the first one that is not durable. */
  *unflushed(before?: number): Iterable<Buffer> {
    for (let i = this.#flushed; i < this.#batches.length; i++) {
      const { bytes, last, part } = this.#batches[i]!
      if (before === undefined ? part === null : last >= before) return
      yield bytes
    }
  }

  /** Yields all batches. */
  all(): Iterable<Buffer> {
    return this.unflushed(Number.POSITIVE_INFINITY)
  }

  /** Returns the offset of the oldest batch that is young enough to stay; null: there is none. `now`: epoch milliseconds. */
  firstRecent(kept: Kept, now: number): number | null {
    const batch = this.#batches.find(
      ({ bytes, arrivedAt }, i) => i >= this.#flushed && isRecent(kept, timeOr(bytes, now), arrivedAt),
    )
    return batch === undefined ? null : baseOffsetOf(batch.bytes)
  }

  /** Returns when the batch with this offset came, in epoch milliseconds; undefined: it is not here. It may be flushed. */
  arrivalOf(offset: number): number | undefined {
    const batch = this.#batches[this.#indexOf(offset)]
    return batch !== undefined && baseOffsetOf(batch.bytes) <= offset ? batch.arrivedAt : undefined
  }

  bytesFrom(offset: number): number {
    return bytesIn(this.#batches.slice(Math.max(this.#flushed, this.#indexOf(offset))))
  }

  /** Notes that the oldest batches are flushed. Returns their bytes, and the offset after them. */
  flush(count: number): { readonly bytes: number; readonly end: number } {
    const flushed = this.#batches.slice(this.#flushed, this.#flushed + count)
    const bytes = bytesIn(flushed)
    this.#flushed += count
    this.#memory.batches -= count
    this.#bytes -= bytes
    this.#memory.spareBytes -= bytes
    if (this.#memory.spareBytes < 0) this.forgetFlushed()
    return { bytes, end: flushed.at(-1)!.last + 1 }
  }

  /** Releases the flushed batches before this offset; left out: all of them. */
  forgetFlushed(before = Number.POSITIVE_INFINITY): void {
    if (this.#flushed === 0) return
    const gone = this.#batches.splice(0, Math.min(this.#flushed, this.#indexOf(before)))
    this.#flushed -= gone.length
    this.#memory.spareBytes += release(gone)
  }

  /** Drops the batches whose last record is at this offset or after it. Returns how many of their bytes were not flushed. */
  truncate(offset: number): number {
    this.forgetFlushed()
    const cut = this.#batches.splice(this.#indexOf(offset))
    const bytes = release(cut)
    this.#memory.batches -= cut.length
    this.#bytes -= bytes
    return bytes
  }
}

function bytesIn(batches: readonly TailBatch[]): number {
  return batches.reduce((sum, { bytes }) => sum + bytes.length, 0)
}

/** Returns their bytes. */
function release(batches: readonly TailBatch[]): number {
  const bytes = bytesIn(batches)
  for (const batch of batches) pool.release(batch.bytes)
  return bytes
}
