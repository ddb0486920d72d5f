import { decompressed } from './compression.ts'
import { crc32c } from './crc32c.ts'
import {
  baseOffsetOf,
  checksumOf,
  headerOf,
  isControl,
  isSound,
  isTransactional,
  lastOffsetOf,
  NO_PRODUCER,
  stamp,
  TRANSACTIONAL,
  timeOf,
  writeI64,
} from './record-batch.ts'
import { type ReadRecord, recordBytes, recordsIn, sealedBatch } from './records.ts'
import { coveredBy, rewrittenBatch } from './rewritten-batch.ts'

/** Offsets that one batch can cover. */
export const SPAN_MAX = 2 ** 31 - 1
/** Tells replicas that the holes of a batch hide no marker: a copy has no transactions. */
const NOBODY = { producerId: NO_PRODUCER, producerEpoch: 0 }

/** The newest record of a copy, by which the next run sees that its source is still the same. */
export type LastRecord = { readonly offset: number; readonly digest: string; readonly time: number }

/**
 * Takes the producer out of a committed batch, in place; its records stay as they are. Both clusters count producer ids from 0, so the first batch of a
 * new producer could otherwise be taken for a repeat.
 */
export function withoutProducer(batch: Buffer): Buffer {
  const { producerId, baseOffset, lastOffset, count } = headerOf(batch)
  const hasHoles = count <= lastOffset - baseOffset
  stamp(batch, baseOffset, 0)
  if (producerId === NO_PRODUCER && !hasHoles) return batch
  batch.writeInt16BE(batch.readInt16BE(21) & ~TRANSACTIONAL, 21)
  writeI64(batch, NO_PRODUCER, 43)
  batch.writeInt16BE(hasHoles ? NOBODY.producerEpoch : -1, 51)
  batch.writeInt32BE(-1, 53)
  batch.writeUInt32BE(checksumOf(batch), 17)
  return batch
}

/** Returns batches without records for the offsets from `from` up to `to`. DMQ would take a hole for damage. */
export function covers(from: number, to: number): Buffer[] {
  return Array.from({ length: Math.ceil((to - from) / SPAN_MAX) }, (_, i) => {
    const base = from + i * SPAN_MAX
    const lastDelta = Math.min(SPAN_MAX, to - base) - 1
    const batch = sealedBatch(Buffer.alloc(0), {
      first: -1,
      latest: -1,
      lastDelta,
      count: 0,
      producer: NOBODY,
      attributes: 0,
    })
    stamp(batch, base, 0)
    return batch
  })
}

/** True for a batch of {@link covers}. An empty batch of compaction has a time, and one of a repair may hide a marker. */
export function isCover(batch: Buffer): boolean {
  const { count, maxTimestamp, producerId, producerEpoch } = headerOf(batch)
  return (
    count === 0 &&
    maxTimestamp < 0 &&
    producerId === NOBODY.producerId &&
    producerEpoch === NOBODY.producerEpoch
  )
}

/** Returns the part of a batch from offset `from` up to `to`. Its records must be readable, unless that is all of it. */
export async function batchPart(batch: Buffer, from: number, to = Number.POSITIVE_INFINITY): Promise<Buffer> {
  if (baseOffsetOf(batch) >= from && lastOffsetOf(batch) < to) return batch
  const base = Math.max(from, baseOffsetOf(batch))
  const last = Math.min(to - 1, lastOffsetOf(batch))
  const records = recordsIn(await decompressed(batch)).filter(
    ({ offset }) => offset >= base && offset <= last,
  )
  return rewrittenBatch({ ...coveredBy(batch), base, last, mayHideMarker: false }, records)
}

/** Returns why a batch cannot be the one of a copy at this offset; null: it can. */
export function copiedBatchFault(batch: Buffer, offset: number): string | null {
  if (!isSound(batch)) return 'its checksum is wrong'
  const { baseOffset, lastOffset, count, producerId } = headerOf(batch)
  if (baseOffset !== offset) return `it begins at offset ${baseOffset}, and not at ${offset}`
  if (
    lastOffset < baseOffset ||
    !Number.isSafeInteger(lastOffset + 1) ||
    count < 0 ||
    count > lastOffset - baseOffset + 1
  )
    return `it has ${count} records up to offset ${lastOffset}`
  return producerId !== NO_PRODUCER || isTransactional(batch) || isControl(batch) ? 'it has a producer' : null
}

/** Null: the batch has no record there, or none that can be read. Without `offset`: its last record. */
export async function recordDigest(batch: Buffer, offset?: number): Promise<LastRecord | null> {
  if (offset !== undefined && (offset < baseOffsetOf(batch) || offset > lastOffsetOf(batch))) return null
  const records = await decompressed(batch)
    .then(recordsIn)
    .catch((): ReadRecord[] => [])
  const record = offset === undefined ? records.at(-1) : records.find(one => one.offset === offset)
  if (record === undefined) return null
  return {
    offset: record.offset,
    digest: crc32c(recordBytes(record, 0, record.timestamp)).toString(16),
    time: timeOf(batch),
  }
}
