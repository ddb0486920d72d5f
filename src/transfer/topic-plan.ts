import { durationText } from '../base/duration.ts'
import { sizeText } from '../base/size-text.ts'
import { timeText } from '../base/time-text.ts'
import { checkTopicConfig, configList, configNumber } from '../metadata/topic-config.ts'
import type { Config, TopicFacts } from './ends.ts'

/** They name brokers of the source. */
const OF_BROKERS = /throttled\.replicas$/

/** Returns the configs that a cluster of DMQ gets for a topic, and what is to be said about them. */
export function configFor(given: Config): { readonly config: Config; readonly notes: string[] } {
  const entries = Object.entries(given).filter(([name]) => !OF_BROKERS.test(name))
  const lacking = entries.filter(([name, value]) => 'fault' in checkTopicConfig(name, value))
  const notes = lacking.map(([name, value]) => `${name}=${value} is left out: DMQ does not have it`)
  if (given['message.timestamp.type'] === 'LogAppendTime')
    notes.push("it has LogAppendTime; copied records keep the source's times")
  return { config: Object.fromEntries(entries.filter(entry => !lacking.includes(entry))), notes }
}

/** Returns what the retention of these configs would delete of a topic at once; null: nothing. */
export function retentionLoss(config: Config, { oldest, bytes }: TopicFacts, now: number): string | null {
  if (!configList(config, 'cleanup.policy').includes('delete')) return null
  const [ms, bytesMax] = [configNumber(config, 'retention.ms'), configNumber(config, 'retention.bytes')]
  if (ms >= 0 && oldest !== null && oldest < now - ms)
    return `its oldest record is from ${timeText(oldest)}, and retention.ms keeps ${durationText(ms)}`
  return bytesMax >= 0 && bytes > bytesMax
    ? `a partition has ${sizeText(bytes)}, and retention.bytes keeps ${sizeText(bytesMax)}`
    : null
}

/** Returns a warning if a compacted source may have removed tombstones that were never copied. */
export function tombstoneWarning(config: Config, copiedAt: number | undefined, now: number): string | null {
  const isLate = copiedAt !== undefined && now - copiedAt > configNumber(config, 'delete.retention.ms')
  return isLate && configList(config, 'cleanup.policy').includes('compact')
    ? `it was last copied at ${timeText(copiedAt)}, longer ago than its delete.retention.ms: keys that were deleted since may live on in the copy`
    : null
}
