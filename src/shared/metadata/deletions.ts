// What users have deleted on purpose. A backup cannot tell that from retention, or from a loss, unless the cluster says so.

import type { OffsetRange } from './tier.ts'

/** The cluster forgets older ones. */
export const DELETIONS_MAX = 1_000

/** A topic, records of one of its partitions, or a queue. `at`: epoch milliseconds. */
export type Deletion = { readonly at: number } & (
  | { readonly topicId: string }
  | ({ readonly topicId: string; readonly partition: number } & OffsetRange)
  | { readonly queue: string }
)

/** Returns the list, oldest first, with one more. Consumers that delete what they have read take one entry for each partition. */
export function withDeletion(known: readonly Deletion[], next: Deletion): Deletion[] {
  const replaced = known.filter(one => replaces(next, one))
  const ranges = [next, ...replaced].filter(one => 'partition' in one)
  const joined =
    'partition' in next
      ? {
          ...next,
          from: Math.min(...ranges.map(({ from }) => from)),
          to: Math.max(...ranges.map(({ to }) => to)),
        }
      : next
  return [...known.filter(one => !replaced.includes(one)), joined].slice(-DELETIONS_MAX)
}

function replaces(next: Deletion, one: Deletion): boolean {
  if ('queue' in next) return 'queue' in one && one.queue === next.queue
  if (!('partition' in next && 'partition' in one)) return false
  return (
    one.topicId === next.topicId &&
    one.partition === next.partition &&
    one.from <= next.to &&
    next.from <= one.to
  )
}
