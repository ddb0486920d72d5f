import { CLUSTER_CONFIG, type ClusterConfig, DECIDED_BY_TOPICS } from '../../../metadata/cluster-config.ts'
import type { ConfigRule } from '../../../metadata/config-rule.ts'
import { INTERNAL_PARTITIONS } from '../../../metadata/internal-topics.ts'
import { TOPIC_CONFIG } from '../../../metadata/topic-config.ts'
import {
  CONFIG_TYPE,
  type DescribedConfig,
  describedConfig,
  SOURCE,
} from '../../../protocol/kafka/apis/describe-configs.ts'
import type { KafkaContext } from '../handler.ts'
import { moveRateConfigs } from './move-rate.ts'

/** The release of Apache Kafka whose APIs are served. Consoles use it to decide what they offer. */
const KAFKA_RELEASE = '4.0'

/**
 * Returns the configs of this broker, by Kafka's names. They are read-only here: the options of the process set them, or they are set for all
 * brokers. Only the limit for moves can be changed here, and it holds for all brokers as well.
 */
export function brokerConfigs(context: KafkaContext): DescribedConfig[] {
  const { image } = context.broker.place
  const ofTopics = DECIDED_BY_TOPICS.map(name => [name, TOPIC_CONFIG[name]!] as const)
  const shared = [...ofTopics, ...Object.entries(CLUSTER_CONFIG)].map(([name, rule]) => {
    const synonyms = valuesAtBrokers(image.cluster.config, name, rule)
    const { value, source } = synonyms[0]!
    return { ...fixed(name, value, typeOf(rule), source), synonyms }
  })
  return [...ownConfigs(context), ...moveRateConfigs(image), ...shared].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  )
}

/** Returns the values that a config has at brokers. The first one is in force. */
export function valuesAtBrokers(config: ClusterConfig | undefined, name: string, rule: ConfigRule) {
  const value = config?.[name]
  const set = value === undefined ? [] : [{ name, value, source: SOURCE.cluster }]
  return [...set, { name, value: rule.default, source: SOURCE.default }]
}

function ownConfigs({ broker: { place }, disk, createsTopics }: KafkaContext): DescribedConfig[] {
  const { image, brokerId } = place
  const { listeners, rack } = image.broker(brokerId) ?? { listeners: [], rack: null }
  const addresses = listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join(',')

  const { boolean, int, list, string } = CONFIG_TYPE
  return [
    fixed('advertised.listeners', addresses, string),
    fixed('auto.create.topics.enable', `${createsTopics}`, boolean),
    fixed('broker.id', `${brokerId}`, int),
    fixed('broker.rack', rack, string),
    fixed('inter.broker.protocol.version', KAFKA_RELEASE, string),
    fixed('log.dirs', disk.folder, list),
    fixed('node.id', `${brokerId}`, int),
    fixed('offsets.topic.num.partitions', `${INTERNAL_PARTITIONS}`, int),
    fixed('transaction.state.log.num.partitions', `${INTERNAL_PARTITIONS}`, int),
  ]
}

function fixed(
  name: string,
  value: string | null,
  configType: number,
  configSource: number = SOURCE.broker,
): DescribedConfig {
  const synonyms = [{ name, value, source: configSource }]
  return { ...describedConfig.initial, name, value, configSource, readOnly: true, configType, synonyms }
}

/** Kafka's type of a topic's config. */
export function typeOf(rule: ConfigRule): number {
  if (rule.type === 'integer') return rule.max > 2 ** 31 ? CONFIG_TYPE.long : CONFIG_TYPE.int
  if (rule.type === 'share') return CONFIG_TYPE.double
  if (rule.list) return CONFIG_TYPE.list
  return rule.choices.includes('true') ? CONFIG_TYPE.boolean : CONFIG_TYPE.string
}
