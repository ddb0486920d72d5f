import type { Access } from '../../security/access.ts'
import { type Need, type Operation, onCluster, onTopic } from '../../security/acl.ts'

const OF_A_TOPIC = /^(.+)-(?:key|value)$/s

/** Returns a subject without the name of the default context, `:.:`, which some clients put before it. */
export function plainSubject(given: string): string {
  return given.replace(/^(:\.:)+/, '')
}

/** True for `:.:` alone. There is no other context, so its settings are those of the whole registry. */
export function isDefaultContext(given: string): boolean {
  return given !== '' && plainSubject(given) === ''
}

/** Returns the right to change the config or the mode of a subject, or of the default context. */
export function settingsRight(given: string): Need {
  return isDefaultContext(given) ? onCluster('ALTER_CONFIGS') : subjectRight('ALTER_CONFIGS', given)
}

/** `orders-key` and `orders-value` follow the rights on the topic `orders`, and other subjects those on a topic of their name. */
export function subjectRight(operation: Operation, given: string): Need {
  const subject = plainSubject(given)
  return onTopic(operation, OF_A_TOPIC.exec(subject)?.[1] ?? subject)
}

/** Subjects that belong to no topic hold shared types, which every user may read. */
export function readingRights(subject: string): Need[] {
  return OF_A_TOPIC.test(plainSubject(subject)) ? [subjectRight('DESCRIBE', subject)] : []
}

export function seesSubject(access: Access, subject: string): boolean {
  return readingRights(subject).every(need => access.sees(need))
}
