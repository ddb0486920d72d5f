import { requestOf } from 'dmq-wire/rest/request'
import { countHosts } from '../../shared/base/hosts.ts'
import type { Service } from '../../shared/io/services.ts'
import { SERVED_FROM, supports } from '../../shared/metadata/features.ts'
import {
  INTERNAL_REPLICAS,
  internalMinIsr,
  internalPartitions,
} from '../../shared/metadata/internal-topics.ts'
import { SCHEMAS_CONFIG, SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import { TAKES_DEAD_LETTERS } from '../../shared/metadata/topic-config.ts'
import { allowingOffline, topicDefaults } from '../../shared/metadata/topic-defaults.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { AUDIT_TOPIC } from '../../shared/security/audit-event.ts'
import type { StorageNode } from '../../storage-node/node/storage-node.ts'

/** Small, because records that are not needed any more are deleted by segments. */
const INTERNAL_SEGMENT_BYTES = 4 * 1024 * 1024

const COORDINATOR_CONFIG = { 'cleanup.policy': 'compact', 'segment.bytes': String(INTERNAL_SEGMENT_BYTES) }
const DAY_MS = 24 * 3_600_000
/** No limit in bytes: one user's flood would push out the events of others. */
const AUDIT_CONFIG = {
  'cleanup.policy': 'delete',
  'retention.ms': String(90 * DAY_MS),
  'retention.bytes': '-1',
  'segment.ms': String(DAY_MS),
}
const CONFIGS: Readonly<Record<string, object>> = {
  [AUDIT_TOPIC]: AUDIT_CONFIG,
  [SCHEMAS_TOPIC]: SCHEMAS_CONFIG,
}

/** Creates an internal topic as Kafka does. In a cluster that is just starting it does nothing until all hosts that are to have replicas have registered. */
export async function createInternalTopic(
  topicName: string,
  { image, controller }: StorageNode,
  configured: readonly Pick<Service, 'id' | 'hostId'>[],
): Promise<void> {
  if (!supports(image.cluster, SERVED_FROM)) return

  const all = image.brokers()
  const expected = configured.map(({ id, hostId }) => image.broker(id) ?? { brokerId: id, hostId })
  const replicationFactor = Math.min(INTERNAL_REPLICAS, Math.max(countHosts(expected), countHosts(all)))
  if (countHosts(all) < replicationFactor) return

  const config = {
    ...(CONFIGS[topicName] ?? COORDINATOR_CONFIG),
    'min.insync.replicas': String(internalMinIsr(replicationFactor)),
  }
  const size = { numPartitions: internalPartitions(topicName), replicationFactor, ...allowingOffline(image) }

  // If this fails, the caller asks again.
  await controller.change(requestOf(routes.createTopic, { body: { topicName, config, ...size } }))
}

/** Creates a topic for dead letters, with the size that topics have by default. If this fails, the caller asks again. */
export async function createLetterTopic(
  topicName: string,
  { image, controller }: StorageNode,
): Promise<void> {
  const body = {
    topicName,
    config: { [TAKES_DEAD_LETTERS]: 'true' },
    ...topicDefaults(image),
    ...allowingOffline(image),
  }
  await controller.change(requestOf(routes.createTopic, { body }))
}
