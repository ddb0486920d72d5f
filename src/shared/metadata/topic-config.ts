import {
  type Checked,
  type ConfigRule,
  checkedValue,
  INT32_MAX,
  INT64_MAX,
  type IntegerRule,
  OTHER_TOPIC,
} from './config-rule.ts'
import {
  BATCH_CHECK_IS_OPTIONAL,
  FEATURES,
  QUEUES_SUBSCRIBE,
  RETENTION_COUNTS_ARRIVAL,
  SCHEMAS_ARE_REGISTERED,
  TOPICS_ARE_QUEUES,
  TOPICS_HAVE_TIERS,
  TOPICS_TAKE_ALL_CONFIGS,
  TOPICS_TAKE_KAFKAS_VALUES,
} from './features.ts'

const since = TOPICS_TAKE_ALL_CONFIGS
const integer = (min: number, max: number | bigint, usual: number | bigint): IntegerRule => ({
  type: 'integer',
  min,
  max,
  default: `${usual}`,
  since,
})

const ADDED = { since: TOPICS_TAKE_KAFKAS_VALUES, isTopicOnly: true } as const
const OFF = { type: 'choice', choices: ['true', 'false'], default: 'false', ...ADDED } as const
const REPLICAS = { type: 'replicas', list: true, default: '', ...ADDED } as const

/** A topic with this config is being copied, and takes records only from `dmq copy`. The value names its source. */
export const COPY_OF = 'dmq.copy.of'
/** If false, the leader stores compressed batches without decompressing them, unless another config needs their records. */
export const VALIDATE_COMPRESSED = 'dmq.validate.compressed.batches'
/** If true, the topic is that of DMQ's schema registry, and clients cannot write to it. */
export const OWNS_SCHEMAS = 'dmq.schema.registry'
/** Names a share group: `retention.ms` deletes no record that this group has not finished. */
export const RETENTION_WAITS_FOR = 'dmq.retention.wait.for'
/** `arrival`: `retention.ms` counts from a record's timestamp or its arrival, whichever is later. `timestamp`: as in Kafka. */
export const RETENTION_FROM = 'dmq.retention.from'
/** Names a topic: each record of this one is appended there when it is due. */
export const SCHEDULE_TARGET = 'dmq.schedule.target'
/** In the log of a queue: the topic to which it subscribes, unless that has the name of the queue. */
export const QUEUE_TOPIC = 'dmq.queue.topic'
/** In the log of a queue: the topics to which its jobs have published, with commas; `*`: too many to name. */
export const QUEUE_OUTPUTS = 'dmq.queue.outputs'
/** In a topic that `dmq copy` has restored: the id of the first topic that has had its records. */
export const LINEAGE = 'dmq.copy.lineage'
/** In such a topic: the end of each partition at its promotion, with commas. Behind those it has other records than its original. */
export const COPY_ENDS = 'dmq.copy.ends'
/** If true, share groups may write their dead letters to the topic. */
export const TAKES_DEAD_LETTERS = 'errors.deadletterqueue.group.enable'
/** If true, the old records of the topic are kept in a bucket. */
export const TIERED = 'remote.storage.enable'

const OF_SCHEMAS = { ...OFF, since: SCHEMAS_ARE_REGISTERED } as const
const STRATEGIES = ['Topic', 'Record', 'TopicRecord'].map(
  name => `io.confluent.kafka.serializers.subject.${name}NameStrategy`,
)
const STRATEGY = { ...OF_SCHEMAS, choices: STRATEGIES, default: STRATEGIES[0]! } as const

/**
 * Configs of topics: all that Apache Kafka 4.4 has, Confluent's for schemas, and those that begin with `dmq.`. Some change nothing here, and are taken because programs name
 * them when they create or copy topics. `shared/metadata/config-purposes.ts` says which, and why.
 */
export const TOPIC_CONFIG: Readonly<Record<string, ConfigRule>> = {
  'cleanup.policy': { type: 'choice', choices: ['delete', 'compact'], list: true, default: 'delete' },
  'max.message.bytes': { type: 'integer', min: 0, max: INT32_MAX, default: '1048588' },
  'message.timestamp.after.max.ms': integer(0, INT64_MAX, 3_600_000),
  'message.timestamp.before.max.ms': integer(0, INT64_MAX, INT64_MAX),
  'message.timestamp.type': {
    type: 'choice',
    choices: ['CreateTime', 'LogAppendTime'],
    default: 'CreateTime',
    since,
  },
  'min.insync.replicas': { type: 'integer', min: 1, max: INT32_MAX, default: '1' },
  'retention.bytes': { type: 'integer', min: -INT64_MAX - 1n, max: INT64_MAX, default: '-1' },
  'retention.ms': { type: 'integer', min: -1, max: INT64_MAX, default: '604800000' },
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
  'flush.messages': integer(1, INT64_MAX, 1),
  'flush.ms': integer(0, INT64_MAX, 0),
  'index.interval.bytes': integer(0, INT32_MAX, 4_096),
  'max.compaction.lag.ms': integer(1, INT64_MAX, INT64_MAX),
  'min.cleanable.dirty.ratio': { type: 'share', default: '0.5', since },
  'min.compaction.lag.ms': integer(0, INT64_MAX, 0),
  preallocate: { type: 'choice', choices: ['true', 'false'], default: 'false', since },
  'segment.index.bytes': integer(4, INT32_MAX, 10_485_760),
  'segment.jitter.ms': integer(0, INT64_MAX, 0),

  [COPY_OF]: { type: 'word', default: '', ...ADDED },
  [OWNS_SCHEMAS]: OF_SCHEMAS,
  'confluent.key.schema.validation': OF_SCHEMAS,
  'confluent.key.subject.name.strategy': STRATEGY,
  'confluent.value.schema.validation': OF_SCHEMAS,
  'confluent.value.subject.name.strategy': STRATEGY,
  [VALIDATE_COMPRESSED]: { ...OFF, default: 'true', since: BATCH_CHECK_IS_OPTIONAL },
  [RETENTION_WAITS_FOR]: { type: 'word', default: '', ...ADDED, since: TOPICS_ARE_QUEUES },
  [RETENTION_FROM]: {
    type: 'choice',
    choices: ['arrival', 'timestamp'],
    default: 'arrival',
    since: RETENTION_COUNTS_ARRIVAL,
  },
  [SCHEDULE_TARGET]: { ...OTHER_TOPIC, ...ADDED, since: TOPICS_ARE_QUEUES },
  [QUEUE_TOPIC]: { ...OTHER_TOPIC, ...ADDED, since: QUEUES_SUBSCRIBE },
  [QUEUE_OUTPUTS]: {
    type: 'pattern',
    pattern: /^(\*|[\w.,-]*)$/,
    expected: 'names of topics with commas, or *',
    default: '',
    ...ADDED,
    since: QUEUES_SUBSCRIBE,
  },
  [COPY_ENDS]: {
    type: 'pattern',
    pattern: /^(\d{1,15}(,\d{1,15})*)?$/,
    expected: 'offsets with commas',
    default: '',
    ...ADDED,
    since: QUEUES_SUBSCRIBE,
  },
  [LINEAGE]: { type: 'word', default: '', ...ADDED, since: QUEUES_SUBSCRIBE },
  [TAKES_DEAD_LETTERS]: OFF,
  'follower.replication.throttled.replicas': REPLICAS,
  'internal.segment.bytes': { ...integer(-INT32_MAX - 1, INT32_MAX, 0), ...ADDED },
  'leader.replication.throttled.replicas': REPLICAS,
  'local.retention.bytes': { ...integer(-2, INT64_MAX, -2), ...ADDED },
  'local.retention.ms': { ...integer(-2, INT64_MAX, -2), ...ADDED },
  'max.decompressed.message.bytes': { ...integer(1, INT32_MAX - 8, INT32_MAX - 8), ...ADDED },
  'remote.copy.lag.bytes': { ...integer(-1, INT64_MAX, -1), ...ADDED },
  'remote.copy.lag.ms': { ...integer(-1, INT64_MAX, 0), ...ADDED },
  'remote.log.copy.disable': OFF,
  'remote.log.delete.on.disable': OFF,
  [TIERED]: { ...OFF, choicesSince: { true: TOPICS_HAVE_TIERS } },
}

/** Rules that levels below {@link TOPICS_TAKE_KAFKAS_VALUES} have in place of today's. */
const NARROWER: ReadonlyMap<ConfigRule, ConfigRule> = new Map(
  Object.entries({
    'message.timestamp.type': { choices: ['CreateTime'] },
    'retention.bytes': { min: -1, max: Number.MAX_SAFE_INTEGER },
    'retention.ms': { max: Number.MAX_SAFE_INTEGER },
  }).map(([key, older]) => [TOPIC_CONFIG[key]!, { ...TOPIC_CONFIG[key]!, ...older }]),
)

/** Returns the keys that a cluster at this level of `metadata.version` takes. */
export function topicConfigAt(level: number): [key: string, rule: ConfigRule][] {
  return Object.entries(TOPIC_CONFIG).filter(([, rule]) => (rule.since ?? 1) <= level)
}

/** Returns the value as it is stored, or what is wrong with it. `level` is that of `metadata.version`. */
export function checkTopicConfig(
  key: string,
  value: string,
  level: number = FEATURES['metadata.version'].max,
): Checked {
  const known = topicConfigAt(level)
  const rule = known.find(([name]) => name === key)?.[1]
  if (rule !== undefined) return checkedAt(level, key, value, rule)

  const since = Object.hasOwn(TOPIC_CONFIG, key) ? TOPIC_CONFIG[key]!.since : undefined
  const keys = known.map(([name]) => name).join(', ')
  const more = since === undefined ? `known are ${keys}` : fromLevel(since)
  return { fault: `unknown topic config key ${JSON.stringify(key)}; ${more}` }
}

/** Checks a value by the rule of this level. A value that only a later level takes is refused with that level. */
export function checkedAt(level: number, key: string, value: string, rule: ConfigRule): Checked {
  const newest = checkedValue(key, value, rule, Math.max(level, TOPICS_TAKE_KAFKAS_VALUES))
  if (level >= TOPICS_TAKE_KAFKAS_VALUES) return newest
  const checked = checkedValue(key, value, NARROWER.get(rule) ?? rule, level)
  return 'fault' in checked && 'value' in newest
    ? { fault: `${checked.fault}; ${fromLevel(TOPICS_TAKE_KAFKAS_VALUES)}` }
    : checked
}

function fromLevel(level: number): string {
  return `it is taken from metadata.version ${level} on (dmq features upgrade)`
}

/** Returns the value of a numeric key: its default if the topic does not set it. */
export function configNumber(config: Readonly<Record<string, string>>, key: string): number {
  return Number(config[key] ?? TOPIC_CONFIG[key]!.default)
}

/** Returns the values of a key that takes a list. */
export function configList(config: Readonly<Record<string, string>>, key: string): string[] {
  return (config[key] ?? TOPIC_CONFIG[key]!.default).split(',').filter(value => value !== '')
}

export function uncleanElectionAllowed(config: Readonly<Record<string, string>>): boolean {
  return config['unclean.leader.election.enable'] === 'true'
}
