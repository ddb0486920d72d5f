import assert from 'node:assert/strict'
import { produce } from '../../harness/kafka/apis.ts'
import { RawClient } from '../../harness/kafka/raw-client.ts'
import { readAll } from '../../harness/kafka/read-all.ts'
import { batch, produceRequest, record } from '../../harness/kafka/requests.ts'
import { kafkaPort, type Reachable } from '../../harness/kafka-cluster.ts'
import { until } from '../../harness/until.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'

export const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

export const partitionOf = async (cluster: Reachable, topic = 'x') =>
  (await cluster.read(`/topics/${topic}`)).body.partitions[0]

/** What the leader says of its log. */
export const logOf = (cluster: Reachable, topic = 'x') =>
  until('the leader answers', async () => (await cluster.read(`/topics/${topic}/logs`)).body.partitions?.[0])

export async function leaderPort(cluster: Reachable, topic = 'x'): Promise<number> {
  const id = await until('somebody leads', async () => (await partitionOf(cluster, topic)).leader)
  return kafkaPort(
    cluster,
    cluster.storage.find(({ entry }) => entry.id === id),
  )
}

export const ledBy = (cluster: Reachable, id: number, inSync = 1) =>
  until(`broker ${id} leads, with ${inSync} in sync`, async () => {
    const { leader, isr } = await partitionOf(cluster)
    return leader === id && isr.length === inSync
  })

/** Writes each number as a batch. */
export async function write(cluster: Reachable, values: readonly number[], name = 'x'): Promise<void> {
  const client = await RawClient.connect(await leaderPort(cluster, name))
  for (const value of values)
    await until(`${value} is taken`, async () => {
      const records = batch([record(`${value}`, null, Date.now())])
      const answer = await client.ask(produce, 9, produceRequest({ name, topicId: '' }, records))
      const { errorCode } = answer.topics[0]!.partitions[0]!
      if (errorCode === KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER) return false
      assert.equal(errorCode, 0)
      return true
    })
  client.close()
}

export async function read(cluster: Reachable, topic = 'x', from = 0): Promise<number[]> {
  return readAll(await leaderPort(cluster, topic), topic, 0, from)
}
