// What an upload takes from the local log.

import { baseOffsetOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { packProducers } from '../../records/producers/packed-producers.ts'
import { Producers } from '../../records/producers/producers.ts'
import type { TieredEnd } from '../../records/tiered-end.ts'
import { UnavailableRecords } from '../../records/unreadable-records.ts'
import { SegmentUpload, type StableReader } from '../../tiers/segment-upload.ts'
import type { TierStore } from '../../tiers/tier-store.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { isUnreadable, readLog } from '../partition-reads.ts'

/** A footer has the producers that wrote last, up to this number. */
const PRODUCERS_MAX = 20_000

/** What a replica needs to begin at an offset. */
export type LogState = Pick<TieredEnd, 'epochs' | 'producers'>

export type UploadSource = {
  readonly hosted: HostedPartition
  readonly store: TierStore
  /** Reads fail once it returns false. */
  readonly isCurrent: () => boolean
  /** True: the retention of the records counts from their arrival at the earliest. */
  readonly countsArrival?: boolean
  /** Returns the offset up to which the log is read. Left out: the last stable offset. */
  readonly stableEnd?: () => number
}

/** Runs `work` with an empty upload that begins at `from`. */
export function withUpload<T>(
  { hosted, store, isCurrent, countsArrival, stableEnd = () => hosted.lastStableOffset }: UploadSource,
  from: number,
  work: (upload: SegmentUpload) => Promise<T>,
): Promise<T> {
  const read: StableReader = async (offset, to, bytesMax, loan) => {
    const request = { offset, bytesMax, upTo: 'lastStableOffset', lending: { loan } } as const
    const found = await readLog(hosted.log, request, stableEnd)
    if (isUnreadable(found)) throw found.error
    const batches = found.kind === 'records' ? found.batches.filter(batch => baseOffsetOf(batch) < to) : []
    if (found.kind !== 'records' || batches.length === 0 || !isCurrent())
      throw new UnavailableRecords(`the log has changed at offset ${offset} during the upload`)
    const arrivedAt = countsArrival ? hosted.log.arrivalOf(lastOffsetOf(batches.at(-1)!)) : undefined
    return { batches, aborted: found.aborted, arrivedAt }
  }
  const sums = store.beginSums()
  return work(new SegmentUpload(from, read, sums)).finally(() => sums.close())
}

export function stateOfLog({ log }: HostedPartition, end: number): LogState {
  return stateBefore(end, log.epochs, packProducers(log.producers.all))
}

/** Forgets the epochs and the batches from `end` on. */
export function stateBefore(end: number, epochs: LogState['epochs'], packed: readonly Buffer[]): LogState {
  const producers = new Producers(packed)
  producers.truncate(end)
  const newest = [...producers.all].sort((a, b) => a.time - b.time).slice(-PRODUCERS_MAX)
  return {
    epochs: epochs.filter(({ start }) => start < end),
    producers: Buffer.concat(packProducers(newest)),
  }
}
