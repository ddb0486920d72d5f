import { DmqError } from 'dmq-wire/base/errors'
import type { SparedTopic } from 'dmq-wire/rest/queue-schemas'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { LETTERS_ARE_OLDER, TOPIC_IS_OLDER } from '../../../shared/metadata/share-config.ts'
import { storageNodesOf } from '../../insight/figures/storage-nodes.ts'
import type { Context } from '../context.ts'

/** A queue proposes its schedule at most this much later than its topic. */
const TOGETHER_MS = 1_000
/** A restore creates the parts of a queue in any order, within this time. */
const RESTORED_MS = 60_000

/** Resolves with those of these topics that the deletion of a queue leaves to others: they were there before it, or a consumer group reads them. */
export async function sparedTopics(
  context: Context,
  queue: QueueRow,
  topics: readonly string[],
): Promise<SparedTopic[]> {
  const shared = topics.filter(topic => topic !== queue.schedule?.topic)
  if (shared.length === 0) return []
  const groups = (await consumerGroups(context)).filter(({ groupId }) => groupId !== queue.name)
  return shared
    .map(topic => ({
      topic,
      isOlder: isOlderThan(context.metadata.image, topic, queue),
      groups: groups.filter(group => group.topics.includes(topic)).map(({ groupId }) => groupId),
    }))
    .filter(({ isOlder, groups }) => isOlder || groups.length > 0)
}

/** Of a queue from before level 22 only the times tell: one that makes its topic makes that for its dead letters first, and its schedule next. */
function isOlderThan(image: Image, topic: string, { name, letterTopic, schedule }: QueueRow): boolean {
  const mark = topic === letterTopic ? LETTERS_ARE_OLDER : TOPIC_IS_OLDER
  if (ownConfigOf(image.cluster, { kind: 'group', name })?.[mark] === 'true') return true
  const timeOf = (part: string | null | undefined): number =>
    (part == null ? undefined : image.topic(part)?.createdAt) ?? Number.NEGATIVE_INFINITY
  if (topic === letterTopic) return timeOf(topic) < timeOf(schedule?.topic) - RESTORED_MS
  return timeOf(topic) < Math.max(timeOf(letterTopic), timeOf(schedule?.topic) - TOGETHER_MS)
}

async function consumerGroups(
  context: Context,
): Promise<{ readonly groupId: string; readonly topics: readonly string[] }[]> {
  const { image } = context.metadata
  const nodes = storageNodesOf(context)
  const live = image.brokers().filter(one => one.incarnationId !== null && image.isActive(one.brokerId))
  const pages = live.map(async ({ brokerId }) => {
    const page = await nodes.groups(brokerId)
    if (page !== null) return page.groups
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `broker ${brokerId} does not say whether its consumer groups read the topics of this queue. Nothing was deleted; try again`,
    )
  })
  return (await Promise.all(pages)).flat()
}
