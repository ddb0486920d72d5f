import assert from 'node:assert/strict'
import { findCoordinator } from '../../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { offsetCommit } from '../../../src/shared/protocol/kafka/apis/offset-commit.ts'
import type { Cluster } from '../cluster.ts'
import { RawClient } from '../kafka/raw-client.ts'
import { kafkaPort, type Reachable } from '../kafka-cluster.ts'
import { until } from '../until.ts'

/** Writes records through a metadata node. Returns their places. */
export async function produce(cluster: Cluster, topic: string, records: readonly object[]): Promise<any[]> {
  const { url } = cluster.metadata.find(({ running }) => running)!
  const body = records.map(record => JSON.stringify(record)).join('\n')
  const answer = await fetch(`${url}/api/v1/metadata/records/${topic}`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body,
  })
  const text = await answer.text()
  assert.doesNotMatch(text, /"error"/)
  return linesIn(text)
}

export async function consume(cluster: Cluster, topic: string, query = ''): Promise<any[]> {
  const answer = await fetch(`${cluster.storage[0]!.url}/api/v1/storage/records/${topic}?${query}`)
  return linesIn(await answer.text()).filter(line => 'offset' in line)
}

export function linesIn(text: string): any[] {
  return text
    .split('\n')
    .filter(Boolean)
    .map(line => JSON.parse(line))
}

/** Makes a group without members that has read up to these offsets, by partition. */
export async function commit(
  cluster: Reachable,
  groupId: string,
  topic: string,
  offsets: readonly number[],
): Promise<void> {
  const partitions = offsets.map((committedOffset, partitionIndex) => ({
    partitionIndex,
    committedOffset,
    committedLeaderEpoch: -1,
    committedMetadata: '',
  }))
  const nobody = { generationId: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
  await until(`${groupId} has committed`, async () => {
    const key = { key: groupId, keyType: 0, coordinatorKeys: [] }
    const { errorCode, port } = await askAt(await kafkaPort(cluster), findCoordinator, 3, key)
    if (errorCode !== 0) return false
    const { topics } = await askAt(port, offsetCommit, 8, {
      groupId,
      ...nobody,
      topics: [{ name: topic, partitions }],
    })
    return topics[0].partitions.every((one: any) => one.errorCode === 0)
  })
}

async function askAt(port: number, ...request: Parameters<RawClient['ask']>): Promise<any> {
  const client = await RawClient.connect(port)
  return client.ask(...request).finally(() => client.close())
}
