import { onTopic } from 'dmq-wire/security/acl'
import type { Access } from '../security/access.ts'
import type { Image } from './image.ts'

/** Returns the names of all topics that the caller may know of. */
export function knownTopics(access: Access, { topicNames }: Image): readonly string[] {
  return access.isJudged ? topicNames.filter(name => access.sees(onTopic('DESCRIBE', name))) : topicNames
}
