import {
  type Checked,
  type ConfigRule,
  checkedValue,
  INT32_MAX,
  INT64_MAX,
  type IntegerRule,
} from './config-rule.ts'
import { FEATURES, TOPICS_TAKE_ALL_CONFIGS } from './features.ts'

const since = TOPICS_TAKE_ALL_CONFIGS
const integer = (min: number, max: number | bigint, usual: number | bigint): IntegerRule => ({
  type: 'integer',
  min,
  max,
  default: `${usual}`,
  since,
})

/**
 * Configs of topics. The first group does what it does in Kafka. The others are accepted because programs name them when they create topics, but
 * they change nothing: `docs/kafka.md` says why for each.
 */
export const TOPIC_CONFIG: Readonly<Record<string, ConfigRule>> = {
  'cleanup.policy': { type: 'choice', choices: ['delete', 'compact'], list: true, default: 'delete' },
  'max.message.bytes': { type: 'integer', min: 0, max: INT32_MAX, default: '1048588' },
  'message.timestamp.after.max.ms': integer(0, INT64_MAX, 3_600_000),
  'message.timestamp.before.max.ms': integer(0, INT64_MAX, INT64_MAX),
  'message.timestamp.type': { type: 'choice', choices: ['CreateTime'], default: 'CreateTime', since },
  'min.insync.replicas': { type: 'integer', min: 1, max: INT32_MAX, default: '1' },
  'retention.bytes': { type: 'integer', min: -1, max: Number.MAX_SAFE_INTEGER, default: '-1' },
  'retention.ms': { type: 'integer', min: -1, max: Number.MAX_SAFE_INTEGER, default: '604800000' },
  'segment.bytes': { type: 'integer', min: 14, max: INT32_MAX, default: '1073741824' },
  'segment.ms': integer(1, INT64_MAX, 604_800_000),
  'unclean.leader.election.enable': { type: 'choice', choices: ['true', 'false'], default: 'false' },

  'compression.gzip.level': integer(-1, 9, -1),
  'compression.lz4.level': integer(1, 17, 9),
  'compression.type': {
    type: 'choice',
    choices: ['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'],
    default: 'producer',
  },
  'compression.zstd.level': integer(-131_072, 22, 3),
  'delete.retention.ms': integer(0, INT64_MAX, 86_400_000),
  'file.delete.delay.ms': integer(0, INT64_MAX, 60_000),
  'flush.messages': integer(1, INT64_MAX, INT64_MAX),
  'flush.ms': integer(0, INT64_MAX, INT64_MAX),
  'index.interval.bytes': integer(0, INT32_MAX, 4_096),
  'max.compaction.lag.ms': integer(1, INT64_MAX, INT64_MAX),
  'min.cleanable.dirty.ratio': { type: 'share', default: '0.5', since },
  'min.compaction.lag.ms': integer(0, INT64_MAX, 0),
  preallocate: { type: 'choice', choices: ['true', 'false'], default: 'false', since },
  'segment.index.bytes': integer(4, INT32_MAX, 10_485_760),
  'segment.jitter.ms': integer(0, INT64_MAX, 0),
}

/** Returns the keys that a cluster at this level of `metadata.version` takes. */
export function topicConfigAt(level: number): [key: string, rule: ConfigRule][] {
  return Object.entries(TOPIC_CONFIG).filter(([, rule]) => (rule.since ?? 1) <= level)
}

/** Returns the value in its one written form, or what is wrong with it. `level` is that of `metadata.version`. */
export function checkTopicConfig(
  key: string,
  value: string,
  level: number = FEATURES['metadata.version'].max,
): Checked {
  const known = topicConfigAt(level)
  const rule = known.find(([name]) => name === key)?.[1]
  if (rule === undefined) {
    const keys = known.map(([name]) => name).join(', ')
    return { fault: `unknown topic config key ${JSON.stringify(key)}; known are ${keys}` }
  }
  return checkedValue(key, value, rule)
}

/** Returns the value of a numeric key: its default if the topic does not set it. */
export function configNumber(config: Readonly<Record<string, string>>, key: string): number {
  return Number(config[key] ?? TOPIC_CONFIG[key]!.default)
}

/** Returns the values of a key that takes a list. */
export function configList(config: Readonly<Record<string, string>>, key: string): string[] {
  return (config[key] ?? TOPIC_CONFIG[key]!.default).split(',').filter(value => value !== '')
}

const SAFE_REPLICAS = 3

/**
 * Returns the configs that a new topic gets where its creator sets none. With three replicas one may be down, and what is acknowledged is still
 * on two disks.
 */
export function newTopicConfig(replicationFactor: number): Readonly<Record<string, string>> {
  return replicationFactor >= SAFE_REPLICAS ? { 'min.insync.replicas': '2' } : {}
}

export function minInsyncReplicas(config: Readonly<Record<string, string>>): number {
  return Number(config['min.insync.replicas'] ?? 1)
}

export function uncleanElectionAllowed(config: Readonly<Record<string, string>>): boolean {
  return config['unclean.leader.election.enable'] === 'true'
}
