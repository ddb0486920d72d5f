// Which queues subscribe to which topic, and where they have begun.

import { commandLine } from 'dmq-wire/base/command-line'
import type { Image } from './image.ts'
import { queueLogNameOf } from './schedule-topic.ts'
import { DIRECT, FROM, KEY_BY, shareRulesOf, WHERE } from './share-config.ts'
import type { Topic } from './topic.ts'
import { COPY_ENDS, LINEAGE, QUEUE_TOPIC } from './topic-config.ts'

type Config = Readonly<Record<string, string>>

/** The first event of a subscription. `shareGroup`: the first that the queue has not finished as one. `time`: epoch milliseconds. */
export type Start =
  'earliest' | 'latest' | 'shareGroup' | { readonly time: number } | { readonly group: string }

/** Returns the config {@link FROM}. Its time tells the queue from an earlier one with its name, whose log may have been kept. */
export function fromText(start: Start, now: number): string {
  if (typeof start === 'string') return `${Math.floor(now)} ${start}`
  return `${Math.floor(now)} ${'time' in start ? `time ${Math.floor(start.time)}` : `group ${start.group}`}`
}

/** A direct queue of release 0.7 or 0.8 has no such config. */
export function startIn(from: string): Start {
  const [, kind = 'shareGroup', rest = ''] = /^\d+ (\w+) ?(.*)$/s.exec(from) ?? []
  if (kind === 'earliest' || kind === 'latest' || kind === 'shareGroup') return kind
  return kind === 'time' ? { time: Number(rest) } : { group: rest }
}

/** Returns the time of a {@link FROM}; 0: the queue is older than that config. */
export function createdAtIn(from: string): number {
  return Number(from.split(' ')[0])
}

/** True if the queue has been a share group until it got this {@link FROM}. */
export function isSwitched(from: string): boolean {
  return from !== '' && startIn(from) === 'shareGroup'
}

export function hasSubscription({ cluster }: Pick<Image, 'cluster'>, queue: string): boolean {
  return shareRulesOf(cluster, queue).subscription !== null
}

/** Returns the topic whose permissions guard the jobs of a queue: the one that it reads, or its own log if it has none. */
export function topicOfQueue(image: Image, queue: string): string {
  return (hasSubscription(image, queue) && image.topic(queueLogNameOf(queue))?.config[QUEUE_TOPIC]) || queue
}

/** True if the queue was created with `topic: false`. */
export function hasNoTopic(image: Image, queue: string): boolean {
  return topicOfQueue(image, queue) === queueLogNameOf(queue)
}

/** Undefined: it is no queue, has no topic, or that is deleted. */
export function subscribedTopicOf(image: Image, queue: string): Topic | undefined {
  return hasSubscription(image, queue) && !hasNoTopic(image, queue)
    ? image.topic(topicOfQueue(image, queue))
    : undefined
}

/** Two topics with one lineage have the same records at the same offsets. */
export function lineageOf({ id, config }: Topic): string {
  return config[LINEAGE] || id
}

/** `origin`: the ids of a cluster and a topic, as a copy has them in its config. */
export function topicIdInOrigin(origin: string): string {
  return origin.slice(origin.lastIndexOf('/') + 1)
}

/** Returns by partition the offset up to which a restored topic has the records of its lineage. */
export function restoredEndsOf({ config }: Topic): number[] {
  return config[COPY_ENDS] ? config[COPY_ENDS].split(',').map(Number) : []
}

const BY_TOPIC = new WeakMap<Image, { readonly version: number; readonly queues: Map<string, string[]> }>()

export function subscriptionsTo(image: Image, topic: string): readonly string[] {
  if (BY_TOPIC.get(image)?.version !== image.version) {
    const all = (image.cluster.ownConfigs ?? []).flatMap(({ name, config }) =>
      config[DIRECT] === 'true' && !hasNoTopic(image, name) ? name : [],
    )
    BY_TOPIC.set(image, {
      version: image.version,
      queues: Map.groupBy(all, name => topicOfQueue(image, name)),
    })
  }
  return BY_TOPIC.get(image)!.queues.get(topic) ?? []
}

/** Returns why the configs of a group cannot change like this. A subscription begins with its queue, and ends with it. */
export function subscriptionFault(group: string, before: Config, after: Config): string | null {
  if (Object.keys(after).length === 0) return null
  const wasDirect = before[DIRECT] === 'true'
  const isDirect = after[DIRECT] === 'true'
  if (wasDirect && !isDirect)
    return `${group} is a queue, and stays one. To write what the consumers of its topic see, use publish`
  // A restore of release 0.7 or 0.8 brings a queue without that config.
  const mayBegin = Object.keys(before).length === 0 || (!wasDirect && FROM in after)
  if (!mayBegin && isDirect && !wasDirect)
    return `${group} is a share group. To make a queue of it, run: ${commandLine('queue create', [group])}`
  if (!mayBegin && (before[FROM] ?? '') !== (after[FROM] ?? ''))
    return `${FROM} of ${group} is set when the queue is created, and cannot be changed. To read events again: dmq queue replay`
  if (!isDirect && (after[FROM] || after[WHERE] || after[KEY_BY]))
    return `from, where and keyBy need a queue, and ${group} is a share group`
  return null
}
