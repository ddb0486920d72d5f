import type { TopicPartition } from '../shared/base/topic-partition.ts'
import type { CommittedOffset } from './types.ts'

type Member = {
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export const LATE_JOIN =
  'A consumer that joins after records were written begins behind them, unless it reads from the beginning (fromBeginning, auto.offset.reset=earliest). Or await cluster.assigned(group) before you write'

export function partitionsOf({ assignment }: Member): TopicPartition[] {
  return assignment.flatMap(({ topic, partitions }) => partitions.map(partition => ({ topic, partition })))
}

/** Says why a group has not shared out its partitions among so many members. Null: it has. */
export function whyUnassigned(
  group: { readonly state: string; readonly members: readonly Member[] } | undefined,
  wanted: number,
): string | null {
  if (group === undefined) return 'it has not come yet'
  if (group.members.length < wanted) return `it has ${group.members.length} members of ${wanted}`
  if (group.state !== 'Stable') return `it is ${group.state}`
  return group.members.flatMap(partitionsOf).length === 0
    ? 'its members have no partitions: do their topics exist?'
    : null
}

export function inOrder(offsets: readonly CommittedOffset[]): CommittedOffset[] {
  return offsets
    .map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
}
