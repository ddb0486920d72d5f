import { subscribedTopicOf } from '../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { KafkaContext } from './handler.ts'

/** `next`: by partition. Null: the leader of the queue does not say. */
export type SubscribedOffsets = { readonly topic: Topic; readonly next: readonly number[] | null }

/** Resolves with the cursor of a queue, which Kafka's tools are shown as the offsets of a group. Null: the group is no subscription. */
export async function subscribedOffsets(
  { broker, cursorOf }: KafkaContext,
  group: string,
): Promise<SubscribedOffsets | null> {
  const topic = subscribedTopicOf(broker.clusterView.image, group)
  return topic === undefined ? null : { topic, next: (await cursorOf(group, topic))?.next ?? null }
}
