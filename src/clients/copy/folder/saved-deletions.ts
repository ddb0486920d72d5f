import type { Deletion } from '../../../shared/metadata/deletions.ts'
import type { CopiedShareGroup } from '../ends.ts'
import { type SavedTopic, startOf } from './manifest.ts'

/** Of one partition. Older ones are joined, so `--until` tells them apart no longer. */
const RANGES_MAX = 32

export type DeletedRecords = Extract<Deletion, { readonly partition: number }>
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
  const ranges = new Map<string, DeletedRecords[]>()
  for (const one of [...saved, ...told]) {
    if ('queue' in one) {
      if (queues.has(one.queue)) wholes.set(`queue ${one.queue}`, one)
    } else if ('partition' in one) {
      const partition = byId.get(one.topicId)?.partitions[one.partition]
      const key = `${one.topicId} ${one.partition}`
      if (partition !== undefined && one.to > startOf(partition))
        ranges.set(key, withRange(ranges.get(key) ?? [], one))
    } else if (byId.has(one.topicId)) wholes.set(one.topicId, one)
  }
  return [...wholes.values(), ...[...ranges.values()].flat()]
}

function withRange(known: readonly DeletedRecords[], next: DeletedRecords): DeletedRecords[] {
  const from = Math.max(next.from, known.at(-1)?.to ?? 0)
  const all = from < next.to ? [...known, { ...next, from }] : [...known]
  const joinable = all.length > RANGES_MAX ? all.findIndex((one, i) => one.to === all[i + 1]?.from) : -1
  return joinable < 0 ? all : all.toSpliced(joinable, 2, { ...all[joinable + 1]!, from: all[joinable]!.from })
}
