import type { Cluster } from '../harness/cluster.ts'
import { startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'
import { startAsAfterBoot } from './boots.ts'

/** Number of partitions of each topic. */
export const PARTITIONS = 3
/** One more than a partition has replicas, so that these can move. */
const STORAGE_NODES = 4
const REPLICAS = 3

/** Timeouts that are shorter than the longest fault: nodes that stand still are noticed. */
const QUICK = ['--election-timeout-ms', '1000', '--session-timeout-ms', '6000', '--log-level', 'warn']

/** Starts a cluster of three metadata nodes and four storage nodes, with these topics and their configs. */
export async function startWithTopics(
  topics: Readonly<Record<string, object>>,
  losesPower = false,
  beforeStart?: (cluster: Cluster) => Promise<void>,
  args: readonly string[] = [],
): Promise<Cluster> {
  const cutOff = import.meta.resolve('./cut-off.ts')
  const disks = losesPower ? [import.meta.resolve('./volatile-disk.ts')] : []
  const preloaded = { metadata: [cutOff], storage: [cutOff, ...disks, import.meta.resolve('./strained.ts')] }
  const cluster = await startKafkaCluster(
    STORAGE_NODES,
    [...QUICK, ...args],
    3,
    preloaded,
    async prepared => {
      await beforeStart?.(prepared)
      if (losesPower) startAsAfterBoot(prepared)
    },
  )
  for (const [topicName, config] of Object.entries(topics)) {
    const body = { topicName, numPartitions: PARTITIONS, replicationFactor: REPLICAS, config }
    await cluster.write('POST', '/topics', body)
  }
  return cluster
}

type Partition = {
  readonly id: number
  readonly leader: number | null
  readonly replicas: readonly number[]
}

export async function partitionsOf(cluster: Cluster, topic: string): Promise<readonly Partition[]> {
  return (await cluster.read(`/topics/${topic}`)).body.partitions
}

export async function leaderOf(cluster: Cluster, topic: string, partition: number): Promise<NodeProcess> {
  return until(`somebody leads ${topic}-${partition}`, async () => {
    const { leader } = (await partitionsOf(cluster, topic))[partition]!
    return cluster.storage.find(({ entry, running }) => running && entry.id === leader)
  })
}

/** Waits until all replicas are in sync, those of groups and transactions too, and none moves. */
export async function allInSync(cluster: Cluster): Promise<void> {
  // A node that was killed stays in its ISRs until it has registered again.
  await cluster.ready()
  let state: Readonly<Record<string, number>> = {}
  await until(
    () => `all replicas are in sync: ${JSON.stringify(state)}`,
    async () => {
      const crashed = cluster.all.find(({ running }) => !running)
      if (crashed !== undefined)
        throw new Error(`${crashed.name} has crashed\n${crashed.output.slice(-5_000)}`)
      const { total, ...others } = (await cluster.read('/cluster/summary')).body.partitions
      state = others
      return Object.values(state).every(count => count === 0)
    },
  )
}
