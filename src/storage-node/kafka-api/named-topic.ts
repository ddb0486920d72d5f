import type { Image } from '../../shared/metadata/image.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { topicNameFault } from '../../shared/metadata/topic.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../shared/protocol/kafka/fields.ts'

/** A topic as a request has it: by name in older versions of an API, and by id in newer ones. */
export type NamedTopic = { readonly name: string; readonly topicId?: string | undefined }

export function isById({ topicId = NO_UUID }: NamedTopic): boolean {
  return topicId !== NO_UUID
}

export function topicIn(image: Image, named: NamedTopic): Topic | undefined {
  return isById(named) ? image.topicById(named.topicId!) : image.topic(named.name)
}

/** Returns the error for a topic that is not there. */
export function unknownTopicCode(named: NamedTopic): number {
  return isById(named) ? KAFKA_ERRORS.UNKNOWN_TOPIC_ID : KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
}

/** The same, for APIs that tell a name that no topic can have from one that none has. */
export function missingTopicCode(name: string): number {
  return topicNameFault(name) === null
    ? KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
    : KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION
}
