import { DmqError } from 'dmq-wire/base/errors'
import type { Topic } from '../../shared/metadata/topic.ts'
import { configNumber } from '../../shared/metadata/topic-config.ts'
import { decompressed } from '../../shared/protocol/kafka/compression.ts'
import { headerOf, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../shared/protocol/kafka/records.ts'
import { isDeleting } from './cleanup/cleanup-policy.ts'
import type { LocalPartition } from './local-partition.ts'
import { isUnreadable, isVisible } from './partition-reads.ts'

const READ_BYTES = 64 * 1024

export type NextRecord = { readonly offset: number; readonly ageMs: number }

/**
 * Returns the first record that a consumer at this offset would get; null: there is none. `now`: epoch
 * milliseconds. Markers of transactions and aborted records do not count: consumers skip them, and need not commit anything for them.
 */
export async function nextRecord(
  hosted: LocalPartition,
  offset: number,
  now: number,
): Promise<NextRecord | null> {
  const from = Math.max(offset, hosted.start)
  const row = hosted.tierRow
  if (from < hosted.localStart && from < (row?.recordsEnd ?? hosted.localStart)) {
    // Figures never wait for the bucket. The record is at least as old as the first one on the disk.
    const local = await nextRecord(hosted, hosted.localStart, now)
    return { offset: from, ageMs: Math.max(1, local?.ageMs ?? now - (row?.latest ?? now)) }
  }
  for (let next = Math.max(from, hosted.localStart); next < hosted.highWatermark;) {
    const found = await hosted.readLocal({
      offset: next,
      bytesMax: READ_BYTES,
      upTo: 'highWatermark',
      passesGaps: true,
    })
    if (isUnreadable(found)) throw found.error
    // They were deleted meanwhile.
    if (found.kind === 'outOfRange' || found.batches.length === 0) return null
    const aborted = await hosted.abortedBetween(next, lastOffsetOf(found.batches.at(-1)!) + 1)
    for (const batch of found.batches) {
      const counts = isVisible(batch, aborted) && headerOf(batch).count > 0
      if (counts) {
        // A timestamp may be missing, or lie in the future. The record waits all the same.
        const time = await timeFrom(batch, next)
        const first = Math.max(next, headerOf(batch).baseOffset)
        return { offset: first, ageMs: Math.max(1, hosted.heldForMs(first), time < 0 ? 0 : now - time) }
      }
      next = lastOffsetOf(batch) + 1
    }
  }
  return null
}

/**
 * Returns the lag of a consumer whose next record is `next`: the records that it has still to get. Every figure of lag comes from here.
 * While an index has to be built first, offsets stand in for records.
 */
export async function lagFrom(hosted: LocalPartition, next: NextRecord | null): Promise<number> {
  if (next === null) return 0
  return Math.max(1, (await hosted.countRecords(next.offset)) ?? hosted.highWatermark - next.offset)
}

/** Returns the age of a group's next record. Of an evicted one, {@link nextRecord} knows only that it is older than those on the disk. */
export function ageOf(hosted: LocalPartition, next: NextRecord | null, now: number): number {
  return next === null ? 0 : Math.max(next.ageMs, now - (hosted.evictedTimeOf(next.offset) ?? now))
}

/** Returns the limits at which retention deletes the record at an offset: its age, and the share of `retention.bytes` that lies behind it. */
export function retentionAt(
  hosted: LocalPartition,
  offset: number,
  config: Topic['config'],
): { readonly retentionMs?: number; readonly retentionBytesUsed?: number } {
  if (!isDeleting(config)) return {}
  const ms = configNumber(config, 'retention.ms')
  const bytes = configNumber(config, 'retention.bytes')
  return {
    ...(ms >= 0 && { retentionMs: ms }),
    ...(bytes >= 0 && { retentionBytesUsed: bytesInBothTiers(hosted, offset) / Math.max(1, bytes) }),
  }
}

/** Returns the part of a record's age that lies before its arrival. A retention that counts from the arrival leaves that out. */
export function ageOnArrival(hosted: LocalPartition, next: NextRecord, now: number): number {
  const arrivedAt = hosted.arrivalOf(next.offset)
  return arrivedAt === undefined ? 0 : Math.max(0, Math.round(ageOf(hosted, next, now) - (now - arrivedAt)))
}

/** Of records that only the bucket has, the size is estimated from their number. */
function bytesInBothTiers(hosted: LocalPartition, from: number): number {
  const row = hosted.tierRow
  const evicted = Math.max(0, hosted.localStart - from)
  const remote = row === null ? 0 : (row.bytes * evicted) / Math.max(1, row.end - row.start)
  return remote + hosted.bytesFrom(from)
}

/** Returns the time of the first record of a batch from an offset on. If the batch cannot be read, the time of its first record. */
async function timeFrom(batch: Buffer, offset: number): Promise<number> {
  const opened = await decompressed(batch).catch(() => batch)
  return recordsIn(opened).find(record => record.offset >= offset)?.timestamp ?? headerOf(batch).baseTimestamp
}

/** Returns the offset of the first record since a time (epoch milliseconds); the high watermark if there is none. */
export async function offsetAt(hosted: LocalPartition, time: number): Promise<number> {
  const found = await hosted.offsetForTime(time, 'highWatermark')
  if (isUnreadable(found))
    throw new DmqError(
      'RECORDS_UNREADABLE',
      `the records of partition ${hosted.id} cannot be searched: ${found.error.message}`,
    )
  return found.kind === 'found' ? found.offset : hosted.highWatermark
}
