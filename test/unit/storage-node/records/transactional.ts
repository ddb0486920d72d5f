import { markerBatch } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import { isControl, lastOffsetOf, TRANSACTIONAL } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { rewrittenBatch } from '../../../../src/shared/protocol/kafka/rewritten-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { isAbortedBy } from '../../../../src/storage-node/records/producers/transactions.ts'
import { contentOf } from './store.ts'

export const SEVEN = { producerId: 7, producerEpoch: 0 }

/** A batch of one record in a transaction of this producer. */
export function inTransaction(key: string, baseSequence: number, producer = SEVEN): Buffer {
  const record = { key: Buffer.from(key), value: Buffer.from('v') }
  return batchWith([record], { timestamp: 1, producer, baseSequence, attributes: TRANSACTIONAL })
}

export function marker(outcome: 'commit' | 'abort', producer = SEVEN, coordinatorEpoch = 0): Buffer {
  return markerBatch({ ...producer, coordinatorEpoch, isCommitted: outcome === 'commit' }, 1)
}

/** Returns what release 86b3d80 has left of a commit marker at this offset: an empty batch without a producer. */
export function lostMarker(base: number, leaderEpoch: number): Promise<Buffer> {
  return rewrittenBatch({ base, last: base, leaderEpoch, latest: 1, codec: 0, mayHideMarker: true }, [])
}

/** Returns the keys that a consumer with read_committed gets, without those that only fill segments. */
export async function visibleKeys(log: PartitionLog): Promise<string[]> {
  const end = log.transactions.lastStableOffset(log.end)
  const aborted = await log.aborted.between(0, end)
  const counts = (batch: Buffer) =>
    lastOffsetOf(batch) < end && !isControl(batch) && !isAbortedBy(aborted, batch)
  const keys = (await contentOf(log))
    .filter(counts)
    .flatMap(recordsIn)
    .map(({ key }) => `${key}`)
  return keys.filter(key => !/^\d$/.test(key))
}

/** True if the record at this offset was written in a transaction that was aborted, and that no file has yet. */
export function hasAborted(
  { transactions }: Pick<PartitionLog, 'transactions'>,
  producerId: number,
  offset: number,
): boolean {
  return transactions.abortedLately(offset, offset + 1).some(one => one.producerId === producerId)
}
