import { type Decision, type Moment, reject } from '../decision.ts'
import { withDeletion } from '../deletions.ts'
import { DELETIONS_ARE_RECORDED, supports } from '../features.ts'
import type { Image } from '../image.ts'
import { onTopicDeleted } from './change-tiers.ts'

export type DeleteTopicCommand = {
  readonly type: 'DeleteTopicCommand'
  readonly time: number
  readonly topicName: string
}

export function decide(image: Image, { topicName }: DeleteTopicCommand, { time }: Moment): Decision {
  const topic = image.topic(topicName)
  if (topic === undefined) return unknownTopic(topicName)
  const marked = onTopicDeleted(image, topic, time)
  const cluster = supports(marked, DELETIONS_ARE_RECORDED)
    ? { ...marked, deletions: withDeletion(marked.deletions ?? [], { topicId: topic.id, at: time }) }
    : marked
  const removed = { kind: 'topicRemoved', topic } as const
  return { changes: cluster === image.cluster ? [removed] : [removed, { kind: 'clusterSet', cluster }] }
}

export function unknownTopic(name: string) {
  return reject('UNKNOWN_TOPIC', `topic ${JSON.stringify(name.slice(0, 300))} does not exist`)
}
