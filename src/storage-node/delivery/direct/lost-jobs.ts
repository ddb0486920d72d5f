// A schedule that was restored to an earlier moment than its share group lacks the jobs of records that the group has finished.
// The intake stores the number of its round before it accepts a record, and the group stores both. So in a healthy cluster the group
// is never ahead. If it is, the records from the schedule's offsets on are taken in again.

import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import type { OffsetRange } from '../../queues/offset-ranges.ts'
import type { Store } from '../job-store/store.ts'
import type { Delivery } from '../shares/delivery.ts'
import { inShares } from '../shares/in-shares.ts'
import { reopenRecord } from '../shares/reopen-record.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import type { IntakeRow } from '../subscription/intake-row.ts'

type LostRecords = TopicIdPartition & OffsetRange
/** `round`: the last one that the group knows. `isWhole` false: a partition had no leader, and may have lost jobs. */
export type Lost = {
  readonly ranges: readonly LostRecords[]
  readonly round: number
  readonly isWhole: boolean
}
type Reached = { readonly end: number; readonly round: number }

const NOWHERE: Reached = { end: 0, round: 0 }
/** The offset up to which a topic or a group that is gone has handed out its records again. */
const ALL = Number.MAX_SAFE_INTEGER

/** Of a partition, in one request. */
const REOPENED_AT_ONCE = 1_000

/**
 * Resolves with the records whose jobs the schedule has lost. `recentMax`: a schedule that has lost everything gets only this many of
 * each partition. The jobs before those have begun to run, and may be the work of weeks.
 */
export async function findLost(
  store: Store,
  { id: topicId, rows }: Topic,
  away: readonly number[],
  row: IntakeRow,
  recentMax: number,
): Promise<Lost | Unknown> {
  const partitions = [...rows.keys()].flatMap(partition =>
    away.includes(partition) ? [] : { topicId, partition },
  )
  const results = await store.broker.peerClient.askLeaders(partitions, {
    message: messages.findTakenInEnds,
    requestOf: own => ({ group: store.queue, schedule: store.schedule.held.topicId, partitions: own }),
    resultsOf: ({ ends }) => ends.map(one => (one.end < 0 ? UNKNOWN : one)),
    ifDeleted: NOWHERE,
  })
  const reached = results.filter(one => one !== UNKNOWN)
  if (reached.length < results.length) return UNKNOWN
  // The round that ends a repair would hide what the others have lost, so a repair waits for all.
  if (away.length > 0)
    return reached.some(({ round }) => round > row.round) ? UNKNOWN : { ranges: [], round: 0, isWhole: false }
  row.limitEnds(
    topicId,
    reached.map(({ end }) => end),
  )
  const ranges: LostRecords[] = []
  for (const [partition, { end, round }] of reached.entries()) {
    const first = row.wasStored ? row.endOf(partition) : Math.max(0, end - recentMax)
    if (round > row.round) ranges.push({ topicId, partition, first, end })
  }
  // The group is also ahead of a leader that has been deposed.
  if (ranges.length > 0) await store.proveLeadership()
  return { ranges, round: Math.max(...reached.map(({ round }) => round)), isWhole: true }
}

/** Has the group hand out as many of them again as it has room for. Resolves with the rest. */
export async function reopenLost(store: Store, row: IntakeRow, { ranges, round }: Lost): Promise<Lost> {
  for (let left = ranges; left.length > 0; ) {
    const asked = left
    const ends = await store.broker.peerClient.askLeaders(asked, {
      message: messages.reopenTakenIn,
      requestOf: own => ({ group: store.queue, schedule: store.schedule.held.topicId, ranges: own }),
      resultsOf: response => response.ends.map(end => (end < 0 ? UNKNOWN : end)),
      ifDeleted: ALL,
    })
    const next = asked.map((one, i) => ({ ...one, first: ends[i] === UNKNOWN ? one.first : ends[i]! }))
    left = next.filter(({ first, end }) => first < end)
    if (left.length > 0 && next.every(({ first }, i) => first === asked[i]!.first))
      return { ranges: left, round, isWhole: true }
  }
  // From now on, later leaders find the group ahead no more.
  await store.write(transaction => row.write(transaction, { round }))
  return { ranges: [], round, isWhole: true }
}

/** What the leader of a partition does for both. */
export function serveLostJobs(delivery: Delivery): void {
  const { peers } = delivery.broker
  peers.serve(messages.findTakenInEnds, async ({ group, schedule, partitions: items }) => {
    const results = await inShares<TopicIdPartition, Reached>(
      delivery,
      { group, items, ifGone: NOWHERE },
      ({ partition }) => {
        const { ranges, round } = partition.state.ends.takenInBy(schedule)
        return [{ end: ranges.at(-1)?.end ?? 0, round }]
      },
    )
    return { ends: results.map(one => (one === UNKNOWN ? { end: -1, round: -1 } : one)) }
  })
  peers.serve(messages.reopenTakenIn, async ({ group, schedule, ranges: items }) => {
    const ends = await inShares<LostRecords, number>(
      delivery,
      { group, items, ifGone: ALL },
      async (share, [range]) => [await reopen(share, schedule, range!)],
    )
    return { ends: ends.map(end => (end === UNKNOWN ? -1 : end)) }
  })
}

/** Resolves with the offset up to which that is done. Records that were purged or consumed in another way stay finished. */
async function reopen(share: SharePartitionLeader, schedule: string, asked: OffsetRange): Promise<number> {
  let count = 0
  for (const { first, end } of share.partition.state.ends.takenInBy(schedule).ranges)
    for (
      let offset = Math.max(first, asked.first, share.log.start);
      offset < Math.min(end, asked.end);
      offset++
    )
      if (++count > REOPENED_AT_ONCE || (await reopenRecord(share, offset, false)) === UNKNOWN) return offset
  return asked.end
}
