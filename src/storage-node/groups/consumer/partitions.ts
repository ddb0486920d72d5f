/** Partitions of several topics, by the ids of the topics. Each topic has at least one partition here. */
export type Partitions = ReadonlyMap<string, ReadonlySet<number>>

export const NO_PARTITIONS: Partitions = new Map()

/** Joins lists of partitions. A topic may have several lists: clients begin a new list whenever the next partition is of another topic. */
export function partitionsOf(
  lists: Iterable<readonly [topicId: string, partitions: readonly number[]]>,
): Partitions {
  const all = new Map<string, Set<number>>()
  for (const [topicId, partitions] of lists) {
    const known = all.get(topicId)
    if (known === undefined) all.set(topicId, new Set(partitions))
    else for (const partition of partitions) known.add(partition)
  }
  return new Map([...all].filter(isThere))
}

/** Returns the partitions that are in both. */
export function common(some: Partitions, others: Partitions): Partitions {
  return filtered(some, (topicId, partition) => has(others, topicId, partition))
}

export function without(some: Partitions, others: Partitions): Partitions {
  return filtered(some, (topicId, partition) => !has(others, topicId, partition))
}

/** Returns the partitions that are in at least one of them. */
export function joined(some: Partitions, others: Partitions): Partitions {
  const topicIds = new Set([...some.keys(), ...others.keys()])
  return new Map(
    Array.from(topicIds, id => [id, new Set([...(some.get(id) ?? []), ...(others.get(id) ?? [])])] as const),
  )
}

export function filtered(
  some: Partitions,
  isWanted: (topicId: string, partition: number) => boolean,
): Partitions {
  const left = Array.from(some, ([topicId, partitions]) => {
    return [topicId, new Set([...partitions].filter(each => isWanted(topicId, each)))] as const
  })
  return new Map(left.filter(isThere))
}

export function has(some: Partitions, topicId: string, partition: number): boolean {
  return some.get(topicId)?.has(partition) === true
}

export function countOf(some: Partitions): number {
  return Iterator.from(some.values()).reduce((sum, partitions) => sum + partitions.size, 0)
}

export function areSame(some: Partitions, others: Partitions): boolean {
  return countOf(some) === countOf(others) && without(some, others).size === 0
}

function isThere([, { size }]: readonly [string, ReadonlySet<number>]): boolean {
  return size > 0
}
