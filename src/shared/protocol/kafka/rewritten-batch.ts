import { compressed } from './compression.ts'
import type { BatchHeader } from './record-batch.ts'
import { APPEND_TIME, codecOf, hasAppendTime, headerOf, NO_PRODUCER, stamp } from './record-batch.ts'
import type { BatchOptions } from './records.ts'
import { type ReadRecord, recordBytes, sealedBatch } from './records.ts'

/**
 * The producer epoch of a batch without a producer, if no marker was among the records that it replaces. Kafka's
 * clients ignore the epoch of such a batch. A replica needs to know: see {@link mayHideMarker}.
 */
const HIDES_NO_MARKER = { producerId: NO_PRODUCER, producerEpoch: 0 }

/** Batches that follow each other in the same leader epoch, and that are to become one. */
export type Covered = {
  readonly base: number
  readonly leaderEpoch: number
  last: number
  /** Time of the newest record that was there, in epoch milliseconds. */
  latest: number
  /** Codec of the last batch that had one. */
  codec: number
  /** True if the marker of a transaction may have been among the records that are left out. */
  mayHideMarker: boolean
  /** Set if all its records have the time `latest`, which the leader has given them. */
  hasAppendTime?: boolean
}

export function coveredBy(batch: Buffer): Covered {
  const header = headerOf(batch)
  const { baseOffset: base, lastOffset: last, leaderEpoch, maxTimestamp: latest } = header
  return {
    base,
    leaderEpoch,
    last,
    latest,
    codec: codecOf(batch),
    mayHideMarker: mayHideMarker(header),
    hasAppendTime: hasAppendTime(batch),
  }
}

/** True if the batch lacks some of the records that it covers, and the marker of a transaction may be one of them. */
export function mayHideMarker(header: BatchHeader): boolean {
  const { producerId, producerEpoch, count, baseOffset, lastOffset } = header
  const hasHoles = count <= lastOffset - baseOffset
  return hasHoles && producerId === NO_PRODUCER && producerEpoch !== HIDES_NO_MARKER.producerEpoch
}

/** Makes a batch that replaces others. It has some of their records, each at its offset, or none at all. */
export function rewrittenBatch(covered: Covered, records: readonly ReadRecord[]): Promise<Buffer> {
  return batchOver(covered, records, { producer: covered.mayHideMarker ? null : HIDES_NO_MARKER })
}

/**
 * Makes a batch that replaces this one, with some of its records. It keeps the producer and the sequences. It is
 * no part of a transaction any more, so its records count without a marker.
 */
export function thinnedBatch(batch: Buffer, records: readonly ReadRecord[]): Promise<Buffer> {
  const header = headerOf(batch)
  return batchOver(coveredBy(batch), records, { producer: header, baseSequence: header.baseSequence })
}

async function batchOver(
  { base, leaderEpoch, last, latest, codec, hasAppendTime = false }: Covered,
  records: readonly ReadRecord[],
  origin: Pick<BatchOptions, 'producer' | 'baseSequence'>,
): Promise<Buffer> {
  const first = records[0]?.timestamp ?? latest
  const written = records.map(record => recordBytes(record, record.offset - base, record.timestamp - first))
  const used = records.length === 0 ? 0 : codec
  const batch = sealedBatch(await compressed(Buffer.concat(written), used), {
    ...origin,
    first,
    latest: Math.max(first, latest),
    lastDelta: last - base,
    count: records.length,
    attributes: used | (hasAppendTime && records.length > 0 ? APPEND_TIME : 0),
  })
  stamp(batch, base, leaderEpoch)
  return batch
}
