import { type DeletedRecords, type Deletion, joinedTo } from '../../../shared/metadata/deletions.ts'
import type { CopiedShareGroup, SourceTopic } from '../ends.ts'
import { type SavedTopic, startOf } from './manifest.ts'

/** Of one partition. Older ones are joined, so `--until` tells them apart no longer. */
const RANGES_MAX = 32

type Content = {
  readonly topics: readonly SavedTopic[]
  readonly queues: ReadonlyMap<string, CopiedShareGroup>
}

export function topicIdOf({ origin }: { readonly origin: string }): string {
  return origin.slice(origin.lastIndexOf('/') + 1)
}

/**
 * Returns the deletions that a backup keeps: those of things that it has. The source joins the ranges of a partition, and forgets
 * old deletions. The backup keeps the time at which it has first heard of each part.
 */
export function savedDeletions(
  saved: readonly Deletion[],
  told: readonly Deletion[],
  { topics, queues }: Content,
): Deletion[] {
  const byId = new Map(topics.map(topic => [topicIdOf(topic), topic]))
  const wholes = new Map<string, Deletion>()
  const ranges = new Map<string, readonly DeletedRecords[]>()
  for (const one of [...saved, ...told]) {
    if ('queue' in one) {
      if (queues.has(one.queue)) wholes.set(`queue ${one.queue}`, one)
    } else if ('partition' in one) {
      const partition = byId.get(one.topicId)?.partitions[one.partition]
      const key = `${one.topicId} ${one.partition}`
      if (partition !== undefined) ranges.set(key, withRange(ranges.get(key) ?? [], one, startOf(partition)))
    } else if (byId.has(one.topicId)) wholes.set(one.topicId, one)
  }
  return [...wholes.values(), ...[...ranges.values()].flat()]
}

/** The newest range stays even if it covers no saved record: it says which deletions the backup has heard of. */
function withRange(
  known: readonly DeletedRecords[],
  next: DeletedRecords,
  start: number,
): readonly DeletedRecords[] {
  const last = known.at(-1)
  if (last !== undefined && next.at <= last.at) return known
  const from = Math.min(next.to, Math.max(next.from, last?.to ?? 0))
  const saved = known.filter(one => one.to > Math.max(start, one.from))
  return joinedTo(RANGES_MAX, [...saved, { ...next, from }])
}

/**
 * Takes back what the source has again, and no longer calls deleted: its metadata or its disks were set back. A deletion that it
 * still tells may be younger than the look at its topics.
 */
export function withoutUndone(
  saved: readonly Deletion[],
  told: readonly Deletion[],
  shown: readonly SourceTopic[],
): Deletion[] {
  const byId = new Map(shown.map(topic => [topicIdOf(topic), topic]))
  const toldAt = new Map(told.map(one => [subjectOf(one), one.at]))
  return saved.flatMap((one): Deletion[] => {
    const topic = 'queue' in one ? undefined : byId.get(one.topicId)
    if (topic === undefined || (toldAt.get(subjectOf(one)) ?? 0) >= one.at) return [one]
    if (!('partition' in one)) return []
    const log = topic.partitions[one.partition]
    if (log === undefined || log.away !== undefined) return [one]
    return [{ ...one, from: Math.min(one.from, log.start), to: Math.min(one.to, log.start) }]
  })
}

function subjectOf(one: Deletion): string {
  return 'queue' in one ? `queue ${one.queue}` : `${one.topicId} ${'partition' in one ? one.partition : ''}`
}
