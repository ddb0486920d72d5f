import { FatalError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { timeText } from 'dmq-wire/base/time-text'
import { durationText } from '../../shared/base/duration.ts'
import { sizeText } from '../../shared/base/size-text.ts'
import { MIN_INSYNC } from '../../shared/metadata/min-isr.ts'
import {
  COPY_OF,
  checkTopicConfig,
  configList,
  configNumber,
  QUEUE_OUTPUTS,
  SCHEDULE_TARGET,
} from '../../shared/metadata/topic-config.ts'
import type { Config, SourceTopic, TargetTopic, TopicFacts } from './ends.ts'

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
  const ms = configNumber(config, 'retention.ms')
  const bytesMax = configNumber(config, 'retention.bytes')
  if (ms >= 0 && oldest !== null && oldest < now - ms)
    return `its oldest record is from ${timeText(oldest)}, and retention.ms keeps ${durationText(ms)}`
  return bytesMax >= 0 && bytes > bytesMax
    ? `a partition has ${sizeText(bytes)}, and retention.bytes keeps ${sizeText(bytesMax)}`
    : null
}

export function isCompacted(config: Config): boolean {
  return configList(config, 'cleanup.policy').includes('compact')
}

/** Returns a line for each config that a topic of a cluster does not have as a new copy would. */
export function configDifferences(wanted: Config, { config, replicationFactor }: TargetTopic): string[] {
  const names = new Set([...Object.keys(wanted), ...Object.keys(config)])
  names.delete(COPY_OF)
  // A queue writes it again when its jobs publish.
  names.delete(QUEUE_OUTPUTS)
  // A copy with fewer replicas than this minimum does not get it.
  if (Number(wanted[MIN_INSYNC]) > replicationFactor) names.delete(MIN_INSYNC)
  const textOf = (name: string, value: string | undefined): string => {
    const checked = value === undefined ? { value: 'not set' } : checkTopicConfig(name, value)
    return 'value' in checked ? checked.value : value!
  }
  return [...names].sort().flatMap(name => {
    const here = textOf(name, wanted[name])
    const there = textOf(name, config[name])
    return here === there
      ? []
      : `${name} is ${there} at the target, and ${here} by the source. It stays; dmq topic alter changes it`
  })
}

/** True: compaction may have removed tombstones that were written after `copiedAt`. */
export function mayLackTombstones(config: Config, copiedAt: number, now: number): boolean {
  return isCompacted(config) && now - copiedAt > configNumber(config, 'delete.retention.ms')
}

/** Returns a warning if a compacted source may have removed tombstones that were never copied. A schedule gets more than that. */
export function tombstoneWarning(config: Config, copiedAt: number | undefined, now: number): string | null {
  if (copiedAt === undefined || config[SCHEDULE_TARGET] || !mayLackTombstones(config, copiedAt, now))
    return null
  return `its copy had stood at ${timeText(copiedAt)}, longer ago than its delete.retention.ms: keys that were deleted since may live on in the copy`
}

/** Returns the first fault, or null. A config that the user has typed is never left out. */
export function givenConfigFault(config: Config): string | null {
  for (const [name, value] of Object.entries(config)) {
    const checked = checkTopicConfig(name, value)
    if ('fault' in checked) return checked.fault
  }
  return null
}

/** Throws {@link FatalError} if the names or the two ends do not fit together. */
export function checkEnds(
  topics: readonly SourceTopic[],
  there: ReadonlyMap<string, TargetTopic>,
  renamed: ReadonlyMap<string, string>,
  isCluster: boolean,
): void {
  const names = new Set(topics.map(({ name }) => name))
  for (const [name, into] of renamed) {
    if (!names.has(name) && !names.has(queueLogNameOf(name)))
      throw new FatalError(`--rename ${name}=${into}: no topic ${name} is copied`)
    if (names.has(into) && !renamed.has(into))
      throw new FatalError(
        `--rename ${name}=${into}: the topic ${into} is copied too, and both would have one name`,
      )
  }
  const clusterOf = ({ origin }: Pick<TargetTopic, 'origin'>) => origin?.split('/')[0]
  const saved = new Set(Array.from(there.values(), clusterOf))
  if (!isCluster && saved.size > 0 && topics.length > 0 && !topics.some(topic => saved.has(clusterOf(topic))))
    throw new FatalError(
      'the folder is the backup of another cluster, and stays as it is. A new or restored cluster needs a new folder',
    )
}
