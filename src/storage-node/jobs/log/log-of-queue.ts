import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { QUEUES_SUBSCRIBE, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsMigration, whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'

/** Returns the topic that has the jobs of a queue. Null: there is no such queue, or it cannot serve: {@link whyNoLog} tells. */
export function logOfQueue(image: Image, queue: string): Topic | null {
  const log = image.topic(queueLogNameOf(queue))
  if (log === undefined || scheduleTargetOf(log) !== queue || log.config[COPY_OF]) return null
  return hasSubscription(image, queue) && supports(image.cluster, QUEUES_SUBSCRIBE) ? log : null
}

/** For a name for which {@link logOfQueue} returns null. */
export function whyNoLog(image: Image, queue: string): DmqError {
  const name = queueLogNameOf(queue)
  const fault = whyNoQueue(image, queue)
  if (fault !== null) return fault
  if (image.topic(name)?.config[COPY_OF])
    return new DmqError(
      'INVALID_TOPIC',
      `${name} is being copied. Run first: ${commandLine('topic promote', [name])}`,
    )
  return new DmqError(
    'INVALID_REQUEST',
    `the queue ${queue} has no topic ${name}, which keeps its jobs. Restore that, or run: ${commandLine('queue create', [queue])}`,
  )
}

/** True if a queue that cannot serve is about to. */
export function mayGetLog(image: Image, queue: string): boolean {
  return Boolean(image.topic(queueLogNameOf(queue))?.config[COPY_OF]) || awaitsMigration(image, queue)
}
