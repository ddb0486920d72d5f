import type { Grants } from 'dmq-wire/rest/needs'
import { type Operation, onCluster, onTopic, type Permission } from 'dmq-wire/security/acl'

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
export function settingsPermission(given: string): Permission {
  return isDefaultContext(given) ? onCluster('ALTER_CONFIGS') : subjectPermission('ALTER_CONFIGS', given)
}

/** `orders-key` and `orders-value` follow the rights on the topic `orders`, and other subjects those on a topic of their name. */
export function subjectPermission(operation: Operation, given: string): Permission {
  const subject = plainSubject(given)
  return onTopic(operation, OF_A_TOPIC.exec(subject)?.[1] ?? subject)
}

export function readPermission(subject: string): Permission {
  return subjectPermission('DESCRIBE', subject)
}

export function seesSubject(access: Grants, subject: string): boolean {
  return access.sees(readPermission(subject))
}
