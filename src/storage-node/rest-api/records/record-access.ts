import type { Queues } from '../../delivery/operators/queues.ts'
import type { Leaders } from '../../delivery/workers/leaders.ts'
import type { Receiver } from '../../delivery/workers/receiver.ts'
import type { LeaderClient } from '../../kafka-api/leader-client.ts'
import type { TopicWriter } from './topic-writer.ts'

/** The ways of a storage node to the records and the jobs of every topic. */
export type RecordAccess = {
  readonly client: LeaderClient
  readonly writer: TopicWriter
  readonly receiver: Receiver
  readonly leaders: Leaders
  readonly queues: Queues
}
