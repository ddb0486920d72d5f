import assert from 'node:assert/strict'
import { Cluster } from './cluster.ts'
import { ask, readFrom } from './http.ts'
import type { NodeProcess } from './node-process.ts'
import { freePorts } from './ports.ts'
import { until } from './until.ts'

const NO_DELAY = ['--group-initial-rebalance-delay-ms', '0', '--group-heartbeat-interval-ms', '200']

/** The part of a cluster that the helpers below need. */
export type Reachable = Pick<Cluster, 'read' | 'write'> & {
  readonly storage: readonly Pick<NodeProcess, 'url' | 'entry'>[]
}

/**
 * Starts metadata nodes, and storage nodes that serve Kafka's protocol. Each keeps its port when it restarts. `preloaded`: modules that the nodes
 * of each kind load first. `args` are for all nodes: sessions and elections are timed by the metadata nodes.
 */
export async function startKafkaCluster(
  storage = 1,
  args: readonly string[] = [],
  metadata = 1,
  preloaded: Readonly<Record<'metadata' | 'storage', readonly string[]>> = { metadata: [], storage: [] },
  beforeStart?: (cluster: Cluster) => Promise<void>,
  release?: string,
): Promise<Cluster> {
  const cluster = await prepareKafkaCluster(storage, args, metadata)
  for (const node of cluster.all) node.preloaded = preloaded[node.kind]
  await beforeStart?.(cluster)
  return cluster.startAll(release)
}

/** The same, without starting it. */
export async function prepareKafkaCluster(
  storage = 1,
  args: readonly string[] = [],
  metadata = 1,
): Promise<Cluster> {
  const cluster = await Cluster.prepare({ metadata, storage })
  const ports = await freePorts(storage)
  for (const [i, node] of cluster.storage.entries())
    node.ownArgs = ['--kafka-port', String(ports[i]), ...NO_DELAY, ...args]
  for (const node of cluster.metadata) node.ownArgs = args
  return cluster
}

/** Returns the port at which the storage node serves Kafka's protocol, as it is registered now. */
export async function kafkaPort(
  cluster: Reachable,
  node: Pick<NodeProcess, 'entry'> = cluster.storage[0]!,
): Promise<number> {
  return until(`storage node ${node.entry.id} is registered with its Kafka port`, async () => {
    const { status, body } = await cluster.read(`/brokers/${node.entry.id}`)
    return status === 200 && body.status === 'ONLINE' ? (body.listeners[0]?.port as number) : null
  })
}

/** Fences a broker that is killed or paused. A session that is short enough to wait for would also end for a broker that is only slow. */
export async function fence(cluster: Pick<Reachable, 'read' | 'write'>, brokerId: number): Promise<void> {
  const { brokerEpoch } = (await cluster.read(`/brokers/${brokerId}`)).body
  const heartbeat = { brokerId, brokerEpoch, timestamp: Date.now(), metadataVersion: 0, wantFence: true }
  const { status, body } = await cluster.write('POST', `/heartbeat/${brokerId}`, heartbeat)
  assert.equal(status, 200, JSON.stringify(body))
}

/** A change is answered when the broker that was asked knows it. Resolves when the others do too. `url`: a metadata node. */
export async function knownToAll(url: string): Promise<void> {
  const { brokers } = await readFrom({ url }, '/api/v1/metadata/brokers')
  const urls: string[] = brokers.map(({ host, port }: any) => `http://${host}:${port}`)
  const newest = Math.max(...(await Promise.all(urls.map(metadataVersionAt))))
  for (const one of urls)
    await until(`${one} has version ${newest}`, async () => (await metadataVersionAt(one)) >= newest)
}

/** Returns the version of a storage node's metadata; -1: it does not answer. */
export async function metadataVersionAt(url: string): Promise<number> {
  const { body } = await ask('GET', `${url}/api/v1/storage/status?partitions=false`)
  return body?.metadataVersion ?? -1
}

type TopicSpec = {
  readonly numPartitions?: number
  readonly replicationFactor?: number
  readonly assignments?: readonly (readonly number[])[]
  readonly config?: Readonly<Record<string, string>>
}

/** Creates a topic; by default with one partition that has one copy, at the first storage node. Resolves when every storage node knows the topic. */
export async function createTopic(
  cluster: Reachable,
  topicName: string,
  spec: TopicSpec = {},
): Promise<string> {
  const where =
    'numPartitions' in spec ? { replicationFactor: 1 } : { assignments: [[cluster.storage[0]!.entry.id]] }
  const answer = await cluster.write('POST', '/topics', { topicName, ...where, ...spec })
  assert.equal(answer.status, 201, JSON.stringify(answer.body))

  const version = Number(answer.headers.get('x-metadata-version'))
  for (const { url } of cluster.storage)
    await until(`${url} knows of ${topicName}`, async () => (await metadataVersionAt(url)) >= version)
  return answer.body.topicId
}
