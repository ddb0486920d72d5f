import { compressed } from './compression.ts'
import { codecOf, headerOf, lastOffsetOf, stamp } from './record-batch.ts'
import { type ReadRecord, recordBytes, sealedBatch } from './records.ts'

/** Batches that follow each other in the same leader epoch, and that are to become one. */
export type Covered = {
  readonly base: number
  readonly leaderEpoch: number
  last: number
  /** Time of the newest record that was there, in epoch milliseconds. */
  latest: number
  /** Codec of the last batch that had one. */
  codec: number
}

export function coveredBy(batch: Buffer): Covered {
  const { baseOffset: base, leaderEpoch, maxTimestamp: latest } = headerOf(batch)
  return { base, leaderEpoch, last: lastOffsetOf(batch), latest, codec: codecOf(batch) }
}

/** Makes a batch that replaces others. It has some of their records, each at its offset, or none at all. */
export async function rewrittenBatch(
  { base, leaderEpoch, last, latest, codec }: Covered,
  records: readonly ReadRecord[],
): Promise<Buffer> {
  const first = records[0]?.timestamp ?? latest
  const written = records.map(record => recordBytes(record, record.offset - base, record.timestamp - first))
  const content = codec === 0 || records.length === 0 ? null : await compressed(Buffer.concat(written), codec)
  const batch = sealedBatch(content?.bytes ?? Buffer.concat(written), {
    first,
    latest: Math.max(first, latest),
    lastDelta: last - base,
    count: records.length,
    attributes: content?.codec ?? 0,
  })
  stamp(batch, base, leaderEpoch)
  return batch
}
