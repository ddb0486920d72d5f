// Releases up to 0.8 had queues whose jobs were records of a topic, handed out by a share group. The raise of the level, or a restore, marks
// their configs. The controller then makes each a queue, or leaves it a share group.

import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import type { ClusterRow } from './cluster-row.ts'
import { ownConfigOf } from './config-owners.ts'
import { QUEUES_SUBSCRIBE, supports } from './features.ts'
import type { Image } from './image.ts'
import { DIRECT, MIGRATES } from './share-config.ts'
import { hasSubscription } from './subscriptions.ts'

type Config = Readonly<Record<string, string>>

/** Each release has given these to a queue that it created, with these values or those of its user. */
const OF_EACH_QUEUE = [
  'share.auto.offset.reset',
  'share.isolation.level',
  'share.release.backoff.mode',
  'errors.deadletterqueue.copy.record.enable',
  'errors.deadletterqueue.topic.name',
]

/** For the configs of a group in an older release. */
export function isOldQueue(config: Config): boolean {
  return config[DIRECT] !== 'true' && OF_EACH_QUEUE.every(name => name in config)
}

/** True if a group is not a queue yet, and may become one. */
export function awaitsMigration({ cluster }: Pick<Image, 'cluster'>, name: string): boolean {
  const config = ownConfigOf(cluster, { kind: 'group', name }) ?? {}
  return supports(cluster, QUEUES_SUBSCRIBE) ? config[MIGRATES] === 'true' : isOldQueue(config)
}

export function groupsAwaitingMigration(image: Pick<Image, 'cluster'>): string[] {
  return (image.cluster.ownConfigs ?? []).flatMap(({ kind, name }) =>
    kind === 'group' && awaitsMigration(image, name) ? name : [],
  )
}

/**
 * Returns configs with {@link MIGRATES} exactly if they look like those of an old queue. So a backup that has them without it is of an
 * older release. The keys are sorted, as every change of a config leaves them.
 */
export function withMigrationMark({ [MIGRATES]: mark, ...config }: Config, usual: boolean): Config {
  const all = isOldQueue(config) ? { ...config, [MIGRATES]: mark ?? `${usual}` } : config
  return Object.fromEntries(Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Returns the cluster as the raise to {@link QUEUES_SUBSCRIBE} leaves it. `shareGroups` stay what they are. */
export function withOldQueuesMarked(cluster: ClusterRow, shareGroups: readonly string[]): ClusterRow {
  const ownConfigs = cluster.ownConfigs?.map(own =>
    own.kind === 'group' && isOldQueue(own.config)
      ? { ...own, config: withMigrationMark(own.config, !shareGroups.includes(own.name)) }
      : own,
  )
  return { ...cluster, ...(ownConfigs && { ownConfigs }) }
}

/** Returns why a group with the configs of a queue stays a share group; null: it becomes a queue. */
export function whyStaysShareGroup({
  topics,
  hasShareConsumers,
  hasOwnJobs,
}: {
  readonly topics: readonly string[]
  readonly hasShareConsumers: boolean
  readonly hasOwnJobs: boolean
}): string | null {
  if (topics.length !== 1) return `it reads ${topics.length} topics`
  return hasShareConsumers && !hasOwnJobs ? "Kafka's share consumers read it" : null
}

/** Returns why no job can be sent to a name, or be run there; null: it is that of a queue. */
export function whyNoQueue(image: Image, name: string): DmqError | null {
  const isQueue = hasSubscription(image, name)
  if (!supports(image.cluster, QUEUES_SUBSCRIBE) && (isQueue || awaitsMigration(image, name)))
    return new DmqError(
      'INVALID_REQUEST',
      `the queue ${name} rests until metadata.version is ${QUEUES_SUBSCRIBE}, and keeps its jobs. When all nodes have this release, run: dmq features upgrade`,
    )
  if (isQueue) return null
  if (awaitsMigration(image, name))
    return new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `the queue ${name} is being migrated, and keeps its jobs. That waits until its topics are promoted and have leaders. Try again`,
    )
  if (ownConfigOf(image.cluster, { kind: 'group', name }) === undefined) return unknownQueue(name)
  return new DmqError(
    'UNKNOWN_GROUP',
    `${JSON.stringify(name)} is a group of Kafka, and no queue: ${commandLine('group describe', [name])} shows it. To make a queue of a share group, stop its consumers, and run: ${commandLine('queue create', [name])} --yes`,
  )
}

export function unknownQueue(name: string): DmqError {
  return new DmqError(
    'UNKNOWN_GROUP',
    `there is no queue ${JSON.stringify(name)}. List the queues with: dmq queue list. Create it with: ${commandLine('queue create', [name])}`,
  )
}
