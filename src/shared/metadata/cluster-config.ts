import { DEFAULT_DEAD_LETTER_PREFIX } from 'dmq-wire/base/queue-log-name'
import { type Checked, type ConfigRule, INT32_MAX, type IntegerRule, OTHER_TOPIC } from './config-rule.ts'
import {
  CONFIGS_HAVE_OWNERS,
  FEATURES,
  GROUP_BOUNDS_CAN_BE_SET,
  GROUPS_HAVE_A_SIZE,
  SHARE_GROUPS_HAVE_DEFAULTS,
  TOPICS_ARE_QUEUES,
} from './features.ts'
import { TIMING_CONFIG } from './group-timing.ts'
import { MIN_INSYNC } from './min-isr.ts'
import { SHARE_CONFIG, SHARE_DEFAULTS } from './share-config.ts'
import type { Topic } from './topic.ts'
import { checkedAt, TIERED, TOPIC_CONFIG } from './topic-config.ts'

/** Configs that hold for all brokers, by Kafka's names. Only those that were set. */
export type ClusterConfig = Readonly<Record<string, string>>

/** Brokers configure the defaults of topics under other names. Configs that are missing here have the same name. */
const BROKER_NAMES: Readonly<Record<string, string>> = {
  'cleanup.policy': 'log.cleanup.policy',
  'delete.retention.ms': 'log.cleaner.delete.retention.ms',
  'file.delete.delay.ms': 'log.segment.delete.delay.ms',
  'flush.messages': 'log.flush.interval.messages',
  'flush.ms': 'log.flush.interval.ms',
  'index.interval.bytes': 'log.index.interval.bytes',
  'max.compaction.lag.ms': 'log.cleaner.max.compaction.lag.ms',
  'max.message.bytes': 'message.max.bytes',
  'message.timestamp.after.max.ms': 'log.message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms': 'log.message.timestamp.before.max.ms',
  'message.timestamp.type': 'log.message.timestamp.type',
  'min.cleanable.dirty.ratio': 'log.cleaner.min.cleanable.ratio',
  'min.compaction.lag.ms': 'log.cleaner.min.compaction.lag.ms',
  preallocate: 'log.preallocate',
  'retention.bytes': 'log.retention.bytes',
  'retention.ms': 'log.retention.ms',
  'segment.bytes': 'log.segment.bytes',
  'segment.index.bytes': 'log.index.size.max.bytes',
  'segment.jitter.ms': 'log.roll.jitter.ms',
  'segment.ms': 'log.roll.ms',
}

/** Returns the name under which brokers configure the default of a topic's config. */
export function brokerNameOf(topicConfig: string): string {
  return BROKER_NAMES[topicConfig] ?? topicConfig
}

/** Topic configs without a default for all brokers. Each topic says for itself whether its records may be lost. */
export const DECIDED_BY_TOPICS: readonly string[] = ['unclean.leader.election.enable']
const DEFAULTS_OF_TOPICS = Object.keys(TOPIC_CONFIG).filter(
  name => !DECIDED_BY_TOPICS.includes(name) && TOPIC_CONFIG[name]!.isTopicOnly !== true,
)

export const integer = (min: number, max: number, usual: number): IntegerRule => ({
  type: 'integer',
  min,
  max,
  default: `${usual}`,
})

export const CREATES_LETTER_TOPICS = 'errors.deadletterqueue.auto.create.topics.enable'
export const DEAD_LETTER_PREFIX = 'errors.deadletterqueue.topic.name.prefix'

/** Configs that can be set for all brokers while they run. */
export const CLUSTER_CONFIG: Readonly<Record<string, ConfigRule>> = {
  'default.replication.factor': integer(1, 30, 3),
  [CREATES_LETTER_TOPICS]: {
    type: 'choice',
    choices: ['false', 'true'],
    default: 'false',
    since: TOPICS_ARE_QUEUES,
  },
  [DEAD_LETTER_PREFIX]: {
    ...OTHER_TOPIC,
    expected: 'the beginning of the names of topics, other than __',
    default: DEFAULT_DEAD_LETTER_PREFIX,
    since: TOPICS_ARE_QUEUES,
  },
  ...TIMING_CONFIG,
  'group.max.session.timeout.ms': integer(1, INT32_MAX, 1_800_000),
  'group.max.size': { ...integer(1, INT32_MAX, INT32_MAX), since: GROUPS_HAVE_A_SIZE },
  'group.min.session.timeout.ms': integer(1, INT32_MAX, 6_000),
  'group.share.max.share.sessions': { ...integer(1, 100_000, 2_000), since: TOPICS_ARE_QUEUES },
  'group.share.max.size': { ...integer(1, 1_000, 200), since: TOPICS_ARE_QUEUES },
  ...Object.fromEntries(
    Object.entries(SHARE_DEFAULTS).map(([name, ofGroup]) => [
      name,
      { ...SHARE_CONFIG[ofGroup], since: SHARE_GROUPS_HAVE_DEFAULTS },
    ]),
  ),
  'num.partitions': integer(1, 10_000, 1),
  // Offsets are written in Kafka's format, which has 15 bits for the length.
  'offset.metadata.max.bytes': integer(0, 2 ** 15 - 1, 4_096),
  'offsets.retention.minutes': integer(1, INT32_MAX, 10_080),
  'transaction.max.timeout.ms': integer(1, INT32_MAX, 900_000),
  ...Object.fromEntries(DEFAULTS_OF_TOPICS.map(name => [brokerNameOf(name), TOPIC_CONFIG[name]!])),
  [MIN_INSYNC]: { ...TOPIC_CONFIG[MIN_INSYNC]!, since: CONFIGS_HAVE_OWNERS },
}

/** Configs that one broker can have for itself. All replicas of a partition must agree on the other defaults of topics. */
export const BROKER_CONFIG: Readonly<Record<string, ConfigRule>> = Object.fromEntries(
  DEFAULTS_OF_TOPICS.filter(name => name !== MIN_INSYNC && name !== 'cleanup.policy').map(name => [
    brokerNameOf(name),
    TOPIC_CONFIG[name]!,
  ]),
)

/** Returns the value as it is stored, or what is wrong with it. Null stays null: the config gets its default again. */
export function checkClusterConfig(
  name: string,
  value: string | null,
  level: number = FEATURES['metadata.version'].max,
): Checked | { readonly value: null } {
  // The defaults of share groups are older than the bounds, and have Kafka's ranges until then.
  const rules =
    level >= GROUP_BOUNDS_CAN_BE_SET && Object.hasOwn(TIMING_CONFIG, name) ? TIMING_CONFIG : CLUSTER_CONFIG
  const rule = Object.hasOwn(rules, name) ? rules[name] : undefined
  if (rule !== undefined) return value === null ? { value } : checkedAt(level, name, value, rule)
  const names = Object.keys(CLUSTER_CONFIG).sort().join(', ')
  return { fault: `${JSON.stringify(name)} cannot be set for all brokers; what can is ${names}` }
}

/** Returns the changes as text, such as `num.partitions=6, log.retention.ms is its default again`. */
export function configChangesText(config: Readonly<Record<string, string | null>>): string {
  return Object.entries(config)
    .map(([key, value]) => (value === null ? `${key} is its default again` : `${key}=${value}`))
    .join(', ')
}

/** Returns the value of a numeric config: its default if nobody has set it. */
export function clusterNumber(config: ClusterConfig | undefined, name: string): number {
  return Number(config?.[name] ?? CLUSTER_CONFIG[name]!.default)
}

/** Returns the configs in force for a topic: its own, and for the others those that are set for all brokers. */
export function topicConfigUnder(
  config: ClusterConfig | undefined,
  topic: Pick<Topic, 'config'>,
): Topic['config'] {
  if (config === undefined) return topic.config
  const usual = DEFAULTS_OF_TOPICS.flatMap(name => {
    const value = config[brokerNameOf(name)]
    return value === undefined ? [] : [[name, value] as const]
  })
  // A default for all brokers must not turn a tiered topic into a compacted one.
  const fixed = topic.config[TIERED] === 'true' ? { 'cleanup.policy': 'delete' } : {}
  return { ...Object.fromEntries(usual), ...fixed, ...topic.config }
}
