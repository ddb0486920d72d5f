import { type Broker, diskHistoryOf, registrationOf } from '../../metadata/broker.ts'
import type { ClusterRow } from '../../metadata/cluster-row.ts'
import { supportsAll } from '../../metadata/features.ts'
import type { Image } from '../../metadata/image.ts'
import { MIN_INSYNC, minIsrFor } from '../../metadata/min-isr.ts'
import { removingReplicas, settledReplicas } from '../../metadata/reassignment.ts'
import { maskOf, membersOf } from '../../metadata/replication.ts'
import type { Partition } from '../../metadata/table/partition-table.ts'
import type { Topic } from '../../metadata/topic.ts'
import { withoutVerifiers } from '../../security/user.ts'
import type { PartitionView, TopicView } from './schemas.ts'

/** The image, as the REST contract shows it. It is complete: `readImage` builds an equal image from it. */
export type ImageView = Omit<ReturnType<typeof renderImage>, 'cluster'> & { readonly cluster?: ClusterRow }

export function renderPartition(image: Pick<Image, 'isActive'>, partition: Partition): PartitionView {
  const { id, leader, leaderEpoch, partitionEpoch, replicas, createdAt, modifiedAt, lastKnownLeader } =
    partition
  return {
    id,
    leader,
    leaderEpoch,
    partitionEpoch,
    replicas: [...replicas],
    isr: membersOf(replicas, partition.isr),
    elr: membersOf(replicas, partition.elr),
    lastKnownLeader,
    offlineReplicas: replicas.filter(brokerId => !image.isActive(brokerId)),
    addingReplicas: membersOf(replicas, partition.reassignment?.adding ?? 0),
    removingReplicas: removingReplicas(partition),
    reassignment: reassignmentView(partition),
    createdAt,
    modifiedAt,
  }
}

function reassignmentView({ reassignment }: Partition) {
  if (reassignment === null) return null
  const { target, cause, startedAt, waiting } = reassignment
  return { target: [...target], cause, startedAt, ...(waiting ? { waiting } : {}) }
}

export function renderTopic(image: Image, topic: Topic): TopicView {
  return {
    ...renderTopicRow(topic),
    partitions: image.partitionsOf(topic).map(partition => renderPartition(image, partition)),
  }
}

export function renderTopicRow({ name, id, config, replicationFactor, createdAt, modifiedAt, rows }: Topic) {
  return {
    topicName: name,
    topicId: id,
    numPartitions: rows.length,
    replicationFactor,
    config,
    createdAt,
    modifiedAt,
  }
}

/** Shows a topic to users. Programs read a minimum of 2 from `config`, whether it is stored or the default. No image is built from this. */
export function describeTopicRow(
  image: Pick<Image, 'cluster' | 'partition'>,
  topic: Topic,
): Omit<TopicView, 'partitions'> {
  const { value, source } = minIsrFor(topic.config, image.cluster, settledReplicas(image, topic))
  const byDefault = source === 'default' && value > 1 ? { [MIN_INSYNC]: `${value}` } : {}
  return { ...renderTopicRow(topic), config: { ...byDefault, ...topic.config }, ownConfig: topic.config }
}

/** Shows no verifier. So a storage node gets the image in this form only while there are no users. */
export function renderImage(image: Image) {
  const security = image.security.rows()
  return {
    version: image.version,
    stateHash: image.stateHash,
    timestamp: image.time,
    cluster: image.cluster,
    ...(security.length === 0 ? {} : { security: withoutVerifiers(security) }),
    brokers: image.brokers(),
    topics: image.topicNames.map(name => renderTopic(image, image.topic(name)!)),
    ...(image.tiers.isEmpty ? {} : { tiers: image.tiers.all() }),
  }
}

/** Builds `image`, which is empty, from a rendered one. The caller compares the state hashes. */
export function readImage(image: Image, view: ImageView): void {
  // The REST contract has no `cluster`, and neither have the first copies on disk.
  if (view.cluster !== undefined) image.putCluster(checked(view.cluster))
  image.putSecurity(view.security ?? [])
  for (const broker of view.brokers) image.putBroker(brokerOf(broker))
  for (const topic of view.topics) {
    const { topicName: name, topicId: id, config, replicationFactor, createdAt, modifiedAt } = topic
    const partitions = topic.partitions.map(partition => partitionOf(id, partition))
    image.addTopic({ name, id, config, replicationFactor, createdAt, modifiedAt }, partitions)
  }
  for (const tier of view.tiers ?? []) image.putTier(tier)
  if (view.version > 0) image.advance(view.version, view.timestamp)
}

function checked(cluster: ClusterRow): ClusterRow {
  if (supportsAll(cluster.features)) return cluster
  throw new Error(`it is at levels ${JSON.stringify(cluster.features)}: upgrade this node`)
}

/** Returns the fields in their fixed order, without those that a newer release may have added. */
function brokerOf(broker: Broker): Broker {
  const { status, statusReason, statusSince, drain, brokerEpoch, registeredAt, modifiedAt } = broker
  const state = { status, statusReason, statusSince, drain, brokerEpoch, registeredAt, modifiedAt }
  return {
    ...registrationOf(broker),
    ...state,
    ...diskHistoryOf(broker),
    ...(broker.fault === undefined ? {} : { fault: broker.fault }),
  }
}

function partitionOf(topicId: string, view: PartitionView): Partition {
  const { id, leader, leaderEpoch, partitionEpoch, replicas, lastKnownLeader, createdAt, modifiedAt } = view
  const isr = maskOf(replicas, brokerId => view.isr.includes(brokerId))
  const elr = maskOf(replicas, brokerId => view.elr.includes(brokerId))
  const adding = maskOf(replicas, brokerId => view.addingReplicas.includes(brokerId))

  return {
    topicId,
    id,
    leader,
    leaderEpoch,
    partitionEpoch,
    replicas,
    reassignment: view.reassignment === null ? null : { ...view.reassignment, adding },
    isr,
    elr,
    lastKnownLeader,
    createdAt,
    modifiedAt,
  }
}
