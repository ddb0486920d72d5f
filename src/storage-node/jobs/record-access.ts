import type { Clock } from '../../shared/io/clock.ts'
import type { Broker } from '../broker/broker.ts'
import type { PeerClient } from '../broker/peer-client.ts'
import type { Jobs } from '../delivery/jobs.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import type { StorageNode } from '../node/storage-node.ts'
import type { TopicWriter } from '../topics/topic-writer.ts'

/** The ways of a storage node to the records and the jobs of every topic. */
export type RecordAccess = {
  readonly broker: Broker
  readonly peers: PeerClient
  readonly jobs: Jobs
  readonly client: LeaderClient
  readonly writer: TopicWriter
}

export type JobAccess = RecordAccess & { readonly node: StorageNode; readonly clock: Clock }
