// What users have deleted on purpose. A backup cannot tell that from retention, or from a loss, unless the cluster says so.

import type { OffsetRange } from './tier.ts'

/** The cluster forgets older ones. */
export const DELETIONS_MAX = 1_000
/** Of one partition, so that consumers which delete what they have read do not push all other deletions out. */
const RANGES_MAX = 4

/** A topic, records of one of its partitions, or a queue. `at`: epoch milliseconds. */
export type Deletion = { readonly at: number } & (
  | { readonly topicId: string }
  | ({ readonly topicId: string; readonly partition: number } & OffsetRange)
  | { readonly queue: string }
)

export type DeletedRecords = Extract<Deletion, { readonly partition: number }>

/** Returns the list, oldest first, with one more. */
export function withDeletion(known: readonly Deletion[], next: Deletion): Deletion[] {
  const all = [...known.filter(one => !isOutdated(one, next)), next]
  if (!('partition' in next)) return all.slice(-DELETIONS_MAX)
  const ranges = all.filter(one => isOfPartition(one, next))
  const others = all.filter(one => !isOfPartition(one, next))
  return [...others, ...joinedTo(RANGES_MAX, ranges)].slice(-DELETIONS_MAX)
}

/** A log's start only moves forward. If it passes an offset again, the log was set back, and that offset names another record now. */
function isOutdated(one: Deletion, next: Deletion): boolean {
  if ('queue' in next) return 'queue' in one && one.queue === next.queue
  return 'partition' in next && isOfPartition(one, next) && one.to > next.from
}

function isOfPartition(one: Deletion, { topicId, partition }: DeletedRecords): one is DeletedRecords {
  return 'partition' in one && one.topicId === topicId && one.partition === partition
}

/** If a partition has too many ranges, its oldest two that touch become one, with the later time. */
export function joinedTo(most: number, ranges: readonly DeletedRecords[]): readonly DeletedRecords[] {
  const at = ranges.length > most ? ranges.findIndex((one, i) => one.to === ranges[i + 1]?.from) : -1
  return at < 0 ? ranges : ranges.toSpliced(at, 2, { ...ranges[at + 1]!, from: ranges[at]!.from })
}
