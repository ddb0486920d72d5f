import { clusterNumber } from '../../../metadata/cluster-config.ts'
import type { Image } from '../../../metadata/image.ts'

/** Returns the size of a topic when the client gives none. It has no more replicas than there are live brokers. */
export function topicDefaults(image: Image): {
  readonly numPartitions: number
  readonly replicationFactor: number
} {
  const live = image.brokers().filter(({ brokerId }) => image.isActive(brokerId))
  const { config } = image.cluster
  return {
    numPartitions: clusterNumber(config, 'num.partitions'),
    replicationFactor: Math.min(clusterNumber(config, 'default.replication.factor'), live.length),
  }
}
