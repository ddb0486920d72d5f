import { BROKER_CONFIG, CLUSTER_CONFIG, DECIDED_BY_TOPICS } from '../../../shared/metadata/cluster-config.ts'
import { INTERNAL_PARTITIONS } from '../../../shared/metadata/internal-topics.ts'
import { GROUP_HEARTBEAT } from '../../../shared/metadata/own-config.ts'
import { TOPIC_CONFIG } from '../../../shared/metadata/topic-config.ts'
import { topicDefaults } from '../../../shared/metadata/topic-defaults.ts'
import {
  CONFIG_TYPE,
  type DescribedConfig,
  SOURCE,
} from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import {
  configOfValues,
  defaultOf,
  typeOf,
  valuesAtBroker,
} from '../../../shared/protocol/kafka/described-configs.ts'
import type { KafkaContext } from '../handler.ts'
import { moveRateConfigs } from './move-rate.ts'

/** The release of Apache Kafka whose APIs are served. Consoles use it to decide what they offer. */
const KAFKA_RELEASE = '4.4'

/** Returns the configs of this broker, by Kafka's names. Those that the options of the process set are read-only. */
export function brokerConfigs(context: KafkaContext): DescribedConfig[] {
  const { image, brokerId } = context.broker.clusterView
  const ofTopics = DECIDED_BY_TOPICS.map(name => [name, TOPIC_CONFIG[name]!] as const)
  const { replicationFactor } = topicDefaults(image)
  const shared = [...ofTopics, ...Object.entries(CLUSTER_CONFIG)].map(([name, rule]) => {
    const values = valuesAtBroker(
      image.cluster,
      brokerId,
      name,
      defaultOf(
        image.cluster,
        name,
        name === `group.${GROUP_HEARTBEAT}` ? { ...rule, default: `${context.groups.heartbeatMs}` } : rule,
        replicationFactor,
      ),
    )
    const inForce = name === 'default.replication.factor' ? cappedAt(replicationFactor, values) : values
    return { ...configOfValues(name, typeOf(rule), inForce), readOnly: !Object.hasOwn(BROKER_CONFIG, name) }
  })
  return [...ownConfigs(context), ...moveRateConfigs(image), ...shared].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  )
}

/** Programs create topics with the factor that is described, so it must be one that the brokers can give. */
function cappedAt(replicas: number, values: DescribedConfig['synonyms']): DescribedConfig['synonyms'] {
  return values.map(one => ({ ...one, value: `${Math.min(Number(one.value), replicas)}` }))
}

function ownConfigs({
  broker: { clusterView, limits },
  disk,
  createsTopics,
  reauthMs = 0,
}: KafkaContext): DescribedConfig[] {
  const { image, brokerId } = clusterView
  const { listeners, rack } = image.broker(brokerId) ?? { listeners: [], rack: null }
  const addresses = listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join(',')

  const { boolean, int, list, long, string } = CONFIG_TYPE
  return [
    fixed('advertised.listeners', addresses, string),
    fixed('auto.create.topics.enable', `${createsTopics}`, boolean),
    fixed('broker.id', `${brokerId}`, int),
    fixed('broker.rack', rack, string),
    fixed('connections.max.reauth.ms', `${reauthMs}`, long),
    fixed('inter.broker.protocol.version', KAFKA_RELEASE, string),
    fixed('log.dirs', disk.folder, list),
    fixed('log.retention.check.interval.ms', `${limits.retentionCheckMs}`, long),
    fixed('node.id', `${brokerId}`, int),
    fixed('offsets.topic.num.partitions', `${INTERNAL_PARTITIONS}`, int),
    fixed('transaction.state.log.num.partitions', `${INTERNAL_PARTITIONS}`, int),
  ]
}

function fixed(name: string, value: string | null, configType: number): DescribedConfig {
  return { ...configOfValues(name, configType, [{ name, value, source: SOURCE.broker }]), readOnly: true }
}
