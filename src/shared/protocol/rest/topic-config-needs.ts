import { onTopic, type Permission } from 'dmq-wire/security/acl'
import { QUEUE_TOPIC, SCHEDULE_TARGET } from '../../metadata/topic-config.ts'

/** A schedule writes to its target and a queue reads its topic, in the name of whoever sets that config. */
export function permissionsForTopicConfig(config: unknown): Permission[] {
  return [...onTopicIn(config, SCHEDULE_TARGET, 'WRITE'), ...onTopicIn(config, QUEUE_TOPIC, 'READ')]
}

export function onTopicIn(config: unknown, key: string, operation: 'READ' | 'WRITE'): Permission[] {
  const given = typeof config === 'object' ? (config as Record<string, unknown> | null)?.[key] : undefined
  // Numbers and booleans are taken as text, and spaces around a value are dropped.
  const topic = given == null || typeof given === 'object' ? '' : String(given).trim()
  return topic === '' ? [] : [onTopic(operation, topic)]
}
