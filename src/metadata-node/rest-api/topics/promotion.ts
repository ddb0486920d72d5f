import { DmqError } from 'dmq-wire/base/errors'
import { requestOf } from 'dmq-wire/rest/request'
import { QUEUES_SUBSCRIBE, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { subscriptionsTo, topicIdInOrigin } from '../../../shared/metadata/subscriptions.ts'
import { COPY_ENDS, COPY_OF, LINEAGE, QUEUE_TOPIC } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askLeaders, askStorage } from '../../node/storage-requests.ts'
import type { Context } from '../context.ts'

/**
 * Resolves with the configs that a copy gets if these changes promote it. It has another id than its original, so without its lineage its
 * queues would read it from its start. Without its ends, one that had read further would skip the new records at those offsets.
 */
export async function configsAtPromotion(
  context: Context,
  name: string,
  changes: Readonly<Record<string, string | null>>,
): Promise<Record<string, string>> {
  const { image } = context.metadata
  const topic = image.topic(name)
  const origin = topic?.config[COPY_OF]
  if (!origin || !(COPY_OF in changes) || changes[COPY_OF] || !hasQueueLog(image, name)) return {}
  const all = Array.from(topic.rows, (_, partition) => ({ topic: name, partition }))
  const answers = await askLeaders(context, all, (leader, partitions) =>
    askStorage(context, leader, requestOf(routes.positions, { body: { partitions } })),
  )
  const positions = answers.flatMap(one => one.positions).sort((a, b) => a.partition - b.partition)
  if (positions.length < all.length)
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `not all partitions of ${name} tell where they end, which its queues need; try again`,
    )
  return {
    [LINEAGE]: topic.config[LINEAGE] || topicIdInOrigin(origin),
    [COPY_ENDS]: positions.map(({ end }) => end).join(),
  }
}

/** A log may be restored without the configs of its queue. Its cursor counts again once a queue with that name is created. */
function hasQueueLog(image: Image, topic: string): boolean {
  if (subscriptionsTo(image, topic).length > 0) return true
  const suffix = queueLogNameOf('')
  const isLog = (name: string): boolean =>
    name.endsWith(suffix) &&
    (image.topic(name)!.config[QUEUE_TOPIC] || name.slice(0, -suffix.length)) === topic
  return supports(image.cluster, QUEUES_SUBSCRIBE) && image.topicNames.some(isLog)
}
