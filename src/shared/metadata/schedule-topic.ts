import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Topic } from './topic.ts'
import { configNumber, SCHEDULE_TARGET } from './topic-config.ts'

/** What a schedule needs. Each is stated, so that no config of all brokers can change it. */
const NEEDED = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }

/** Removed jobs leave too few bytes for the dirty ratio of a quiet queue, so their data would stay. */
const COMPACTION_LAG_MS = 24 * 3_600_000

/** Room for the headers of a job beside its value, and in the schedule for its status with all its failures. */
export const BESIDE_JOB_BYTES = { topic: 16 * 1024, schedule: 512 * 1024 }

export { queueLogNameOf }

/** Returns the configs of a schedule. Its segments are small, so that a new leader reads few jobs that are gone. */
export function queueLogConfig(target: string): Record<string, string> {
  return {
    ...NEEDED,
    [SCHEDULE_TARGET]: target,
    'segment.bytes': `${16 * 1024 * 1024}`,
    'segment.ms': '3600000',
  }
}

/** Returns the topic to which the records of this one go when they are due; null: it is no schedule. */
export function scheduleTargetOf({ config }: Pick<Topic, 'config'>): string | null {
  return config[SCHEDULE_TARGET] || null
}

/** Returns `max.compaction.lag.ms`, which has a default of its own in a schedule. `config`: the one in force. */
export function compactionLagMsOf(config: Topic['config']): number {
  const isUsual = scheduleTargetOf({ config }) !== null && config['max.compaction.lag.ms'] === undefined
  return isUsual ? COMPACTION_LAG_MS : configNumber(config, 'max.compaction.lag.ms')
}

/** Returns the topic of the queue whose jobs this topic stores; null: it is no queue's log. */
export function queueTopicOf(topic: Pick<Topic, 'name' | 'config'>): string | null {
  const target = scheduleTargetOf(topic)
  return target !== null && topic.name === queueLogNameOf(target) ? target : null
}

/** Returns why a topic cannot have this config and so many partitions; null: it can, or it is no schedule. */
export function scheduleTopicFault(name: string, partitions: number, config: Topic['config']): string | null {
  const target = scheduleTargetOf({ config })
  if (target === null) return null
  if (target === name) return `${SCHEDULE_TARGET} of ${name} names that topic itself; expected another one`
  if (partitions !== 1)
    return `${name} would have ${partitions} partitions, but a schedule (${SCHEDULE_TARGET}) has one: it keeps one job for each id`
  const wrong = Object.entries(NEEDED).filter(([key, value]) => config[key] !== value)
  return wrong.length === 0
    ? null
    : `a schedule (${SCHEDULE_TARGET}) needs ${wrong.map(entry => entry.join('=')).join(' and ')}. dmq queue create sets all that`
}
