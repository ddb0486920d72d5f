// Searches by time among the records in the bucket.

import type { OffsetRange, TierRow } from '../../shared/metadata/tier.ts'
import { lastOffsetOf, maxTimestampOf } from '../../shared/protocol/kafka/record-batch.ts'
import { latestRecord, recordSince } from '../../shared/protocol/kafka/record-since.ts'
import type { Span } from './footer.ts'
import { rangesWithout } from './offset-ranges.ts'
import { batchesIn, type RemoteChunks } from './remote-chunks.ts'
import { SegmentTree } from './segment-tree.ts'
import type { TierStore } from './tier-store.ts'

export type FoundRecord = { readonly offset: number; readonly timestamp: number }

/** `start`: the log start offset, which may lie behind that of the row. `withMemory` runs the search in one chunk. */
export type Searched = {
  readonly store: TierStore
  readonly chunks: RemoteChunks
  readonly row: TierRow
  readonly start: number
  readonly withMemory: <T>(work: () => Promise<T>) => Promise<T>
}

/** Finds the first record that reaches a time, in a chunk that begins before `end`. */
export function firstSince(searched: Searched, time: number, end: number): Promise<FoundRecord | null> {
  return firstInBatches(
    searched,
    span => span.maxTimestamp >= time && span.from < end,
    // The records that reach the time may be deleted.
    async batch => (maxTimestampOf(batch) < time ? null : recordSince(batch, time, searched.start)),
  )
}

/** Returns the largest timestamp; -1: there is none. Only the chunk with the log start is read. */
export async function largestTimestamp(searched: Searched): Promise<number> {
  let largest = -1
  const isCut = ({ from, maxTimestamp }: Span): boolean => {
    const isKnown = from >= searched.start && maxTimestamp < Number.MAX_SAFE_INTEGER
    if (isKnown) largest = Math.max(largest, maxTimestamp)
    return !isKnown
  }
  await firstInBatches(searched, isCut, async batch => {
    if (maxTimestampOf(batch) > largest)
      largest = Math.max(largest, (await latestRecord(batch, searched.start))?.timestamp ?? -1)
    return null
  })
  return largest
}

/** Returns the first result of `find` in the chunks that `wants`. That is asked about their groups and their segments first. */
async function firstInBatches<T>(
  { store, chunks, row, start, withMemory }: Searched,
  wants: (span: Span) => boolean,
  find: (batch: Buffer) => Promise<T | null>,
): Promise<T | null> {
  /** If the chunk has left the cache during the wait for memory, the search stays where it is. */
  const searchChunk = async (
    offset: number,
  ): Promise<{ readonly found: T | null; readonly next: number }> => {
    const chunk = chunks.known(offset)
    if (chunk === undefined) return { found: null, next: offset }
    // A copy, since the cache may free the chunk while a batch is decompressed.
    for (const batch of batchesIn({ content: Buffer.from(chunk.content) })) {
      const found = lastOffsetOf(batch) >= offset && lastOffsetOf(batch) < chunk.to ? await find(batch) : null
      if (found !== null) return { found, next: chunk.to }
    }
    return { found: null, next: chunk.to }
  }

  const keptOf = ({ from, to }: Span): OffsetRange[] =>
    rangesWithout([{ from: Math.max(from, start), to }], row.givenUp)
  for await (const segment of new SegmentTree(store, row).segments(
    span => keptOf(span).length > 0 && wants(span),
  ))
    for (const { from, to } of keptOf(segment))
      for (let offset = from; offset < to;) {
        const { chunk } = await chunks.positionIn(segment, offset)
        if (!wants(chunk)) {
          offset = chunk.to
          continue
        }
        await chunks.load(row, offset)
        const { found, next } = await withMemory(() => searchChunk(offset))
        if (found !== null) return found
        offset = next
      }
  return null
}
