import { apiVersions } from '../../src/shared/protocol/kafka/apis/api-versions.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { RawClient } from '../../test/harness/kafka/raw-client.ts'
import { median } from './stats.ts'

const ALL = -1

/** Returns the port of the broker that leads partition 0 of a topic, and how many replicas are in sync; null: nobody leads now. */
export async function leaderOf(
  port: number,
  topic: string,
): Promise<{ readonly port: number; readonly inSync: number } | null> {
  const client = await RawClient.connect(port)
  try {
    const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
    const topics = [{ topicId: NO_UUID, name: topic }]
    const answer = await client.ask(metadata, 12, { topics, allowAutoTopicCreation: false, ...operations })
    const partition = answer.topics[0]!.partitions.find(({ partitionIndex }) => partitionIndex === 0)
    const leader = answer.brokers.find(({ nodeId }) => nodeId === partition?.leaderId)
    return leader === undefined ? null : { port: leader.port, inSync: partition!.isrNodes.length }
  } finally {
    client.close()
  }
}

/** Writes one record to partition 0, with acks=all. Resolves with the error code. */
async function writeOne(client: RawClient, topic: string): Promise<number> {
  const records = batchWith([{ key: null, value: Buffer.alloc(100, 'x') }], { timestamp: Date.now() })
  const topics = [{ name: topic, partitions: [{ index: 0, records }] }]
  const answer = await client.ask(produce, 9, { transactionalId: null, acks: ALL, timeoutMs: 5_000, topics })
  return answer.topics[0]!.partitions[0]!.errorCode
}

/** Writes one record to whoever leads now. Resolves with whether somebody took it. */
export async function isWritten(ports: readonly number[], topic: string): Promise<boolean> {
  for (const port of ports)
    try {
      const leader = await leaderOf(port, topic)
      if (leader === null) continue
      const client = await RawClient.connect(leader.port)
      const errorCode = await writeOne(client, topic).finally(() => client.close())
      if (errorCode === 0) return true
    } catch {
      // The leader is the broker that was killed, or the metadata still names it.
    }
  return false
}

/** Writes records one after the other. Returns how long one takes, and how long the smallest request: medians, in milliseconds. */
export async function acknowledgedMs(
  port: number,
  topic: string,
  count: number,
): Promise<{ readonly ms: number; readonly roundTripMs: number }> {
  const client = await RawClient.connect((await leaderOf(port, topic))!.port)
  const software = { clientSoftwareName: 'bench', clientSoftwareVersion: '1' }
  const timed = async (work: () => Promise<unknown>): Promise<number> => {
    const times: number[] = []
    for (let i = 0; i < count; i++) {
      const begun = performance.now()
      await work()
      times.push(performance.now() - begun)
    }
    return median(times)
  }

  const roundTripMs = await timed(() => client.ask(apiVersions, 3, software))
  const ms = await timed(async () => {
    const errorCode = await writeOne(client, topic)
    if (errorCode !== 0) throw new Error(`error code ${errorCode}`)
  })
  client.close()
  return { ms, roundTripMs }
}
