/**
 * Input of all placement decisions: the brokers with their loads, and the replicas of each partition. It does not
 * change when the image does, so a plan may be made in several turns of the event loop.
 */
export type PlacementView = {
  /** Brokers by ascending id. */
  readonly brokers: readonly BrokerLoad[]
  /** Sorted by name. Every node numbers the rows of its table differently: nothing may depend on them. */
  readonly topics: Iterable<TopicRows> & { at(index: number): TopicRows | undefined }
  /** The replicas of a partition; while it is being reassigned, those that it will have. */
  replicas(row: number): readonly number[]
  /** Returns a test for rows: whether the broker holds a replica now. While the partition is being reassigned, replicas that come and that go count. */
  holds(brokerId: number): (row: number) => boolean
  isReassigning(row: number): boolean
}

/** Partition i lies in row `rows[i]`. */
export type TopicRows = { readonly name: string; readonly rows: readonly number[] }

export type BrokerLoad = {
  readonly brokerId: number
  readonly rack: string | null
  /** Left out: the id of its host is its own. */
  readonly hostId?: number | undefined
  /** Load that the broker is to have, in proportion to the others. */
  readonly weight: number
  /** Replicas that the broker holds or is about to hold. */
  readonly replicas: number
  /** Replicas among these that come first in their lists: the broker leads them when all brokers are well. */
  readonly leaders: number
  /** Reason why the broker gets no new replicas; null: it may. */
  readonly unavailable: Unavailable | null
}

export type Unavailable = 'OFFLINE' | 'SHUTTING_DOWN' | 'DRAINING' | 'DISK_FULL'

const WORDS: Readonly<Record<Unavailable, string>> = {
  OFFLINE: 'OFFLINE',
  SHUTTING_DOWN: 'SHUTTING_DOWN',
  DRAINING: 'DRAINING',
  DISK_FULL: 'out of disk',
}

/** Lists unavailable brokers, such as `OFFLINE: 2, 9; DRAINING: 4`; empty when all may get replicas. */
export function unavailableText(brokers: readonly BrokerLoad[]): string {
  const groups = Object.entries(WORDS).map(([unavailable, word]) => {
    const ids = brokers.filter(broker => broker.unavailable === unavailable).map(broker => broker.brokerId)
    return ids.length > 0 ? [`${word}: ${ids.join(', ')}`] : []
  })
  return groups.flat().join('; ')
}
