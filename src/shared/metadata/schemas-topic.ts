import type { Topic } from './topic.ts'
import { COPY_OF, OWNS_SCHEMAS } from './topic-config.ts'

/** The topic of the schema registry. Other registries use the same name, so it is DMQ's only with {@link OWNS_SCHEMAS}. */
export const SCHEMAS_TOPIC = '_schemas'

/** What the topic needs while it is DMQ's. Each is stated, so that no config of all brokers can weaken it. */
export const SCHEMAS_CONFIG = {
  [OWNS_SCHEMAS]: 'true',
  'cleanup.policy': 'compact',
  'unclean.leader.election.enable': 'false',
  // A schema of 1 MiB can grow sixfold as a string of JSON. Copies of the topic must take its batches.
  'max.message.bytes': String(16 * 1024 * 1024),
}

/** True if only the registry of DMQ writes to this topic. */
export function isRegistryTopic({ name, config }: Pick<Topic, 'name' | 'config'>): boolean {
  return config[OWNS_SCHEMAS] === 'true' && name === SCHEMAS_TOPIC && !config[COPY_OF]
}

/** Returns why the registry may not write to its topic; null: it may. */
export function readOnlyReason(topic: Pick<Topic, 'name' | 'config'>): string | null {
  if (isRegistryTopic(topic)) return null
  if (topic.config[COPY_OF])
    return `the registry is read-only while ${SCHEMAS_TOPIC} is being copied. End that with dmq copy --finish`
  return `the registry is read-only, since ${SCHEMAS_TOPIC} belongs to another one. Stop that, and then run dmq schema adopt`
}
