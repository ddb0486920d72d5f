import { brokerNameOf } from '../../metadata/cluster-config.ts'
import type { ClusterRow } from '../../metadata/cluster-row.ts'
import { ownConfigOf } from '../../metadata/config-owners.ts'
import type { ConfigRule } from '../../metadata/config-rule.ts'
import { levelOf } from '../../metadata/features.ts'
import type { Image } from '../../metadata/image.ts'
import { MIN_INSYNC, minIsrFor } from '../../metadata/min-isr.ts'
import { topicConfigAt } from '../../metadata/topic-config.ts'
import { CONFIG_TYPE, type DescribedConfig, describedConfig, SOURCE } from './apis/describe-configs.ts'

/** Returns every config that a topic can have, also those that are not set, as they are in force at this broker for so many replicas. */
export function configsOf(
  { cluster }: Image,
  brokerId: number,
  config: Readonly<Record<string, string>>,
  replicas: number,
): DescribedConfig[] {
  // Kafka describes its internal configs only where they are set.
  const shown = topicConfigAt(levelOf(cluster)).filter(
    ([name]) => !/^(internal|dmq|confluent)\./.test(name) || name in config,
  )
  return shown.map(([name, rule]) => {
    const own = name in config ? [{ name, value: config[name]!, source: SOURCE.topic }] : []
    return configOfValues(name, typeOf(rule), [
      ...own,
      ...valuesAtBroker(cluster, brokerId, brokerNameOf(name), defaultOf(cluster, name, rule, replicas)),
    ])
  })
}

/** Returns the value that a config has if nobody sets it, for a topic with so many replicas. */
export function defaultOf(
  { features }: ClusterRow,
  name: string,
  rule: ConfigRule,
  replicas: number,
): string {
  return name === MIN_INSYNC ? `${minIsrFor({}, { features }, replicas).value}` : rule.default
}

/** Returns the values that a config has at a broker. The first one is in force. */
export function valuesAtBroker(cluster: ClusterRow, brokerId: number, name: string, usual: string) {
  const values = [
    {
      name,
      value: ownConfigOf(cluster, { kind: 'broker', name: `${brokerId}` })?.[name],
      source: SOURCE.changed,
    },
    { name, value: cluster.config?.[name], source: SOURCE.cluster },
    { name, value: usual, source: SOURCE.default },
  ]
  return values.flatMap(({ value, ...rest }) => (value === undefined ? [] : { ...rest, value }))
}

/** Describes a config by its values. The first one is in force. Without it, the next one would be. */
export function configOfValues(
  name: string,
  configType: number,
  synonyms: DescribedConfig['synonyms'],
): DescribedConfig {
  const { value, source: configSource } = synonyms[0]!
  return { ...describedConfig.initial, name, value, configSource, configType, synonyms }
}

/** Kafka's type of a topic's config. */
export function typeOf(rule: ConfigRule): number {
  if (rule.type === 'integer') return rule.max > 2 ** 31 ? CONFIG_TYPE.long : CONFIG_TYPE.int
  if (rule.type === 'share') return CONFIG_TYPE.double
  if (rule.type === 'word' || rule.type === 'pattern') return CONFIG_TYPE.string
  if (rule.list) return CONFIG_TYPE.list
  return rule.choices.includes('true') ? CONFIG_TYPE.boolean : CONFIG_TYPE.string
}
