import { decompressed } from './compression.ts'
import { baseOffsetOf, headerOf } from './record-batch.ts'
import { offsetSince, recordsOneByOne } from './records.ts'

type Found = { readonly offset: number; readonly timestamp: number }

/**
 * Finds the first record of a batch that reaches a timestamp, from an offset on. If the batch cannot be decompressed, its
 * first record stands for all. Null: only records before that offset reach it.
 */
export async function recordSince(batch: Buffer, timestamp: number, from = 0): Promise<Found | null> {
  const opened = await decompressed(batch).catch(() => batch)
  const found = offsetSince(opened, timestamp, from)
  if (found !== null || offsetSince(opened, timestamp) !== null) return found
  return { offset: Math.max(from, baseOffsetOf(batch)), timestamp: headerOf(batch).baseTimestamp }
}

/** Finds the record with the largest timestamp, from an offset on. Null: there is none, or the batch cannot be decompressed. */
export async function latestRecord(batch: Buffer, from: number): Promise<Found | null> {
  let latest: Found | null = null
  for (const { offset, timestamp } of recordsOneByOne(await decompressed(batch).catch(() => batch)))
    if (offset >= from && timestamp > (latest?.timestamp ?? -1)) latest = { offset, timestamp }
  return latest
}
