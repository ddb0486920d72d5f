// Searches by time among the records in the bucket.

import type { TierRow } from '../../shared/metadata/tier.ts'
import { isGivenUp } from '../../shared/metadata/tier.ts'
import { lastOffsetOf, maxTimestampOf } from '../../shared/protocol/kafka/record-batch.ts'
import { latestRecord, recordSince } from '../../shared/protocol/kafka/record-since.ts'
import type { Span } from './footer.ts'
import { batchesIn, type RemoteChunks } from './remote-chunks.ts'
import { SegmentTree } from './segment-tree.ts'
import type { TierStore } from './tier-store.ts'

export type FoundRecord = { readonly offset: number; readonly timestamp: number }

/** `start`: the log start offset, which may lie behind that of the row. */
export type Searched = {
  readonly store: TierStore
  readonly chunks: RemoteChunks
  readonly row: TierRow
  readonly start: number
}

/** Finds the first record that reaches a time, in a chunk that begins before `end`. */
export async function firstSince(searched: Searched, time: number, end: number): Promise<FoundRecord | null> {
  for await (const batch of batchesOf(searched, span => span.maxTimestamp >= time && span.from < end)) {
    // The records that reach the time may be deleted.
    const found = maxTimestampOf(batch) < time ? null : await recordSince(batch, time, searched.start)
    if (found !== null) return found
  }
  return null
}

/** Returns the largest timestamp; -1: there is none. Only the chunk with the log start is read. */
export async function largestTimestamp(searched: Searched): Promise<number> {
  let largest = -1
  const isCut = ({ from, maxTimestamp }: Span): boolean => {
    const isKnown = from >= searched.start && maxTimestamp < Number.MAX_SAFE_INTEGER
    if (isKnown) largest = Math.max(largest, maxTimestamp)
    return !isKnown
  }
  for await (const batch of batchesOf(searched, isCut))
    if (maxTimestampOf(batch) > largest)
      largest = Math.max(largest, (await latestRecord(batch, searched.start))?.timestamp ?? -1)
  return largest
}

/** Yields the batches of the chunks that `wants`. It is asked about their groups and their segments first. */
async function* batchesOf(
  { store, chunks, row, start }: Searched,
  wants: (span: Span) => boolean,
): AsyncGenerator<Buffer> {
  const isKept = ({ from, to }: Span): boolean =>
    to > start && !isGivenUp(row, { from: Math.max(from, start), to })
  for await (const segment of new SegmentTree(store, row).segments(span => isKept(span) && wants(span)))
    for (const chunk of (await chunks.footerOf(segment)).chunks) {
      if (!isKept(chunk) || !wants(chunk)) continue
      const offset = Math.max(chunk.from, start)
      const content = Buffer.from((await chunks.load(row, offset)).content)
      chunks.known(offset)
      for (const batch of batchesIn({ content })) if (lastOffsetOf(batch) >= start) yield batch
    }
}
