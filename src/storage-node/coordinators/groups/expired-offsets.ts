import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { CommittedOffset } from '../../groups/offsets.ts'
import type { ClusterTopics } from './cluster-topics.ts'
import { type GroupView, viewOf } from './group-view.ts'
import type { GroupAndOffsets } from './loaded-group.ts'
import type { WrittenGroup } from './stored-groups.ts'

/**
 * Returns a function that tells which offsets of a group nobody needs any more, by Kafka's rules (KIP-211): those of a group that has
 * had no member for long, and those of topics that its members do not read. A late commit keeps an offset too.
 *
 * @param before Epoch milliseconds: what is older has expired.
 * @param isInLog True keeps an old offset: without it the group would skip records, or read them again.
 */
export function expiryOf(
  { group, written }: GroupAndOffsets,
  topics: ClusterTopics,
  { now, before }: { readonly now: number; readonly before: number },
  isInLog: (offset: TopicPartition & CommittedOffset) => boolean,
): (offset: TopicPartition & CommittedOffset) => boolean {
  const isEmpty = group.state === 'Empty'
  const { version } = topics
  const found = isEmpty ? new Set<string>() : readTopics(viewOf({ group }, topics))
  // A pattern has not been held against all names yet.
  const read = topics.version === version ? found : null
  const emptySince = isEmpty ? lastChangeOf(written) : 0
  return offset => {
    const { topic, time, expiresAt } = offset
    if (read === null || read.has(topic)) return false
    return expiresAt === undefined
      ? Math.max(time, emptySince) < before && !isInLog(offset)
      : expiresAt <= now
  }
}

/** Returns the topics that the members read; null: this is not known, because they share out something else, or are not done with it. */
function readTopics({ type, state, members }: GroupView): ReadonlySet<string> | null {
  const isKnown =
    members.every(({ topics }) => topics.length > 0) && (type === 'consumer' || state === 'Stable')
  return isKnown ? new Set(members.flatMap(({ topics }) => topics)) : null
}

/** Returns the time since which the group has been as it is, in epoch milliseconds; 0: it has never had a member. */
export function lastChangeOf({ stored, consumer }: WrittenGroup): number {
  return Math.max(stored?.since ?? 0, consumer?.since ?? 0)
}
