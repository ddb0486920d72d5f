import { headerOf, timeOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { LogFile } from './manifest.ts'

export function emptyFile(base: number, madeAt: number): LogFile {
  return { base, madeAt, bytes: 0, oldest: null, newest: null }
}

/** Counts a batch that is added to the end of a file. */
export function countBatch(file: LogFile, batch: Buffer): void {
  const { count, baseTimestamp } = headerOf(batch)
  if (count > 0 && timeOf(batch) >= 0) {
    file.oldest = Math.min(file.oldest ?? timeOf(batch), baseTimestamp < 0 ? timeOf(batch) : baseTimestamp)
    file.newest = Math.max(file.newest ?? 0, timeOf(batch))
  }
  file.bytes += batch.length
}
