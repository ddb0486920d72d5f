import type { Clock } from '../../../shared/io/clock.ts'
import type { Broker } from '../../broker/broker.ts'
import type { PeerClient } from '../../broker/peer-client.ts'
import type { LeaderClient } from '../../kafka-api/leader-client.ts'
import type { StorageNode } from '../../node/storage-node.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import { TopicReader } from '../../topics/topic-reader.ts'
import type { TopicRecord } from '../../topics/topic-record.ts'
import type { TopicWriter } from '../../topics/topic-writer.ts'
import type { Jobs } from '../../wiring/jobs.ts'
import type { Position } from '../rules/attempt.ts'

/** The ways of a storage node to the records and the jobs of every topic. */
export type RecordAccess = {
  readonly broker: Broker
  readonly peers: PeerClient
  readonly jobs: Jobs
  readonly client: LeaderClient
  readonly writer: TopicWriter
}

export type JobAccess = RecordAccess & { readonly node: StorageNode; readonly clock: Clock }

/** Undefined: the partition has no record there. */
export async function recordAt(
  { client }: RecordAccess,
  topic: string,
  { partition, offset }: Position,
): Promise<TopicRecord | undefined> {
  const [range] = await rangesFrom(client, topic, [partition], { kind: 'earliest' })
  if (offset < range!.start || offset >= range!.end) return undefined
  const reader = new TopicReader(client, topic, [{ partition, start: offset, end: offset + 1 }])
  return (await Array.fromAsync(reader.read())).flat()[0]
}
