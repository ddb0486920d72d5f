import { countHosts, type OnHost } from '../base/hosts.ts'
import { clusterNumber } from './cluster-config.ts'
import { ABSENT_HOSTS_GET_REPLICAS, supports } from './features.ts'
import type { Image } from './image.ts'
import { INTERNAL_TOPICS } from './internal-topics.ts'
import { isRegistryTopic } from './schemas-topic.ts'
import type { Topic } from './topic.ts'

type Registered = OnHost & { readonly drain?: { readonly mode: string } | null | undefined }

/** Returns the size of a topic when the client gives none. */
export function topicDefaults(image: Image): {
  readonly numPartitions: number
  readonly replicationFactor: number
} {
  const { config } = image.cluster
  return {
    numPartitions: clusterNumber(config, 'num.partitions'),
    // A host that is down counts too. Otherwise a topic that is created during a restart would stay thin for good.
    replicationFactor: Math.min(
      clusterNumber(config, 'default.replication.factor'),
      Math.max(1, replicasMax(image.brokers())),
    ),
  }
}

/** Returns how many replicas a partition can have, since no two share a host. */
export function replicasMax(brokers: readonly Registered[]): number {
  return countHosts(brokers.filter(isStaying))
}

export function isStaying({ drain }: Registered): boolean {
  return drain?.mode !== 'DECOMMISSION'
}

/** Returns the topics that have fewer replicas than a new one would get. Internal topics are left out: they grow by themselves. */
export function thinTopics(image: Image): Topic[] {
  const { replicationFactor } = topicDefaults(image)
  const thin: Topic[] = []
  for (const name of image.topicNames) {
    const topic = image.topic(name)!
    if (topic.replicationFactor < replicationFactor && !INTERNAL_TOPICS.has(name) && !isRegistryTopic(topic))
      thin.push(topic)
  }
  return thin
}

/** Returns the field of a request for a new topic that lets it have replicas on hosts that are down, once every controller knows it. */
export function allowingOffline({ cluster }: Image): { readonly allowOffline?: true } {
  return supports(cluster, ABSENT_HOSTS_GET_REPLICAS) ? { allowOffline: true } : {}
}
