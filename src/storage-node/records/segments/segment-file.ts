import type { Loan } from '../../../shared/base/memory-pool.ts'
import type { AsyncFile } from '../../../shared/io/async-disk.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_END,
  batchBytes,
  timeOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import { readAroundErrors } from '../read-readable.ts'
import { DamagedRecords } from '../unreadable-records.ts'

/** Bytes that are read at a time in a long search. */
export const SCAN_BYTES = 1024 * 1024

/** Limits of a segment: its size in bytes, and the time between its first and its latest record in milliseconds. */
export type SegmentLimits = {
  readonly segmentBytes: number
  readonly segmentMs: number
  /** True: no batch goes past the journal, which takes a second sync and may linger. */
  readonly isUrgent?: boolean
}

/** Thrown when a file was read, and it is known how far the damage goes. */
export class DamagedRange extends DamagedRecords {
  /** The offset of the next sound batch; infinite: the segment has none. */
  readonly to: number

  constructor(path: string, from: number, to: number) {
    const range = Number.isFinite(to) ? `offsets ${from} to ${to - 1}` : `offset ${from} and later`
    super(
      `${path}: the disk does not return what was written at ${range}; it is failing, or the file was removed`,
    )
    this.to = to
  }
}

/** Thrown in place of reading a batch that is larger than the memory which the reader has for it. */
export class LargeBatch extends Error {
  override name = 'LargeBatch'
  readonly bytes: number

  constructor(bytes: number) {
    super(`a batch has ${bytes} bytes`)
    this.bytes = bytes
  }
}

/** The terms of a reader that gives its batches back. It gets them without a copy, in memory that is used again. */
export type Lending = {
  readonly loan: Loan
  /** A larger batch on the disk throws {@link LargeBatch}. Left out: any size is read. */
  readonly batchBytesMax?: number
}

/** Returns the time of a batch. One without a time counts as written `now`. */
export function timeOr(batch: Buffer, now: number): number {
  const time = timeOf(batch)
  return time < 0 ? now : time
}

/** Copies batches that fill only a small part of what was read: else they would keep all of it in memory. */
export function withoutSlack(batches: Buffer[]): Buffer[] {
  const isSmall = batches.length > 0 && bytesOf(batches) < batches[0]!.buffer.byteLength / 2
  return isSmall ? batches.map(batch => Buffer.from(batch)) : batches
}

/** Returns the first of these batches, and as many more as fit. */
export function fitting(batches: Iterable<Buffer>, bytesMax: number): Buffer[] {
  const taken: Buffer[] = []
  let bytes = 0
  for (const batch of batches) {
    if (taken.length > 0 && bytes + batch.length > bytesMax) break
    taken.push(batch)
    bytes += batch.length
  }
  return taken
}

/** Reads whole batches from `position` on, not beyond `end`. A batch that is larger than `bytesMax` comes alone. */
export async function readBatches(
  file: AsyncFile,
  position: number,
  end: number,
  bytesMax: number,
  lending?: Lending,
): Promise<Buffer[]> {
  const bytes = Math.min(Math.max(bytesMax, BATCH_LENGTH_END), end - position)
  const chunk = lending?.loan.take(bytes) ?? Buffer.allocUnsafe(bytes)
  const count = await readAroundErrors(file, chunk, position)
  if (count < BATCH_LENGTH_END) return []
  const first = batchBytes(chunk)
  if (first > count && first <= end - position && first > chunk.length) {
    if (first > (lending?.batchBytesMax ?? first)) throw new LargeBatch(first)
    return readBatches(file, position, end, first, lending)
  }

  const batches: Buffer[] = []
  for (let at = 0; at + BATCH_LENGTH_END <= count;) {
    const bytes = batchBytes(chunk, at)
    if (bytes < BATCH_HEADER_BYTES || at + bytes > count) break
    batches.push(chunk.subarray(at, at + bytes))
    at += bytes
  }
  return batches
}

export function bytesOf(batches: readonly Buffer[]): number {
  return batches.reduce((sum, batch) => sum + batch.length, 0)
}
