import type { Topic } from './topic.ts'
import { SCHEDULE_TARGET } from './topic-config.ts'

/** What a schedule needs. Each is stated, so that no config of all brokers can change it. */
const NEEDED = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }

export { scheduleNameOf } from '../base/schedule-name.ts'

/** Returns the configs of a schedule. Its segments are small, so that a new leader reads few jobs that are gone. */
export function scheduleTopicConfig(target: string): Record<string, string> {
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
