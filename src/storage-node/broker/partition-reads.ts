import type { FileRange } from '../../shared/base/file-range.ts'
import { type Clock, within } from '../../shared/io/clock.ts'
import {
  baseOffsetOf,
  isControl,
  lastOffsetOf,
  maxTimestampOf,
} from '../../shared/protocol/kafka/record-batch.ts'
import { latestRecord, recordSince } from '../../shared/protocol/kafka/record-since.ts'
import { gapText } from '../records/gaps.ts'
import type { PartitionLog } from '../records/partition-log.ts'
import type { Aborted } from '../records/producers/transactions.ts'
import { isAbortedBy } from '../records/producers/transactions.ts'
import type { Lending } from '../records/segments/segment-file.ts'
import { INTERVAL_BYTES } from '../records/segments/segment-index.ts'
import type { TrustedRange } from '../records/segments/segment-search.ts'
import { DamagedRecords, UnreadableRecords } from '../records/unreadable-records.ts'
import { BucketUnavailable } from '../tiers/tier-store.ts'

/** The end up to which a reader may go. Only readers up to the last stable offset are told of aborted transactions. */
export type ReadLimit = 'logEnd' | 'durableEnd' | 'highWatermark' | 'lastStableOffset'

export type ReadRequest = {
  readonly offset: number
  /** The first batch comes whatever its size. */
  readonly bytesMax: number
  readonly upTo: ReadLimit
  /** True: the batches may go on behind a gap, for a reader that copies or repairs gaps. Otherwise a gap is damage. */
  readonly passesGaps?: boolean
  /** Left out: the batches belong to the reader. With it a read may throw {@link LargeBatch}. */
  readonly lending?: Lending
  /** True: batches that need no check may come as a range of their file. It needs `lending`. */
  readonly takesFiles?: boolean
}

/** `unavailable`: nothing is known to be lost, and a later read may succeed. The error has the cause. */
export type Unreadable = { readonly kind: 'damaged' | 'unavailable'; readonly error: UnreadableRecords }

export type ReadResult =
  /** `batches` is empty if there is nothing to read before the limit. `inFile`: further batches, behind those. */
  | {
      readonly kind: 'records'
      readonly batches: Buffer[]
      readonly inFile?: FileRange
      readonly aborted: readonly Aborted[]
    }
  /** The offset lies before the log start offset, or behind the log end offset. */
  | { readonly kind: 'outOfRange' }
  | Unreadable

/**
 * The records are being loaded from the bucket. The read is to be repeated when `loaded` has resolved. A reader that holds what others
 * need waits for `waitMs` at most. That is 0 once the bucket has kept any reader of the partition waiting for a second.
 */
export type Later = { readonly kind: 'later'; readonly loaded: Promise<void>; readonly waitMs: number }

/** Who searches by time. `withMemory` runs the parts that read records, and never a wait for the bucket. */
export type Searcher = {
  readonly withMemory: <T>(work: () => Promise<T>) => Promise<T>
  readonly isWaiting: () => boolean
}

export const ANY_SEARCHER: Searcher = { withMemory: work => work(), isWaiting: () => true }

export function isBucketOutage(found: { readonly kind: string; readonly error?: Error }): boolean {
  return found.error instanceof BucketUnavailable
}

/** Resolves with whether the records were loaded within {@link Later.waitMs}. */
export async function isLoadedSoon({ loaded, waitMs }: Later, clock: Clock): Promise<boolean> {
  return (
    waitMs > 0 &&
    within(
      loaded.then(() => true),
      waitMs,
      clock,
      false,
    )
  )
}

export type TimeResult =
  | { readonly kind: 'found'; readonly offset: number; readonly timestamp: number }
  | { readonly kind: 'none' }
  | Unreadable

const SEARCH_BYTES = 1024 * 1024

export const NO_RECORDS: ReadResult = { kind: 'records', batches: [], aborted: [] }

/** Reads whole batches, from the one with the offset on. `limit` returns the present offset of the request's limit. */
export async function readLog(
  log: PartitionLog,
  request: ReadRequest,
  limit: () => number,
): Promise<ReadResult> {
  const { offset, upTo } = request
  // No batch may lie beyond the limit that the caller has seen, and tells its client.
  const seen = limit()
  for (;;) {
    if (offset < log.start || offset > log.end) return { kind: 'outOfRange' }
    const end = Math.min(seen, limit())
    if (offset >= end) return NO_RECORDS

    const haveChanged = log.segments.watch()
    const found = await recordsOf(log, request, end).catch(asUnreadable)
    if (offset < log.start) return { kind: 'outOfRange' }
    // A compaction or a repair changes the aborted transactions with the segments. They must be those of these batches.
    if (upTo !== 'lastStableOffset' || !haveChanged()) return found
  }
}

async function recordsOf(log: PartitionLog, request: ReadRequest, end: number): Promise<ReadResult> {
  const { offset, upTo } = request
  const trusted =
    request.takesFiles === true && !log.reader.isInMemory(offset) ? await trustedOf(log, request, end) : null
  const batches =
    trusted?.before ?? (await batchesOf(log, request)).filter(batch => lastOffsetOf(batch) < end)
  const to = trusted?.to ?? (batches.length === 0 ? offset : lastOffsetOf(batches.at(-1)!) + 1)
  const aborted = upTo === 'lastStableOffset' && to > offset ? await log.aborted.between(offset, to) : []
  return trusted === null
    ? { kind: 'records', batches, aborted }
    : { kind: 'records', batches, inFile: trusted.range, aborted }
}

/** Returns a range of a segment, and the batches between the offset and that. Null: everything must be read. */
async function trustedOf(
  log: PartitionLog,
  { offset, bytesMax, lending }: ReadRequest,
  end: number,
): Promise<(TrustedRange & { readonly before: Buffer[] }) | null> {
  const found =
    log.gaps.all.length > 0 ? null : await log.reader.trustedRange(offset, end, bytesMax, lending!.loan)
  if (found === null || found.from === offset) return found && { ...found, before: [] }
  const before = (await log.read(offset, 2 * INTERVAL_BYTES, lending)).filter(
    batch => baseOffsetOf(batch) < found.from,
  )
  return before.length > 0 && lastOffsetOf(before.at(-1)!) + 1 === found.from ? { ...found, before } : null
}

function batchesOf(
  log: PartitionLog,
  { offset, bytesMax, passesGaps, lending }: ReadRequest,
): Buffer[] | Promise<Buffer[]> {
  const gap = passesGaps === true ? undefined : log.gaps.next(offset)
  if (gap === undefined) return log.read(offset, bytesMax, lending)
  if (offset < gap.from)
    return Promise.resolve(log.read(offset, bytesMax, lending)).then(all =>
      all.filter(one => baseOffsetOf(one) < gap.from),
    )
  if (log.gaps.meet(gap)) log.damage.onDamaged(gapText(gap))
  throw new DamagedRecords(gapText(gap))
}

/** Finds the first record before `end` that reaches a time (epoch milliseconds), or the one with the latest time. */
export async function searchLog(
  log: PartitionLog,
  time: number | 'latest',
  end: number,
): Promise<TimeResult> {
  const batch = await (time === 'latest' ? log.reader.latest() : log.reader.firstSince(time)).catch(
    asUnreadable,
  )
  if (batch !== null && !Buffer.isBuffer(batch)) return batch
  if (batch === null || lastOffsetOf(batch) >= end) return { kind: 'none' }
  const since = time === 'latest' ? maxTimestampOf(batch) : time
  // The first records of the batch may be deleted, and with them all that reach the time.
  const found = await recordSince(batch, since, log.start)
  if (found !== null) return { kind: 'found', ...found }
  return searchFrom(log, lastOffsetOf(batch) + 1, { time, end, kept: batch })
}

/** Searches batch by batch. `kept`: the batch before `offset`. This is needed only where records were deleted from the middle of a batch. */
async function searchFrom(
  log: PartitionLog,
  offset: number,
  { time, end, kept }: { time: number | 'latest'; end: number; kept: Buffer },
): Promise<TimeResult> {
  let best = time === 'latest' ? await latestRecord(kept, log.start) : null
  for (let next = offset; next < end && next >= log.start;) {
    const batches = await Promise.try(() => log.read(next, SEARCH_BYTES)).catch(asUnreadable)
    if (!Array.isArray(batches)) return batches
    for (const batch of batches.filter(one => lastOffsetOf(one) < end)) {
      if (maxTimestampOf(batch) < (time === 'latest' ? (best?.timestamp ?? -1) + 1 : time)) continue
      best = await recordSince(batch, time === 'latest' ? maxTimestampOf(batch) : time, next)
      if (time !== 'latest' && best !== null) return { kind: 'found', ...best }
    }
    next = batches.length === 0 ? end : lastOffsetOf(batches.at(-1)!) + 1
  }
  return best === null ? { kind: 'none' } : { kind: 'found', ...best }
}

export function asUnreadable(error: unknown): Unreadable {
  if (!(error instanceof UnreadableRecords)) throw error
  return { kind: error instanceof DamagedRecords ? 'damaged' : 'unavailable', error }
}

export function isUnreadable(result: { readonly kind: string }): result is Unreadable {
  return result.kind === 'damaged' || result.kind === 'unavailable'
}

/** True if consumers get the records of this batch: it is no marker, and none of these transactions has written it. */
export function isVisible(batch: Buffer, aborted: readonly Aborted[]): boolean {
  return !isControl(batch) && !isAbortedBy(aborted, batch)
}
