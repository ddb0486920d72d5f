import type { Grants } from 'dmq-wire/rest/needs'
import { type Need, type Operation, onCluster, onTopic } from 'dmq-wire/security/acl'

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

export function readingRight(subject: string): Need {
  return subjectRight('DESCRIBE', subject)
}

export function seesSubject(access: Grants, subject: string): boolean {
  return access.sees(readingRight(subject))
}
