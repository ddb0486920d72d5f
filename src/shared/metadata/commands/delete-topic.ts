import { type Decision, type Moment, reject } from '../decision.ts'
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
  return { changes: [{ kind: 'topicRemoved', topic }, ...onTopicDeleted(image, topic, time)] }
}

export function unknownTopic(name: string) {
  return reject('UNKNOWN_TOPIC', `topic ${JSON.stringify(name.slice(0, 300))} does not exist`)
}
