import { countHosts } from '../base/hosts.ts'
import { clusterNumber } from './cluster-config.ts'
import type { Image } from './image.ts'

/** Returns the size of a topic when the client gives none. It has no more replicas than there are hosts that take new ones. */
export function topicDefaults(image: Image): {
  readonly numPartitions: number
  readonly replicationFactor: number
} {
  const takers = image.brokers().filter(({ status, drain }) => status === 'ONLINE' && drain === null)
  const { config } = image.cluster
  return {
    numPartitions: clusterNumber(config, 'num.partitions'),
    replicationFactor: Math.min(
      clusterNumber(config, 'default.replication.factor'),
      Math.max(1, countHosts(takers)),
    ),
  }
}
