import { isQueueOfBullmq } from 'dmq-wire/base/bullmq-names'
import { DmqError } from 'dmq-wire/base/errors'
import { NEW_QUEUE } from 'dmq-wire/base/queue-ranges'
import { mapSettings } from 'dmq-wire/base/queue-settings'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import type { LimitsBody } from 'dmq-wire/rest/queue-setting-schemas'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { configTexts } from '../../../shared/metadata/config-texts.ts'
import { deadLetterPrefixOf } from '../../../shared/metadata/dead-letter-topic.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { isOldQueue } from '../../../shared/metadata/old-queues.ts'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import { LIMIT_CONFIGS, LIMITS_PINNED } from '../../../shared/metadata/queue-limits.ts'
import {
  BESIDE_JOB_BYTES,
  queueLogConfig,
  queueLogNameOf,
  scheduleTargetOf,
} from '../../../shared/metadata/schedule-topic.ts'
import {
  DIRECT,
  FROM,
  LETTERS_ARE_OLDER,
  LOCKS_MAX,
  OF_BULLMQ,
  shareRulesFrom,
  shareRulesOf,
  TOPIC_IS_OLDER,
  WHERE,
} from '../../../shared/metadata/share-config.ts'
import { fromText, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import { configNumber, QUEUE_TOPIC, TAKES_DEAD_LETTERS } from '../../../shared/metadata/topic-config.ts'
import { topicDefaults } from '../../../shared/metadata/topic-defaults.ts'
import type { TopicRequest } from '../../controller/topics.ts'
import { configOf } from '../topics/update-topic.ts'
import { checkSelection, checkTopicIsMeant, checkWithoutTopic, startOf } from './subscription-plan.ts'

/** The topic's config `dmq.retention.wait.for` takes no longer name. */
const NAME_LENGTH_MAX = 200
const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

const ATTEMPTS = 'share.delivery.count.limit'
const BACKOFF_MAX = 'share.release.backoff.max.ms'
const LOCKS = 'share.partition.max.record.locks'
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
  /** True: a share group becomes this queue. */
  readonly takesOver: boolean
  /** Configs that were given with other values, and stay since they are pinned. */
  readonly keptLimits: string[]
  readonly newTopics: readonly TopicRequest[]
  readonly changedTopics: readonly { readonly topicName: string; readonly config: Config }[]
}

/** Throws if the request is wrong, or contradicts what exists. `ofShareGroup`: the topics of the share group with its name, which it takes over. */
export function planQueue(
  image: Image,
  body: CreateQueueBody,
  ofShareGroup: readonly string[],
  now: number,
): QueuePlan {
  const { name } = body
  checkKind(body, ofShareGroup)
  const ownLog = image.topic(queueLogNameOf(name))
  const before = ownConfigOf(image.cluster, { kind: 'group', name }) ?? {}
  const isQueue = before[DIRECT] === 'true'
  const topics = !isQueue ? ofShareGroup : ownLog === undefined ? [] : [topicOfQueue(image, name)]
  const stored = topics[0] ?? (ownLog?.config[QUEUE_TOPIC] || name)
  // The log of a queue without a topic stands in for that, so its permissions guard the jobs.
  const topic = body.topic === false ? queueLogNameOf(name) : (body.topic ?? stored)
  const hasNoTopic = body.topic === false || (body.topic === undefined && stored === queueLogNameOf(name))
  checkNames(name, hasNoTopic ? name : topic)
  if (hasNoTopic) checkWithoutTopic(image, body, topics)
  else checkTopic(image, name, topic, topics)
  const prefix = deadLetterPrefixOf(image)
  const takesOver = !isQueue && (topics.length > 0 || isOldQueue(before))
  const isFresh = !isQueue && !takesOver
  const isOlder = (part: string | null): boolean =>
    isFresh && ownLog === undefined && part !== null && image.topic(part) !== undefined
  if (isFresh) checkTopicIsMeant(image, body, `${prefix}${name}`)
  const asked = changesIn(before, givenConfig(image, body))
  const pinned: readonly string[] = before[LIMITS_PINNED] === 'true' ? Object.values(LIMIT_CONFIGS) : []
  const keptLimits = pinned.filter(key => key in asked)
  const changes = Object.entries(asked).filter(([key]) => !keptLimits.includes(key))
  const after: Record<string, string> = {
    ...usualConfig(name, prefix),
    ...before,
    ...Object.fromEntries(changes),
  }
  const known = image.topic(topic)
  if (!isQueue)
    Object.assign(after, {
      [DIRECT]: 'true',
      [FROM]: fromText(isFresh ? startOf(body, now) : 'shareGroup', now),
    })
  if (isFresh && !body.isBullmq) Object.assign(after, usualRetries(image, after))
  if (takesOver && !(LOCKS in asked)) Object.assign(after, locksInAll(image, name, known?.rows.length))
  // A stored maximum must not cut a first backoff that is given without one.
  if (Number(after[BACKOFF_MAX]) < (body.backoffMs ?? 0) && !(BACKOFF_MAX in givenConfig(image, body)))
    after[BACKOFF_MAX] = `${body.backoffMs}`
  checkSelection(after)
  // The delayed jobs of an older release are records of its topic, which a filter would take for events.
  if (after[WHERE] && takesOver)
    throw new DmqError(
      'INVALID_CONFIG',
      `where could drop the delayed jobs of ${name}, which is a share group. Make it a queue first, and then give where`,
    )
  if (ownLog !== undefined && (ownLog.config[QUEUE_TOPIC] || name) !== topic)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `${ownLog.name} is left from a queue with another topic than ${topic}. Delete it, or choose another name`,
    )
  const letterTopic = after[DEAD_LETTER_TOPIC] || null
  // The prefix may have changed since an older release has created the queue.
  const isStored = letterTopic === before[DEAD_LETTER_TOPIC]
  if (letterTopic === topic || (!isStored && letterTopic?.startsWith(prefix) === false))
    throw new DmqError(
      'INVALID_CONFIG',
      `${DEAD_LETTER_TOPIC} is ${letterTopic}; expected a topic other than the queue's that begins with "${prefix}"`,
    )

  checkSize(topic, body, 'partitions', known?.rows.length, isFresh)
  checkSize(topic, body, 'replicationFactor', known?.replicationFactor, isFresh)
  const defaults = topicDefaults(image)
  // With one partition, BullMQ's jobs begin in their order.
  const usualPartitions = body.isBullmq ? 1 : defaults.numPartitions
  const partitions = known?.rows.length ?? body.partitions ?? usualPartitions
  checkLimits(after)
  // A thin topic does not make the jobs and the dead letters of its queue thin.
  const replicationFactor =
    body.replicationFactor ?? Math.max(known?.replicationFactor ?? 1, defaults.replicationFactor)
  const wanted: TopicRequest[] = []
  const add = (topicName: string, numPartitions: number, config: Config): void =>
    void wanted.push({ topicName, numPartitions, replicationFactor, allowOffline: true, config })
  const ofTopic = configOf(body.topicConfig ?? {}) as Config
  const given = withJobSize(ofTopic, body, known?.config)
  /** A job that the queue takes must also fit into its schedule and its dead letter. Neither limit is lowered: jobs may wait. */
  const sizeConfigOf = (topicName: string, extraBytes: number): Config => {
    const other = image.topic(topicName)
    const asked = given[JOB_BYTES] ?? (other === undefined ? known?.config[JOB_BYTES] : undefined)
    const bytes = Math.min(2 ** 31 - 1, Number(asked) + extraBytes)
    return bytes > configNumber(other?.config ?? {}, JOB_BYTES) ? { [JOB_BYTES]: `${bytes}` } : {}
  }
  if (letterTopic !== null)
    add(letterTopic, 1, { [TAKES_DEAD_LETTERS]: 'true', ...sizeConfigOf(letterTopic, LETTER_EXTRA_BYTES) })
  const isFurther = topic !== name
  if (!hasNoTopic) add(topic, partitions, isFurther ? ofTopic : given)
  const scheduleTopic = queueLogNameOf(name)
  const schedule = image.topic(scheduleTopic)
  add(scheduleTopic, 1, {
    ...(schedule === undefined && {
      ...queueLogConfig(name),
      ...(isFurther && { [QUEUE_TOPIC]: topic }),
    }),
    ...sizeConfigOf(scheduleTopic, body.jobBytesMax === undefined ? 0 : BESIDE_JOB_BYTES.schedule),
  })
  if (schedule !== undefined && scheduleTargetOf(schedule) !== name)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `the jobs of ${name} would be stored in ${scheduleTopic}, but that topic exists and is not its log. Delete it, or choose another name`,
    )

  return {
    topic,
    letterTopic,
    scheduleTopic,
    groupConfig: changesIn(before, {
      ...after,
      ...bullmqMark(body, before, after),
      ...(topic === name && isOlder(topic) && { [TOPIC_IS_OLDER]: 'true' }),
      ...(isOlder(letterTopic) && { [LETTERS_ARE_OLDER]: 'true' }),
    }),
    takesOver,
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

/** A queue is marked before a change of its attempts can change the guess. A share group that has tracked no jobs may still become BullMQ's. */
function bullmqMark({ name, isBullmq, attempts }: CreateQueueBody, before: Config, after: Config): Config {
  const next = shareRulesFrom(after)
  if (next.isBullmq !== null) return {}
  const hasTracked = before[DIRECT] === 'true' || before['dmq.share.tracked'] === 'true'
  const old = shareRulesFrom(before)
  // The attempts that a queue had for its plain jobs are no sign of BullMQ.
  const mark = isBullmq ?? isQueueOfBullmq(name, hasTracked ? old : { ...next, deliveriesMax: attempts ?? 0 })
  // Each start of an application calls this, and must not need a write.
  return hasTracked && mark === isQueueOfBullmq(name, next) ? {} : { [OF_BULLMQ]: `${mark}` }
}

function checkKind({ name, direct, track, config }: CreateQueueBody, ofShareGroup: readonly string[]): void {
  if (direct === false || track === false || `${config?.[DIRECT]}` === 'false')
    throw new DmqError(
      'INVALID_REQUEST',
      `${track === false ? 'track' : 'direct'} is false, but every queue keeps its jobs in its own log. Leave that out. To write what the consumers of a topic see, use publish`,
    )
  if (ofShareGroup.length > 1)
    throw new DmqError(
      'INVALID_REQUEST',
      `${name} is a share group that reads ${ofShareGroup.join(' and ')}, and a queue has one topic. Choose another name`,
    )
}

/** A share group may run so many records in each partition, and a queue so many jobs in all. */
function locksInAll({ cluster }: Image, name: string, partitions = 1): Config {
  const locks = Math.min(LOCKS_MAX, partitions * shareRulesOf(cluster, name).locksMax)
  return partitions > 1 ? { [LOCKS]: `${locks}` } : {}
}

/** Returns the configs that change. Throws if the queue cannot have them. */
export function planLimits(image: Image, name: string, { isPinned, ...limits }: LimitsBody): Config {
  const before = ownConfigOf(image.cluster, { kind: 'group', name }) ?? {}
  const changes = changesIn(before, givenConfig(image, { name, ...limits }))
  if (Object.keys(changes).length > 0) checkLimits({ ...before, ...changes })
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
  if (topics.includes(queueLogNameOf(name)))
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

function checkLimits(config: Config): void {
  const perKey = Number(config['dmq.share.max.running.per.key'] ?? 0)
  if (perKey > 1 && config['dmq.share.order'] === 'key')
    throw new DmqError(
      'INVALID_CONFIG',
      `order by key runs one job of a key at a time, and the limit for each key is ${perKey}. Give the order none, or the limit 0${config[LIMITS_PINNED] === 'true' ? '. It is pinned, so only dmq queue limit changes it' : ''}`,
    )
}

/** A topic may have grown since an application was written, which creates its queue at each start. */
function checkSize(
  topic: string,
  body: CreateQueueBody,
  field: 'partitions' | 'replicationFactor',
  has: number | undefined,
  isFresh: boolean,
): void {
  const given = body[field]
  if (has !== undefined && given !== undefined && (isFresh ? given !== has : given > has))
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
    [DEAD_LETTER_TOPIC]: `${prefix}${name}`,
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

function givenConfig({ cluster }: Image, body: CreateQueueBody): Config {
  const ofTable = mapSettings('config', ({ config }, name) => [config!, body[name]] as const)
  const settings = Object.values(ofTable).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, `${value}`.trim()] as const],
  )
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
