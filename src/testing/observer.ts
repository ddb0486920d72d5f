import type { TopicPartition } from '../shared/base/topic-partition.ts'
import type { CommittedOffset, StoredRecord } from './types.ts'

/** A consumer group, as far as a test waits for it. */
export type SeenGroup = {
  readonly id: string
  readonly state: string
  readonly members: readonly SeenMember[]
  readonly offsets: readonly CommittedOffset[]
}

export type SeenMember = {
  readonly clientId: string
  /** Those that it subscribes to, or else those of its assignment. */
  readonly topics: readonly string[]
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

/** What the waits of a test look at. Nodes in a thread show it directly, and processes over REST. */
export type Observer = {
  readonly lastLogLines: string
  topicNames(): Promise<string[]>
  /** 0: there is no such topic. */
  partitionCount(topic: string): Promise<number>
  /** From `offset` on, or from the start. */
  records(partition: TopicPartition, offset?: number): Promise<StoredRecord[] | 'noLeader'>
  /** `unknown`: its coordinator is missing, or is loading its groups. */
  group(id: string): Promise<SeenGroup | 'noGroup' | 'unknown'>
  groups(): Promise<readonly SeenGroup[]>
  /** Describes running brokers that lack a change which the controller has made. */
  brokersBehind(): Promise<string[]>
  /** Describes partitions that lack a leader, or a replica on a running broker. */
  unsettledPartitions(): Promise<string[]>
  /** The offsets at which the connections of a client began to fetch. Left out: fetches cannot be seen. */
  readonly beginnings?: (clientId: string, partition: TopicPartition) => readonly number[]
}
