import { type Partitions, partitionsOf } from '../consumer/partitions.ts'

/** Up to so many pairs of a member and a partition, each member gets all partitions. */
export const PAIRS_MAX = 1_000

/** A topic, and the ids of the members that subscribe to it. */
export type SubscribedTopic = {
  readonly id: string
  readonly partitions: number
  readonly members: readonly string[]
}

/**
 * Returns the partitions of each member that has some. If all read everything, no job waits while a member is idle. In a large
 * group each job would wake too many, so there the partitions are dealt out in turn, until each member and each partition has one.
 */
export function assignShares(topics: readonly SubscribedTopic[]): Map<string, Partitions> {
  const pairs = topics.reduce((sum, { partitions, members }) => sum + partitions * members.length, 0)
  const lists = new Map<string, [topicId: string, partitions: number[]][]>()
  let turn = 0
  for (const { id, partitions, members } of topics) {
    const dealt = members.map((): number[] => [])
    if (pairs <= PAIRS_MAX) dealt.fill(Array.from({ length: partitions }, (_, i) => i))
    else
      for (let i = 0; i < Math.max(partitions, members.length); i++)
        dealt[turn++ % members.length]!.push(i % partitions)

    for (const [i, member] of members.entries()) {
      if (!lists.has(member)) lists.set(member, [])
      lists.get(member)!.push([id, dealt[i]!])
    }
  }
  return new Map(Array.from(lists, ([member, own]) => [member, partitionsOf(own)]))
}
