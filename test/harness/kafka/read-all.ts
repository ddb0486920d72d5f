import assert from 'node:assert/strict'
import { fetch } from '../../../src/shared/protocol/kafka/apis/fetch.ts'
import { metadata } from '../../../src/shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../src/shared/protocol/kafka/fields.ts'
import { batchBytes, lastOffsetOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../src/shared/protocol/kafka/records.ts'
import { until } from '../until.ts'
import { RawClient } from './raw-client.ts'

type Place = { readonly topic: string; readonly partition: number; readonly fetchOffset: number }

/** Returns the numbers in a partition, in the order of offsets. It begins at the node at `port`, and follows the leadership. */
export async function readAll(port: number, topic: string, partition = 0, from = 0): Promise<number[]> {
  let client = await RawClient.connect(port)
  const values: number[] = []

  for (let fetchOffset = from; ;) {
    const batches = await until(`the leader of ${topic}-${partition} answers`, async () => {
      const found = await fetched(client, { topic, partition, fetchOffset })
      if (found === null) client = await leaderNamedBy(client, topic, partition)
      return found
    })
    if (batches.length === 0) break
    for (const batch of batches) {
      values.push(...recordsIn(batch).map(({ value }) => Number(value)))
      fetchOffset = lastOffsetOf(batch) + 1
    }
  }

  client.close()
  return values
}

/** Returns a connection to the leader; the same one, if its node knows none that can be reached. */
async function leaderNamedBy(client: RawClient, topic: string, partition: number): Promise<RawClient> {
  const { brokers, topics } = await client.ask(metadata, 1, { topics: [{ name: topic }] } as never)
  const leaderId = topics[0]!.partitions.find(one => one.partitionIndex === partition)?.leaderId
  const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
  const next = leader && (await RawClient.connect(leader.port).catch(() => undefined))
  if (next !== undefined) client.close()
  return next ?? client
}

/** Returns the batches that one fetch gives, from an offset on. */
export function batchesAt(client: RawClient, place: Place): Promise<Buffer[]> {
  return until(`the leader of ${place.topic}-${place.partition} knows that it leads`, () =>
    fetched(client, place),
  )
}

/** Null: the node does not lead, or is still loading the records from its bucket. */
async function fetched(
  client: RawClient,
  { topic, partition, fetchOffset }: Place,
): Promise<Buffer[] | null> {
  const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 }
  const wanted = { partition, fetchOffset, ...epochs, partitionMaxBytes: 1_000_000 }
  const request = {
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    rackId: '',
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 1_000_000,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopics: [],
    topics: [{ name: topic, topicId: NO_UUID, partitions: [wanted] }],
  }

  const { records, errorCode, highWatermark } = (await client.ask(fetch, 11, request)).topics[0]!
    .partitions[0]!
  if (errorCode === KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER) return null
  assert.equal(errorCode, 0)

  const bytes = Buffer.concat(records as Buffer[])
  if (bytes.length === 0 && fetchOffset < highWatermark) return null
  const batches: Buffer[] = []
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at))
    batches.push(bytes.subarray(at, at + batchBytes(bytes, at)))
  return batches
}
