import type { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'

/** The part of a partition's state that tests of operations look at, with the names of the REST API. */
export type PartitionState = {
  readonly topic: string
  readonly id: number
  readonly leader: number | null
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

/** Returns all partitions, or those of one topic, as the controller has them. */
export async function partitionsOf(cluster: Cluster, topic?: string): Promise<PartitionState[]> {
  const { url } = await cluster.controller()
  const { status, body } = await ask('GET', `${url}/api/v1/metadata/cluster?consistency=linearizable`)
  if (status !== 200) return partitionsOf(cluster, topic)
  const topics: { topicName: string; partitions: Omit<PartitionState, 'topic'>[] }[] = body.topics
  return topics
    .filter(({ topicName }) => topic === undefined || topicName === topic)
    .flatMap(({ topicName, partitions }) => partitions.map(each => ({ topic: topicName, ...each })))
}

/** Waits until `condition` holds for every partition. On failure it shows the partitions for which it does not. */
export async function everyPartition(
  cluster: Cluster,
  what: string,
  condition: (partition: PartitionState) => boolean,
): Promise<PartitionState[]> {
  let not: PartitionState[] = []
  const all = until(what, async () => {
    const partitions = await partitionsOf(cluster)
    not = partitions.filter(partition => !condition(partition))
    return not.length === 0 ? partitions : null
  })
  return all.catch((error: Error) => {
    throw new Error(`${error.message}; not so: ${JSON.stringify(not.slice(0, 5))}`)
  })
}

/** Tells whether all replicas are in sync and the preferred one leads. */
export function isWhole({ leader, replicas, isr }: PartitionState): boolean {
  return leader === replicas[0] && isr.length === replicas.length
}

/** Returns a broker as the controller sees it. */
export async function brokerAt(cluster: Cluster, brokerId: number): Promise<any> {
  return (await ask('GET', `${(await cluster.controller()).url}/api/v1/metadata/brokers/${brokerId}`)).body
}

/** Returns each time that a broker became OFFLINE, with the reason. Its current status does not show a short absence. */
export async function lossesOf(cluster: Cluster, brokerId: number): Promise<string[]> {
  const { url } = await cluster.controller()
  const { body } = await ask('GET', `${url}/api/v1/metadata/history?broker=${brokerId}&limit=1000`)
  const entries: { text: string }[] = body.entries
  return entries.map(({ text }) => text).filter(text => text.startsWith(`broker ${brokerId} OFFLINE`))
}
