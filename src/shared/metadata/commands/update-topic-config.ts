import { counted } from 'dmq-wire/base/counted'
import type { Change } from '../change.ts'
import { type Decision, type Moment, type Rejection, reject } from '../decision.ts'
import { levelOf, TOPICS_TAKE_KAFKAS_VALUES } from '../features.ts'
import type { Image } from '../image.ts'
import { whileRecovering } from '../recovery.ts'
import { underRules } from '../replication.ts'
import { scheduleTopicFault } from '../schedule-topic.ts'
import { isTiered, tierConfigFault } from '../tier-config.ts'
import type { Topic } from '../topic.ts'
import { checkTopicConfig } from '../topic-config.ts'
import { onSwitchedOff, onSwitchedOn } from './change-tiers.ts'
import { unknownTopic } from './delete-topic.ts'
import { changedPartitions, revised, rulesOf } from './partitions-of-broker.ts'

/**
 * Sets config keys. Null returns a key to its default. All keys or none. Keys that decide which replicas may lead count
 * at once, not with the next broker that goes.
 */
export type UpdateTopicConfigCommand = {
  readonly type: 'UpdateTopicConfigCommand'
  readonly time: number
  readonly topicName: string
  readonly config: Readonly<Record<string, string | null>>
}

export function decide(image: Image, command: UpdateTopicConfigCommand, moment: Moment): Decision {
  const topic = image.topic(command.topicName)
  if (topic === undefined) return unknownTopic(command.topicName)

  const checked = checkConfig(levelOf(image.cluster), topic.config, command.config, topic.replicationFactor)
  if ('rejected' in checked) return checked
  if (sameConfig(topic.config, checked.config)) return { changes: [] }
  const changed = { ...topic, config: checked.config, modifiedAt: moment.time }
  const unfit =
    scheduleTopicFault(topic.name, topic.rows.length, checked.config) ??
    tierConfigFault(topic.name, topic.config, image.configOf(changed))
  if (unfit !== null) return reject('INVALID_CONFIG', unfit)

  const ofPartitions = underNewConfig(image, topic, changed, moment)
  const was = isTiered(topic.config)
  const is = isTiered(changed.config)
  return {
    changes: [
      { kind: 'topicChanged', topic: changed },
      ...(is && !was ? onSwitchedOn(image, topic, ofPartitions) : ofPartitions),
      ...(was && !is ? onSwitchedOff(image, topic) : []),
    ],
  }
}

function underNewConfig(image: Image, before: Topic, after: Topic, moment: Moment): Change[] {
  const old = rulesOf(before.config, image.cluster, image)
  const rules = rulesOf(after.config, image.cluster, image)
  if (rules.minIsr === old.minIsr && rules.unclean === old.unclean) return []
  return changedPartitions(image, after.rows, partition =>
    revised(partition, underRules(partition, whileRecovering(rules, image.cluster, partition)), moment),
  )
}

type Config = Readonly<Record<string, string>>

/** Returns the config with the update applied, or the first thing that is wrong with it. `level` is that of `metadata.version`. */
export function checkConfig(
  level: number,
  before: Config,
  update: Readonly<Record<string, string | null>>,
  replicationFactor: number,
): { config: Config } | Rejection {
  const config: Record<string, string> = { ...before }
  for (const [key, given] of Object.entries(update)) {
    const checked = checkTopicConfig(key, given ?? '', level)
    if (given === null && !isUnknown(checked)) delete config[key]
    else if ('fault' in checked) return reject('INVALID_CONFIG', checked.fault)
    else config[key] = checked.value
  }
  // A move may have left fewer replicas than the minimum: that must not stop the other keys from being set.
  const isRefusable = 'min.insync.replicas' in update && level < TOPICS_TAKE_KAFKAS_VALUES
  return (isRefusable ? tooManyInSync(config, replicationFactor) : null) ?? { config }
}

function isUnknown(checked: ReturnType<typeof checkTopicConfig>): boolean {
  return 'fault' in checked && checked.fault.startsWith('unknown')
}

/** Refuses a minimum above the number of replicas. Later levels take it as Kafka does: all replicas must then be in sync. */
function tooManyInSync(config: Config, replicationFactor: number): Rejection | null {
  const minimum = Number(config['min.insync.replicas'] ?? 1)
  if (minimum <= replicationFactor) return null
  return reject(
    'INVALID_CONFIG',
    `min.insync.replicas is ${minimum}, but the topic has only ${counted(replicationFactor, 'replica')} of each partition`,
  )
}

function sameConfig(a: Config, b: Config): boolean {
  const keys = Object.keys(a)
  return keys.length === Object.keys(b).length && keys.every(key => a[key] === b[key])
}
