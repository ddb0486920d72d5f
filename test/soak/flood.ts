import type { Cluster } from '../harness/cluster.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { python, serversOf } from './copiers.ts'

const TOPIC = 'flood'
/** More than a storage node keeps in memory: the rest has to wait for its disk. */
const RECORDS = 150_000

/** Runs a producer that is faster than the disks. Returns how the stored records differ from what it has sent. */
export async function flood(cluster: Cluster): Promise<string[]> {
  await createTopic(cluster, TOPIC, { numPartitions: 1, replicationFactor: 2 })
  const { found, back } = JSON.parse(await python('flood.py', await serversOf(cluster), TOPIC, `${RECORDS}`))
  await cluster.write('DELETE', `/topics/${TOPIC}`)
  return found === RECORDS && back === 0
    ? []
    : [`${TOPIC}: ${found} of ${RECORDS} records, ${back} of them out of order`]
}
