import assert from 'node:assert/strict'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { produce } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { batch, produceRequest, record } from '../harness/kafka/requests.ts'
import { createTopic, kafkaPort, type Reachable } from '../harness/kafka-cluster.ts'
import { allEvicted } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'

export const HOUR_MS = 3_600_000
export const TIERED = {
  'remote.storage.enable': 'true',
  'local.retention.ms': `${HOUR_MS}`,
  'retention.ms': '-1',
}

/** Starts an inner cluster with the tiered topic x. */
export async function startTiered(replicas = [1], config = {}, flags = {}) {
  const cluster = await InnerCluster.start(replicas.length, flags)
  const topicId = await createTopic(cluster, 'x', {
    assignments: [replicas],
    config: { ...TIERED, ...config },
  })
  const { bucket, expiryClock } = cluster.nodes
  const anHour = () => expiryClock.advance(HOUR_MS, () => {})
  /** Lets hours pass until that is so. */
  const inTime = (what: string, isSo: () => unknown) => until(what, () => anHour().then(isSo))
  return Object.assign(cluster, {
    topicId,
    bucket,
    anHour,
    inTime,
    evict: (topic = 'x') => allEvicted(cluster, topic, anHour),
    uploaded: () => inTime('all is uploaded', () => isUploaded(cluster)),
    keys: () => [...bucket.objects.keys()],
    /** The replica of x on a broker. */
    replicaOn: (id: number) =>
      [
        ...cluster.nodes.running.find(({ broker }) => broker.clusterView.brokerId === id)!.broker.tiers.all,
      ].find(({ hosted }) => hosted.topicId === topicId)!.hosted,
  })
}

export async function isUploaded(cluster: Reachable, topic = 'x'): Promise<boolean> {
  const { remoteEndOffset, endOffset } = await logOf(cluster, topic)
  return remoteEndOffset === endOffset
}

/** Resolves with the first finding of `dmq explain` that matches, as JSON. */
export function findingOf(
  cluster: Reachable,
  pattern: RegExp,
  meanwhile?: () => Promise<unknown>,
): Promise<string> {
  let findings: string[] = []
  return until(
    () => `${pattern} is a finding: ${findings}`,
    async () => {
      await meanwhile?.()
      findings = (await cluster.read('/explain')).body.findings.map((one: object) => JSON.stringify(one))
      return findings.find(one => pattern.test(one))
    },
  )
}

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
export async function write(
  cluster: Reachable,
  values: readonly number[],
  name = 'x',
  key: string | null = null,
): Promise<void> {
  const client = await RawClient.connect(await leaderPort(cluster, name))
  for (const value of values)
    await until(`${value} is taken`, async () => {
      const records = batch([record(`${value}`, key, Date.now())])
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
