import assert from 'node:assert/strict'
import type { Cluster } from '../cluster/processes.ts'
import { patientClient } from '../kafka/kafka-cluster.ts'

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
  cluster: Cluster,
  groupId: string,
  topic: string,
  offsets: readonly number[],
): Promise<void> {
  const admin = (await patientClient(cluster)).admin()
  await admin.connect()
  await admin.setOffsets({
    groupId,
    topic,
    partitions: offsets.map((offset, partition) => ({ partition, offset: `${offset}` })),
  })
  await admin.disconnect()
}
