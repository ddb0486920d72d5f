import { type Rejection, reject } from '../decision.ts'
import { CHANGES_SAY_WHAT_THEY_MEAN, supports } from '../features.ts'
import type { Image } from '../image.ts'
import { unknownTopic } from './delete-topic.ts'

/** A partition as commands name it. `topicId` excludes a topic that was created again under the same name (KIP-516). */
export type NamedPartition = { readonly topic: string; readonly topicId?: string; readonly partition: number }

/** Returns the row of the partition in the partition table, or why there is none. */
export function rowOf(image: Image, { topic: name, topicId, partition }: NamedPartition): number | Rejection {
  const topic = image.topic(name)
  if (topic === undefined) return unknownTopic(name)
  if (topicId !== undefined && topicId !== topic.id && changesSayWhatTheyMean(image))
    return reject('UNKNOWN_TOPIC_ID', `topic ${name} has id ${topic.id} now, ${topicId} was given`)
  return topic.rows[partition] ?? reject('UNKNOWN_PARTITION', `topic ${name} has no partition ${partition}`)
}

/** Returns whether commands check topic ids and partition epochs. Older releases do not, so it begins with a feature level, on all nodes. */
export function changesSayWhatTheyMean({ cluster }: Image): boolean {
  return supports(cluster, CHANGES_SAY_WHAT_THEY_MEAN)
}
