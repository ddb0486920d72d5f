import { pool } from '../../../shared/base/memory-pool.ts'
import { lastOffsetOf, maxTimestampOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { SegmentSearch } from '../segments/segment-search.ts'
import type { Tail } from '../tail.ts'

/** The batches of a log. Records before `start` are deleted, though their batches may still be here. */
type Searched = {
  readonly segments: SegmentSearch
  readonly tail: Tail
  /** The local log start offset. */
  readonly start: number
}

/** The first batch that reaches this timestamp, in the order of offsets; null: none does. */
export async function batchSince(
  { segments, tail, start }: Searched,
  timestamp: number,
): Promise<Buffer | null> {
  // The tail is searched first: its batches may be flushed while the segments are read.
  const matches = (batch: Buffer): boolean =>
    maxTimestampOf(batch) >= timestamp && lastOffsetOf(batch) >= start
  const unflushed = copyOf([...tail.all()].find(matches))
  return (await segments.firstSince(timestamp, start)) ?? unflushed
}

/** The batch with the largest timestamp; null: there is none. */
export async function latestBatch({ segments, tail, start }: Searched): Promise<Buffer | null> {
  const unflushed = copyOf(latestOf([...tail.all()].filter(batch => lastOffsetOf(batch) >= start)))
  const flushed = await latestFlushed(segments, start)
  return latestOf([flushed, unflushed].filter(batch => batch !== null)) ?? null
}

/** Returns the first of the batches with the largest timestamp. */
function latestOf(batches: readonly Buffer[]): Buffer | undefined {
  return batches.reduce<Buffer | undefined>(
    (latest, batch) =>
      latest !== undefined && maxTimestampOf(latest) >= maxTimestampOf(batch) ? latest : batch,
    undefined,
  )
}

function copyOf(batch: Buffer | undefined): Buffer | null {
  return batch === undefined ? null : pool.copyOut(batch)
}

async function latestFlushed(segments: SegmentSearch, start: number): Promise<Buffer | null> {
  const [first, ...others] = await segments.maxTimestamps()
  if (first === undefined) return null
  const found = await segments.firstSince(others.reduce(larger, first), start)
  if (found !== null) return found
  // The batch with the latest timestamp of all is deleted. It is in the oldest segment, where the log begins now.
  let latest: Buffer | null = null
  for await (const batch of segments.oldest(start))
    if (latest === null || maxTimestampOf(batch) > maxTimestampOf(latest)) latest = batch
  const later = others.reduce(larger, Number.NEGATIVE_INFINITY)
  return latest !== null && maxTimestampOf(latest) >= later ? latest : segments.firstSince(later, start)
}

function larger(a: number, b: number): number {
  return Math.max(a, b)
}
