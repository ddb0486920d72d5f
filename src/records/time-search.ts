import { lastOffsetOf, maxTimestampOf } from '../protocol/kafka/record-batch.ts'
import type { Segments } from './segments/segments.ts'
import type { Tail } from './tail.ts'

/** The batches of a log. Records before `start` are deleted, though their batches may still be here. */
type Searched = {
  readonly segments: Segments
  readonly tail: Tail
  readonly start: number
}

/** The first batch that reaches this timestamp, in the order of offsets; null: none does. */
export async function batchSince(
  { segments, tail, start }: Searched,
  timestamp: number,
): Promise<Buffer | null> {
  // Batches of the tail that are settled during the search are still in this list.
  const unsettled = tail.batches.map(({ bytes }) => bytes)
  const matches = (batch: Buffer): boolean =>
    maxTimestampOf(batch) >= timestamp && lastOffsetOf(batch) >= start
  return (await segments.firstSince(timestamp, start)) ?? unsettled.find(matches) ?? null
}

/** The batch with the largest timestamp; null: there is none. */
export async function latestBatch({ segments, tail, start }: Searched): Promise<Buffer | null> {
  const unsettled = tail.batches.map(({ bytes }) => bytes).filter(batch => lastOffsetOf(batch) >= start)
  const settled = await latestSettled(segments, start)
  const batches = [...(settled === null ? [] : [settled]), ...unsettled]
  return batches.reduce<Buffer | null>(
    (latest, batch) => (latest !== null && maxTimestampOf(latest) >= maxTimestampOf(batch) ? latest : batch),
    null,
  )
}

async function latestSettled(segments: Segments, start: number): Promise<Buffer | null> {
  const [first, ...others] = await segments.maxTimestamps()
  if (first === undefined) return null
  const found = await segments.firstSince(Math.max(first, ...others), start)
  if (found !== null) return found
  // The batch with the latest timestamp of all is deleted. It is in the oldest segment, where the log begins now.
  let latest: Buffer | null = null
  for await (const batch of segments.oldest(start))
    if (latest === null || maxTimestampOf(batch) > maxTimestampOf(latest)) latest = batch
  const later = Math.max(...others)
  return latest !== null && maxTimestampOf(latest) >= later ? latest : segments.firstSince(later, start)
}
