import type { AsyncFile } from '../../io/async-disk.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_END,
  batchBytes,
  lastOffsetOf,
  timeOf,
} from '../../protocol/kafka/record-batch.ts'
import { readAroundErrors } from '../read-readable.ts'

/** Bytes that are read at a time in a long search. */
export const SCAN_BYTES = 1024 * 1024

/** Limits of a segment: its size in bytes, and the time between its first and its latest record in milliseconds. */
export type SegmentLimits = { readonly segmentBytes: number; readonly segmentMs: number }

/** Thrown when batches on the disk are not what was written there. */
export class DamagedRecords extends Error {
  override name = 'DamagedRecords'
  /** True: the system could not read the batches just now, because it is short of something. They may be sound. */
  readonly isPassing: boolean

  constructor(message: string, isPassing = false) {
    super(message)
    this.isPassing = isPassing
  }
}

/** Thrown when a file was read, and it is known how far the damage goes. */
export class DamagedRange extends DamagedRecords {
  /** The offset of the next sound batch; infinite: the segment has none. */
  readonly to: number

  constructor(path: string, from: number, to: number) {
    const range = Number.isFinite(to) ? `offsets ${from} to ${to - 1}` : `offset ${from} and later`
    super(`${path}: the disk does not return what was written at ${range}; it is failing`)
    this.to = to
  }
}

type Span = { readonly first: number; readonly latest: number; readonly end: number }

/** Returns for whole batches: the time of the first, the latest time, and the offset after the last record. A batch without a time counts as written `now`. */
export function spanOf(batches: Buffer, now: number): Span {
  const times: number[] = []
  let end = 0
  for (let at = 0; at < batches.length; at += batchBytes(batches, at)) {
    const time = timeOf(batches, at)
    times.push(time < 0 ? now : time)
    end = lastOffsetOf(batches, at) + 1
  }
  return { first: times[0]!, latest: times.reduce((latest, time) => Math.max(latest, time)), end }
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
): Promise<Buffer[]> {
  const chunk = Buffer.allocUnsafe(Math.min(Math.max(bytesMax, BATCH_LENGTH_END), end - position))
  const count = await readAroundErrors(file, chunk, position)
  if (count < BATCH_LENGTH_END) return []
  const first = batchBytes(chunk)
  if (first > count && first <= end - position && first > chunk.length)
    return readBatches(file, position, end, first)

  const batches: Buffer[] = []
  for (let at = 0; at + BATCH_LENGTH_END <= count; ) {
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

/** Copies the batches into `space`, one after the other. A single one is not copied. */
export function joined(batches: readonly Buffer[], space: Buffer): Buffer {
  if (batches.length === 1) return batches[0]!
  let bytes = 0
  for (const batch of batches) bytes += batch.copy(space, bytes)
  return space.subarray(0, bytes)
}
