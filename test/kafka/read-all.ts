import assert from 'node:assert/strict'
import { fetch } from '../../src/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../src/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/protocol/kafka/fields.ts'
import { batchBytes, lastOffsetOf } from '../../src/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../src/protocol/kafka/records.ts'
import { until } from '../cluster/processes.ts'
import { RawClient } from './raw-client.ts'

/** Returns the numbers in a partition, in the order of offsets. The node at `port` must lead it. */
export async function readAll(port: number, topic: string, partition = 0): Promise<number[]> {
  const client = await RawClient.connect(port)
  const values: number[] = []

  for (let fetchOffset = 0; ; ) {
    const batches = await batchesAt(client, { topic, partition, fetchOffset })
    if (batches.length === 0) break
    for (const batch of batches) {
      values.push(...recordsIn(batch).map(({ value }) => Number(value)))
      fetchOffset = lastOffsetOf(batch) + 1
    }
  }

  client.close()
  return values
}

/** Returns the batches that one fetch gives, from an offset on. */
export async function batchesAt(
  client: RawClient,
  { topic, partition, fetchOffset }: { topic: string; partition: number; fetchOffset: number },
): Promise<Buffer[]> {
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

  const { records, errorCode } = await until(
    `the leader of ${topic}-${partition} knows that it leads`,
    async () => {
      const answer = (await client.ask(fetch, 11, request)).topics[0]!.partitions[0]!
      return answer.errorCode !== KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER && answer
    },
  )
  assert.equal(errorCode, 0)

  const bytes = Buffer.concat(records as Buffer[])
  const batches: Buffer[] = []
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at))
    batches.push(bytes.subarray(at, at + batchBytes(bytes, at)))
  return batches
}
