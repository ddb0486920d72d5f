import { DmqError } from 'dmq-wire/base/errors'
import { isRegistryTopic, SCHEMAS_CONFIG, SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { OWNS_SCHEMAS } from '../../shared/metadata/topic-config.ts'

type Config = Readonly<Record<string, string | null>>

/** Configs that can do the registry no harm. */
const FREE = [
  'min.insync.replicas',
  'segment.bytes',
  'segment.ms',
  'min.cleanable.dirty.ratio',
  'max.compaction.lag.ms',
]

/** Throws unless a topic can have this config: only the topic of the registry is marked as that, and only with what it needs. */
export function checkRegistryMark(name: string, partitions: number, config: Config): void {
  if (config[OWNS_SCHEMAS] !== 'true') return
  const isSafe =
    config['cleanup.policy'] === 'compact' && config['unclean.leader.election.enable'] === 'false'
  if (name !== SCHEMAS_TOPIC || partitions !== 1 || !isSafe)
    throw new DmqError(
      'INVALID_CONFIG',
      `${OWNS_SCHEMAS}=true is for the topic ${SCHEMAS_TOPIC} only, with one partition, cleanup.policy=compact and unclean.leader.election.enable=false. dmq schema adopt sets all that`,
    )
}

/** Throws if a change of configs could lose schemas. The topic can be handed to another registry, but not by leaving a config out. */
export function checkRegistryConfig(topic: Topic, change: Config): void {
  const isHarmless = ([key, value]: [string, string | null]): boolean =>
    FREE.includes(key) || value === (topic.config[key] ?? null) || value === (SCHEMAS_CONFIG as Config)[key]
  const harmful = Object.entries(change).find(entry => !isHarmless(entry))?.[0]
  if (isRegistryTopic(topic) && change[OWNS_SCHEMAS] !== 'false' && harmful !== undefined)
    throw ofRegistry(`its ${harmful} cannot be changed. These can be set: ${FREE.join(', ')}`)
  checkRegistryMark(topic.name, topic.rows.length, { ...topic.config, ...change })
}

export function ofRegistry(why: string): DmqError {
  return new DmqError('INTERNAL_TOPIC', `${SCHEMAS_TOPIC} keeps the schemas of the registry: ${why}`)
}
