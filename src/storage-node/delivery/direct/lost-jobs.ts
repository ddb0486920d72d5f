// A schedule that was restored to an earlier moment than its share group lacks the jobs of records that the group has finished.
// The intake stores how far it has come before it accepts a record, and the group stores what it has accepted. So in a healthy cluster
// the group is never ahead. If it is, those records are taken in again.

import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import type { OffsetRange } from '../../queues/offset-ranges.ts'
import type { Delivery } from '../shares/delivery.ts'
import { inShares } from '../shares/in-shares.ts'
import { reopenRecord } from '../shares/reopen-record.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import type { Store } from '../tracked/store.ts'
import type { IntakeRow } from './intake-row.ts'

export type LostRecords = TopicIdPartition & OffsetRange

/** Of a partition, in one request. */
const REOPENED_AT_ONCE = 1_000

/**
 * Resolves with the records whose jobs the schedule has lost. `recentMax`: a schedule that has lost everything gets only this many of
 * each partition. The jobs before those have begun to run, and may be the work of weeks.
 */
export async function findLost(
  store: Store,
  { id: topicId, rows }: Topic,
  row: IntakeRow,
  recentMax: number,
): Promise<LostRecords[] | Unknown> {
  const partitions = Array.from(rows.keys(), partition => ({ topicId, partition }))
  const ends = await store.broker.peerClient.askLeaders(partitions, {
    message: messages.findTakenInEnds,
    requestOf: own => ({ group: store.queue, schedule: store.schedule.held.topicId, partitions: own }),
    resultsOf: knownIn,
    ifDeleted: 0,
  })
  const lost: LostRecords[] = []
  for (const [partition, end] of ends.entries()) {
    if (end === UNKNOWN) return UNKNOWN
    const first = row.wasStored ? row.endOf(partition) : Math.max(0, end - recentMax)
    if (first < end) lost.push({ topicId, partition, first, end })
  }
  // The group is also ahead of a leader that has been deposed.
  if (lost.length > 0) await store.confirmed(store.schedule.held.end)
  return lost
}

/** Has the group hand out as many of them again as it has room for. Resolves with the rest. */
export async function reopenLost(store: Store, row: IntakeRow, all: LostRecords[]): Promise<LostRecords[]> {
  for (let lost = all; ; ) {
    const ends = await store.broker.peerClient.askLeaders(lost, {
      message: messages.reopenTakenIn,
      requestOf: ranges => ({ group: store.queue, schedule: store.schedule.held.topicId, ranges }),
      resultsOf: knownIn,
      ifDeleted: UNKNOWN,
    })
    const next = lost.map((one, i) => ({ ...one, first: ends[i] === UNKNOWN ? one.first : ends[i]! }))
    if (next.every(({ first }, i) => first === lost[i]!.first)) return lost
    await store.write(transaction =>
      row.write(transaction, { ends: next.map(({ partition, first }) => [partition, first]) }),
    )
    lost = next.filter(({ first, end }) => first < end)
  }
}

function knownIn({ ends }: { readonly ends: readonly number[] }): (number | Unknown)[] {
  return ends.map(end => (end < 0 ? UNKNOWN : end))
}

/** What the leader of a partition does for both. */
export function serveLostJobs(delivery: Delivery): void {
  const { peers } = delivery.broker
  const responseOf = (ends: readonly (number | Unknown)[]): { ends: number[] } => ({
    ends: ends.map(end => (end === UNKNOWN ? -1 : end)),
  })
  peers.serve(messages.findTakenInEnds, ({ group, schedule, partitions: items }) =>
    inShares<TopicIdPartition, number>(delivery, { group, items, ifGone: 0 }, ({ partition }) => [
      partition.state.ends.takenInBy(schedule).at(-1)?.end ?? 0,
    ]).then(responseOf),
  )
  peers.serve(messages.reopenTakenIn, ({ group, schedule, ranges: items }) =>
    inShares<LostRecords, number>(delivery, { group, items, ifGone: -1 }, async (share, [range]) => [
      await reopen(share, schedule, range!),
    ]).then(responseOf),
  )
}

/** Resolves with the offset up to which that is done. Records that were purged or consumed in another way stay finished. */
async function reopen(share: SharePartitionLeader, schedule: string, asked: OffsetRange): Promise<number> {
  let count = 0
  for (const { first, end } of share.partition.state.ends.takenInBy(schedule))
    for (
      let offset = Math.max(first, asked.first, share.log.start);
      offset < Math.min(end, asked.end);
      offset++
    )
      if (++count > REOPENED_AT_ONCE || (await reopenRecord(share, offset, false)) === UNKNOWN) return offset
  return asked.end
}
