import { crc32 } from 'node:zlib'
import { headerOf, timeOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { LogFile } from './manifest.ts'

/** A batch begins with its offset, its length, and the checksum of all that follows these bytes. */
const IDENTITY_BYTES = 21

export function emptyFile(base: number, madeAt: number): LogFile {
  return { base, madeAt, bytes: 0, oldest: null, newest: null }
}

/** Returns the checksum of a file up to the end of this batch. `before`: that up to its beginning. */
export function checksumWith(batch: Buffer, before = 0): number {
  return crc32(batch.subarray(0, IDENTITY_BYTES), before)
}

/** Counts a batch that is added to the end of a file. */
export function countBatch(file: LogFile, batch: Buffer): void {
  const { count, baseTimestamp } = headerOf(batch)
  if (count > 0 && timeOf(batch) >= 0) {
    file.oldest = Math.min(file.oldest ?? timeOf(batch), baseTimestamp < 0 ? timeOf(batch) : baseTimestamp)
    file.newest = Math.max(file.newest ?? 0, timeOf(batch))
  }
  if (file.bytes === 0) file.checksums = [checksumWith(batch), checksumWith(batch)]
  else if (file.checksums) file.checksums = [file.checksums[0], checksumWith(batch, file.checksums[1])]
  file.bytes += batch.length
}
