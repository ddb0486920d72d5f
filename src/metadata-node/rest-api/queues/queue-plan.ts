import { isQueueOfBullmq } from '../../../shared/base/bullmq-names.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { NEW_QUEUE } from '../../../shared/base/queue-ranges.ts'
import { mapSettings } from '../../../shared/base/queue-settings.ts'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { configTexts } from '../../../shared/metadata/config-texts.ts'
import { letterPrefixOf } from '../../../shared/metadata/dead-letter-topic.ts'
import {
  DELETIONS_ARE_RECORDED,
  QUEUES_SUBSCRIBE,
  requireSupport,
  supports,
} from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import {
  directFault,
  LIMIT_CONFIGS,
  LIMITS_PINNED,
  queueLimitFault,
  queueLimitIn,
} from '../../../shared/metadata/queue-limits.ts'
import {
  BESIDE_JOB_BYTES,
  scheduleNameOf,
  scheduleTargetOf,
  scheduleTopicConfig,
} from '../../../shared/metadata/schedule-topic.ts'
import {
  DIRECT,
  FROM,
  OF_BULLMQ,
  shareRulesFrom,
  TOPIC_IS_OLDER,
  WHERE,
} from '../../../shared/metadata/share-config.ts'
import { fromText } from '../../../shared/metadata/subscriptions.ts'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import {
  configNumber,
  QUEUE_TOPIC,
  RETENTION_WAITS_FOR,
  TAKES_DEAD_LETTERS,
} from '../../../shared/metadata/topic-config.ts'
import { topicDefaults } from '../../../shared/metadata/topic-defaults.ts'
import type { CreateQueueBody } from '../../../shared/protocol/rest/queue-schemas.ts'
import type { LimitsBody } from '../../../shared/protocol/rest/queue-setting-schemas.ts'
import type { QueueView } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type { TopicRequest } from '../../controller/topics.ts'
import { configOf } from '../topics/update-topic.ts'
import {
  checkSelection,
  checkTopicIsMeant,
  checkWithoutTopic,
  needsCursor,
  startOf,
} from './subscription-plan.ts'

/** The topic's config `dmq.retention.wait.for` takes no longer name. */
const NAME_LENGTH_MAX = 200
const LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

const ATTEMPTS = 'share.delivery.count.limit'
const BACKOFF_MAX = 'share.release.backoff.max.ms'
const JOB_BYTES = 'max.message.bytes'
/** Room for the headers that a dead letter has beyond its job. */
const LETTER_EXTRA_BYTES = 16 * 1024

type Config = Readonly<Record<string, string>>

/** What is still to do for a queue. Configs have only the keys that change. */
export type QueuePlan = {
  readonly topic: string
  readonly letterTopic: string | null
  readonly scheduleTopic: string
  readonly groupConfig: Config
  /** Configs that were given with other values, and stay since they are pinned. */
  readonly keptLimits: string[]
  readonly newTopics: readonly TopicRequest[]
  readonly changedTopics: readonly { readonly topicName: string; readonly config: Config }[]
}

/** Throws if the request is wrong, or contradicts what exists. `topics`: those from which the queue takes jobs already. */
export function planQueue(
  image: Image,
  body: CreateQueueBody,
  topics: readonly string[],
  now: number,
): QueuePlan {
  const { name } = body
  const ownLog = image.topic(scheduleNameOf(name))
  const stored = topics.includes(name) ? name : (topics[0] ?? (ownLog?.config[QUEUE_TOPIC] || name))
  // The log of a queue without a topic stands in for that, so its permissions guard the jobs.
  const topic = body.topic === false ? scheduleNameOf(name) : (body.topic ?? stored)
  const hasNoTopic = body.topic === false || (body.topic === undefined && stored === scheduleNameOf(name))
  checkNames(name, hasNoTopic ? name : topic)
  if (hasNoTopic) checkWithoutTopic(image, body, topics)
  else checkTopic(image, name, topic, topics)
  const before = ownConfigOf(image.cluster, { kind: 'group', name }) ?? {}
  const prefix = letterPrefixOf(image)
  // Nobody can be reading a topic that does not exist.
  const isNew = topic === name && image.topic(name) === undefined && Object.keys(before).length === 0
  const isTopicOlder =
    topic === name &&
    image.topic(name) !== undefined &&
    image.topic(scheduleNameOf(name)) === undefined &&
    Object.keys(before).length === 0 &&
    supports(image.cluster, DELETIONS_ARE_RECORDED)
  const isFresh = topics.length === 0 && Object.keys(before).length === 0
  if (isFresh) checkTopicIsMeant(image, body, `${prefix}${name}`)
  const hasCursors = supports(image.cluster, QUEUES_SUBSCRIBE)
  const maySubscribe = isFresh && hasCursors
  const selects = Boolean(body.where || body.keyBy) || (isFresh && needsCursor(body.from))
  if (selects) requireSupport(image.cluster, QUEUES_SUBSCRIBE, 'where, keyBy and this from need')
  const isDirectByDefault =
    (maySubscribe || (body.direct === 'ifNew' && isNew)) && body.config?.[DIRECT] === undefined
  const direct = typeof body.direct === 'boolean' ? body.direct : isDirectByDefault || undefined
  const asked = changesIn(before, givenConfig(image, body, direct))
  const pinned: readonly string[] = before[LIMITS_PINNED] === 'true' ? Object.values(LIMIT_CONFIGS) : []
  const keptLimits = pinned.filter(key => key in asked)
  const changes = Object.entries(asked).filter(([key]) => !keptLimits.includes(key))
  const after: Record<string, string> = {
    ...usualConfig(name, prefix),
    ...before,
    ...Object.fromEntries(changes),
  }
  const subscribes = after[DIRECT] === 'true' && (topic === name || maySubscribe || FROM in before)
  if (subscribes && hasCursors && before[DIRECT] !== 'true')
    after[FROM] = fromText(isFresh ? startOf(body, now) : 'shareGroup', now)
  if (isFresh && subscribes && hasCursors && !body.isBullmq) Object.assign(after, usualRetries(image, after))
  // A stored maximum must not cut a first backoff that is given without one.
  if (Number(after[BACKOFF_MAX]) < (body.backoffMs ?? 0) && !(BACKOFF_MAX in givenConfig(image, body)))
    after[BACKOFF_MAX] = `${body.backoffMs}`
  checkSelection(after)
  // Until the queue is direct, a delayed job can still be sent, which the filter would take for an event.
  if (after[WHERE] && !isFresh && before[DIRECT] !== 'true' && subscribes)
    throw new DmqError(
      'INVALID_CONFIG',
      `where could drop the delayed jobs of ${name}, which is not direct yet. Make it direct first, and then give where`,
    )
  if (isFresh && !subscribes && needsCursor(body.from))
    throw new DmqError('INVALID_REQUEST', 'from is neither earliest nor latest, which needs a direct queue')
  if ((after['dmq.share.tracked'] === 'true' || after[DIRECT] === 'true') && topic !== name && !subscribes)
    throw new DmqError(
      'INVALID_CONFIG',
      `the queue ${name} reads the topic ${topic}, and was not created as a direct queue. So it cannot be direct, or track its jobs. Create a new queue on that topic`,
    )
  if (hasNoTopic && !subscribes)
    throw new DmqError('INVALID_REQUEST', 'topic is false, which needs a new queue that is direct')
  if (subscribes && ownLog !== undefined && (ownLog.config[QUEUE_TOPIC] || name) !== topic)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `${ownLog.name} is left from a queue with another topic than ${topic}. Delete it, or choose another name`,
    )
  const letterTopic = after[LETTER_TOPIC] || null
  if (letterTopic === topic || letterTopic?.startsWith(prefix) === false)
    throw new DmqError(
      'INVALID_CONFIG',
      `${LETTER_TOPIC} is ${letterTopic}; expected a topic other than the queue's that begins with "${prefix}"`,
    )

  const known = image.topic(topic)
  checkSize(topic, body, 'partitions', known?.rows.length)
  checkSize(topic, body, 'replicationFactor', known?.replicationFactor)
  const defaults = topicDefaults(image)
  // With one partition, BullMQ's jobs begin in their order.
  const usualPartitions = queueLimitIn(after) === null && !body.isBullmq ? defaults.numPartitions : 1
  const partitions = known?.rows.length ?? body.partitions ?? usualPartitions
  checkLimits(image, { name, config: after }, topic, partitions)
  // A thin topic does not make the jobs and the dead letters of its queue thin.
  const replicationFactor =
    body.replicationFactor ?? Math.max(known?.replicationFactor ?? 1, defaults.replicationFactor)
  const wanted: TopicRequest[] = []
  const add = (topicName: string, numPartitions: number, config: Config): void =>
    void wanted.push({ topicName, numPartitions, replicationFactor, allowOffline: true, config })
  const ofTopic = configOf(body.topicConfig ?? {}) as Config
  const given = withJobSize(ofTopic, body, known?.config)
  /** A job that the queue takes must also fit into its schedule and its dead letter. Neither limit is lowered: jobs may wait. */
  const roomIn = (topicName: string, extraBytes: number): Config => {
    const other = image.topic(topicName)
    const asked = given[JOB_BYTES] ?? (other === undefined ? known?.config[JOB_BYTES] : undefined)
    const bytes = Math.min(2 ** 31 - 1, Number(asked) + extraBytes)
    return bytes > configNumber(other?.config ?? {}, JOB_BYTES) ? { [JOB_BYTES]: `${bytes}` } : {}
  }
  if (letterTopic !== null)
    add(letterTopic, 1, { [TAKES_DEAD_LETTERS]: 'true', ...roomIn(letterTopic, LETTER_EXTRA_BYTES) })
  const isFurther = subscribes && topic !== name
  if (!hasNoTopic)
    add(topic, partitions, {
      // Retention waits for one share group. A second queue on the topic does not take that from the first.
      ...(!(subscribes && hasCursors) && {
        [RETENTION_WAITS_FOR]: known?.config[RETENTION_WAITS_FOR] ?? name,
      }),
      ...(isFurther ? ofTopic : given),
    })
  const owner = subscribes ? name : topic
  const scheduleTopic = scheduleNameOf(owner)
  const schedule = image.topic(scheduleTopic)
  add(scheduleTopic, 1, {
    ...(schedule === undefined && {
      ...scheduleTopicConfig(owner),
      ...(isFurther && { [QUEUE_TOPIC]: topic }),
    }),
    ...roomIn(scheduleTopic, body.jobBytesMax === undefined ? 0 : BESIDE_JOB_BYTES.schedule),
  })
  if (schedule !== undefined && scheduleTargetOf(schedule) !== owner)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `the scheduled jobs of ${owner} would wait in ${scheduleTopic}, but that topic exists and is not its schedule. Delete it, or choose another name`,
    )

  return {
    topic,
    letterTopic,
    scheduleTopic,
    groupConfig: changesIn(before, {
      ...after,
      ...bullmqMark(body, before, after),
      ...(isTopicOlder && { [TOPIC_IS_OLDER]: 'true' }),
    }),
    keptLimits,
    newTopics: wanted.filter(({ topicName }) => image.topic(topicName) === undefined),
    changedTopics: wanted
      .map(({ topicName, config }) => ({
        topicName,
        config: changesIn(image.topic(topicName)?.config ?? config, config),
      }))
      .filter(({ config }) => Object.keys(config).length > 0),
  }
}

/** A queue is marked before a change of its attempts can change the guess. One that tracks no jobs may still become BullMQ's. */
function bullmqMark({ name, isBullmq, attempts }: CreateQueueBody, before: Config, after: Config): Config {
  const old = shareRulesFrom(before)
  const next = shareRulesFrom(after)
  if (next.isBullmq !== null || !next.tracksAll) return {}
  // The attempts that a queue had for its plain jobs are no sign of BullMQ.
  const mark =
    isBullmq ?? isQueueOfBullmq(name, old.tracksAll ? old : { ...next, deliveriesMax: attempts ?? 0 })
  // Each start of an application calls this, and must not need a write.
  return old.tracksAll && mark === isQueueOfBullmq(name, next) ? {} : { [OF_BULLMQ]: `${mark}` }
}

/** Returns the configs that change. Throws if the queue, whose topics have so many partitions, cannot have them. */
export function planLimits(
  image: Image,
  { name, topics, partitions }: QueueView,
  { isPinned, ...limits }: LimitsBody,
): Config {
  const before = ownConfigOf(image.cluster, { kind: 'group', name }) ?? {}
  const changes = changesIn(before, givenConfig(image, { name, ...limits }))
  if (Object.keys(changes).length > 0)
    checkLimits(image, { name, config: { ...before, ...changes } }, topics.join(' and '), partitions.length)
  if (isPinned === undefined || isPinned === (before[LIMITS_PINNED] === 'true')) return changes
  return { ...changes, [LIMITS_PINNED]: `${isPinned}` }
}

function withJobSize(given: Config, { jobBytesMax }: CreateQueueBody, stored: Config = {}): Config {
  if (jobBytesMax === undefined) return given
  if (JOB_BYTES in given)
    throw new DmqError(
      'INVALID_REQUEST',
      `${JOB_BYTES} is given as jobBytesMax and as a config; give it once`,
    )
  const bytes = Math.max(jobBytesMax + BESIDE_JOB_BYTES.topic, configNumber(stored, JOB_BYTES))
  return { ...given, [JOB_BYTES]: `${bytes}` }
}

function checkNames(name: string, topic: string): void {
  for (const one of [name, topic]) {
    const fault =
      one.length > NAME_LENGTH_MAX
        ? `it has ${one.length} characters, and may have ${NAME_LENGTH_MAX}`
        : one.startsWith('__')
          ? 'names that begin with __ are those of DMQ itself'
          : topicNameFault(one)
    if (fault !== null)
      throw new DmqError('INVALID_TOPIC', `a queue and its topic cannot have this name: ${fault}`)
  }
}

/** Senders and workers look for a queue in the topic of its name first, and a worker takes the jobs of only one topic. */
function checkTopic(image: Image, name: string, topic: string, topics: readonly string[]): void {
  if (topics.includes(scheduleNameOf(name)))
    throw new DmqError(
      'INVALID_REQUEST',
      `the queue ${name} has no topic, and cannot get ${topic}. Leave the topic out, or choose another name`,
    )
  if (topics.includes(topic)) return
  const target = scheduleTargetOf(image.topic(topic) ?? { config: {} })
  if (target !== null)
    throw new DmqError(
      'INVALID_TOPIC',
      `${topic} holds the scheduled jobs of ${target}, and workers would take them before they are due. Choose another name`,
    )
  if (topics.length > 0)
    throw new DmqError(
      'INVALID_REQUEST',
      `the queue ${name} takes its jobs from ${topics.join(', ')}, not from ${topic}. Leave the topic out, or choose another name`,
    )
  if (topic !== name && image.topic(name) !== undefined)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `jobs that are sent to the queue ${name} would land in the topic ${name}, and not in ${topic}. Choose a name that no topic has`,
    )
}

function checkLimits(
  image: Image,
  queue: { readonly name: string; readonly config: Config },
  topic: string,
  partitions: number,
): void {
  const { config } = queue
  const fault = queueLimitFault(image, queue, topic, partitions) ?? directFault(queue.name, config)
  if (fault !== null) throw new DmqError('INVALID_CONFIG', fault)
  const perKey = Number(config['dmq.share.max.running.per.key'] ?? 0)
  if (perKey > 1 && config['dmq.share.order'] === 'key')
    throw new DmqError(
      'INVALID_CONFIG',
      `order by key runs one job of a key at a time, and the limit for each key is ${perKey}. Give the order none, or the limit 0${config[LIMITS_PINNED] === 'true' ? '. It is pinned, so only dmq queue limit changes it' : ''}`,
    )
}

function checkSize(
  topic: string,
  body: CreateQueueBody,
  field: 'partitions' | 'replicationFactor',
  has?: number,
): void {
  const given = body[field]
  if (has !== undefined && given !== undefined && given !== has)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `topic ${topic} exists, and its ${field === 'partitions' ? 'number of partitions' : 'replication factor'} is ${has}, not ${given}. Leave that out, or change the topic first`,
    )
}

function usualConfig(name: string, prefix: string): Config {
  return {
    'share.auto.offset.reset': 'earliest',
    'share.isolation.level': 'read_committed',
    'share.release.backoff.mode': 'exponential',
    'errors.deadletterqueue.copy.record.enable': 'true',
    [LETTER_TOPIC]: `${prefix}${name}`,
  }
}

/** They are stored, so a queue keeps them if a later release has others. Attempts that somebody has chosen also limit the stalls. */
function usualRetries({ cluster }: Image, given: Config): Config {
  const hasAttempts = ATTEMPTS in given || `group.${ATTEMPTS}` in (cluster.config ?? {})
  return {
    [BACKOFF_MAX]: `${NEW_QUEUE.backoffMaxMs}`,
    ...(!hasAttempts && {
      [ATTEMPTS]: `${NEW_QUEUE.attempts}`,
      'dmq.share.stalls.max': `${NEW_QUEUE.stallsMax}`,
    }),
    ...given,
  }
}

function givenConfig({ cluster }: Image, body: CreateQueueBody, direct?: boolean): Config {
  const ofTable = mapSettings('config', ({ config }, name) => [config!, body[name]] as const)
  const settings = [
    ...Object.values(ofTable),
    ['dmq.share.tracked', body.track] as const,
    [DIRECT, direct] as const,
  ].flatMap(([key, value]) => (value === undefined ? [] : [[key, `${value}`.trim()] as const]))
  const twice = settings.find(([key]) => body.config?.[key] !== undefined)
  if (twice !== undefined)
    throw new DmqError('INVALID_REQUEST', `${twice[0]} is given as a setting and as a config; give it once`)

  const all = [...settings, ...Object.entries(configTexts(body.config ?? {}))].map(([key, text]) => {
    const checked = checkOwnConfig('group', key, text, undefined, cluster.config)
    if ('fault' in checked) throw new DmqError('INVALID_CONFIG', checked.fault)
    return [key, checked.value!]
  })
  return Object.fromEntries(all) as Config
}

function changesIn(before: Config, after: Config): Config {
  return Object.fromEntries(Object.entries(after).filter(([key, value]) => before[key] !== value))
}
