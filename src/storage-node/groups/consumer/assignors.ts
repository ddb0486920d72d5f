import { NO_PARTITIONS, type Partitions } from './partitions.ts'
import { uniform } from './uniform.ts'

/** A member that wants partitions of some topics. */
export type Subscriber = {
  readonly id: string
  /** The topics that the member wants. Members that want the same topics must have the same object here: then they are handled as one group. */
  readonly topics: Sizes
  /** The partitions that the member was to have until now. */
  readonly before: Partitions
}

/** Number of partitions of each topic, by the topic's id. */
export type Sizes = ReadonlyMap<string, number>

/** Assigns all partitions of the topics that subscribers want. Returns the partitions that each subscriber is to have, by its id. */
export type Assignor = (subscribers: readonly Subscriber[]) => ReadonlyMap<string, Partitions>

/** Returns all topics that subscribers want. */
export function sizesOf(subscribers: readonly Subscriber[]): Sizes {
  const wishes = new Set(subscribers.map(({ topics }) => topics))
  return new Map(Array.from(wishes, topics => [...topics]).flat())
}

/**
 * Gives each member neighbouring partitions of each topic. A member gets the same numbers in all topics that have as many partitions and as many
 * readers. So records with the same key, in several topics, come to the same member.
 */
export const range: Assignor = subscribers => {
  const shares = new Map(subscribers.map(({ id }) => [id, new Map<string, ReadonlySet<number>>()]))
  for (const [topicId, size] of sizesOf(subscribers)) {
    const takers = subscribers.filter(({ topics }) => topics.has(topicId))
    for (const [i, { id }] of takers.entries()) {
      const first = Math.ceil((i * size) / takers.length)
      const end = Math.ceil(((i + 1) * size) / takers.length)
      const partitions = Array.from({ length: end - first }, (_, each) => first + each)
      if (partitions.length > 0) shares.get(id)!.set(topicId, new Set(partitions))
    }
  }
  return new Map(subscribers.map(({ id }) => [id, shares.get(id) ?? NO_PARTITIONS]))
}

/** Assignors by Kafka's names. The first one is taken if no member asks for another. */
export const ASSIGNORS: Readonly<Record<string, Assignor>> = { uniform, range }
