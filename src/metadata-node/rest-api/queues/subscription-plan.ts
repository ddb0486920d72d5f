// The settings of a new or changed queue that concern its subscription.

import { BULLMQ_DELIVERIES } from 'dmq-wire/base/bullmq-names'
import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { onTopic, type Permission } from 'dmq-wire/security/acl'
import { PAST_TIMES, parsePastTime } from '../../../shared/base/past-time.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { KEY_BY, WHERE } from '../../../shared/metadata/share-config.ts'
import type { Start } from '../../../shared/metadata/subscriptions.ts'
import { pathIn, pathsIn } from '../../../shared/where/where.ts'

export function startOf({ from = 'earliest' }: CreateQueueBody, now: number): Start {
  if (typeof from !== 'string' || from === 'earliest' || from === 'latest') return from
  const time = parsePastTime(from, now)
  if (time !== null && time <= now) return { time }
  throw new DmqError(
    'INVALID_REQUEST',
    `from is ${JSON.stringify(from)}${time === null ? '' : ', which lies ahead'}; expected earliest, latest, ${PAST_TIMES}`,
  )
}

/**
 * For a new queue. BullMQ creates one at its first use, and knows nothing of topics, so a Kafka topic has its name only by chance.
 * The topic that a deleted queue has left has the other two beside it.
 */
export function checkTopicIsMeant(image: Image, body: CreateQueueBody, letterTopic: string): void {
  const { name, topic, track, attempts } = body
  // The library of 0.8 does not say that it is BullMQ's, but only it asks for these two.
  const isBullmq = body.isBullmq ?? (track === true && attempts === BULLMQ_DELIVERIES)
  if (!isBullmq || topic !== undefined || image.topic(name) === undefined) return
  if ([queueLogNameOf(name), letterTopic].every(part => image.topic(part) !== undefined)) return
  const command = commandLine('queue create', [name], { '--attempts': BULLMQ_DELIVERIES })
  throw new DmqError(
    'TOPIC_ALREADY_EXISTS',
    `the Kafka topic ${name} exists, and a queue with that name would run its events. Give the queue another name, or a prefix. If the events are meant to be its jobs: ${command}`,
  )
}

/** `topics`: those that the queue has already. */
export function checkWithoutTopic(image: Image, body: CreateQueueBody, topics: readonly string[]): void {
  const { name } = body
  if (topics.length > 0 && !topics.includes(queueLogNameOf(name)))
    throw new DmqError(
      'INVALID_REQUEST',
      `topic is false, but the queue ${name} takes its jobs from ${topics.join(', ')}. Leave the topic out, or choose another name`,
    )
  if (image.topic(name) !== undefined)
    throw new DmqError(
      'TOPIC_ALREADY_EXISTS',
      `topic is false, but there is a topic ${name}, whose delayed records would be taken for jobs. Choose a name that no topic has`,
    )
  const ofTopic = { ...body, topicConfig: Object.keys(body.topicConfig ?? {}).length }
  const field = (['from', 'where', 'keyBy', 'partitions', 'topicConfig'] as const).find(one => ofTopic[one])
  if (field !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      `${field} is a setting of a topic, and the queue ${name} has none. Leave it out`,
    )
}

export function checkSelection(config: Readonly<Record<string, string>>): void {
  const { [WHERE]: where, [KEY_BY]: keyBy } = config
  if (where) pathsIn(where)
  if (keyBy && pathIn(keyBy) === null)
    throw new DmqError(
      'INVALID_REQUEST',
      `keyBy is ${JSON.stringify(keyBy)}; expected a field of the value, such as tenant or customer.id`,
    )
}

/** The counts of a queue would tell, one filter after the other, what its events have. So ALTER on the cluster does not stand in. */
export function permissionsForSelection(
  changes: Readonly<Record<string, string | null>>,
  topic: string,
): Permission[] {
  return changes[WHERE] || changes[KEY_BY] ? [onTopic('READ', topic)] : []
}
