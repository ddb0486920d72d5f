// A rate and a number of running jobs hold for all workers of a queue together. Only one leader can decide that exactly,
// so each of several partitions gets a part of them.

import { commandLine } from 'dmq-wire/base/command-line'
import { mapSettings, QUEUE_SETTINGS } from 'dmq-wire/base/queue-settings'
import { ownConfigOf } from './config-owners.ts'
import { LIMITS_ARE_SHARED_OUT, supports } from './features.ts'
import type { Image } from './image.ts'
import { DIRECT, type ShareRules } from './share-config.ts'
import type { Topic } from './topic.ts'
import { RETENTION_WAITS_FOR } from './topic-config.ts'

type Config = Readonly<Record<string, string>>

export const FAIR = QUEUE_SETTINGS.fair.config
export const LIMITS_PINNED = 'dmq.share.limits.pinned'
/** The configs of a group that a pin keeps, by the names of their settings. */
export const LIMIT_CONFIGS = mapSettings('isLimit', ({ config }) => config!)

/** Returns the first config of a group that limits its whole queue. Null: it has none. */
export function queueLimitIn(config: Config): string | null {
  if (config['dmq.share.rate']) return 'dmq.share.rate'
  return Number(config['dmq.share.max.running'] ?? 0) > 0 ? 'dmq.share.max.running' : null
}

/** Returns why a group with this config cannot take its jobs from a topic with this many partitions. Null: it can. */
export function queueLimitFault(
  { cluster }: Image,
  { name: group, config }: { readonly name: string; readonly config: Config },
  topic: string,
  partitions: number,
): string | null {
  const limit = partitions > 1 && config[DIRECT] !== 'true' ? queueLimitIn(config) : null
  if (limit === null) return null
  if (!supports(cluster, LIMITS_ARE_SHARED_OUT))
    return `${limit} of the queue ${group} needs a topic of one partition, and ${topic} would have ${partitions}. Leave out one of the two. A limit for each key works with any number of partitions`
  const running = Number(config[LIMIT_CONFIGS.maxRunning] ?? 0)
  if (running === 0 || running >= partitions) return null
  return `${LIMIT_CONFIGS.maxRunning} of the queue ${group} is ${running}, and ${topic} would have ${partitions} partitions, each of which must be able to run a job. Give it a limit of ${partitions} or more, or fewer partitions`
}

/** Returns why a group with this config has to be a queue. Null: it is one, or need not. */
export function directFault(group: string, config: Config): string | null {
  if (config[DIRECT] === 'true') return null
  const setting = [
    config[FAIR] === 'true' && 'fair',
    Boolean(config[LIMIT_CONFIGS.ratePerKey]) && 'ratePerKey',
    Number(config[LIMIT_CONFIGS.maxJobsPerKey] ?? 0) > 0 && 'maxJobsPerKey',
  ].find(Boolean)
  if (setting === undefined) return null
  return `${setting} needs a queue, and ${group} is a share group. Leave it out, or make it a queue with: ${commandLine('queue create', [group])}`
}

/** Logs of the levels before 22 have such refusals, and must replay to the same state. */
export function switchFault(group: string, before: Config, after: Config): string | null {
  const isOrdered = [before, after].every(config => config['dmq.share.order'] === 'key')
  return isOrdered && (after[DIRECT] === 'true') !== (before[DIRECT] === 'true')
    ? `${group} has order by key, and cannot change ${DIRECT} at this metadata.version. Run: dmq features upgrade`
    : null
}

/** Returns why a topic cannot grow to this many partitions. Null: no queue that is known to read it has a limit. */
export function limitedTopicFault(image: Image, { name, config }: Topic, partitions: number): string | null {
  const faults = [name, config[RETENTION_WAITS_FOR] ?? name].map(group =>
    queueLimitFault(
      image,
      { name: group, config: ownConfigOf(image.cluster, { kind: 'group', name: group }) ?? {} },
      name,
      partitions,
    ),
  )
  return faults.find(fault => fault !== null) ?? null
}

/**
 * Returns the rules of one of several partitions, which has an equal part of the limits. The first ones get what is left of the
 * running jobs. The metadata does not know every topic that a share group reads, so there may be more partitions than those:
 * each may still run one.
 */
export function rulesOfPartition(rules: ShareRules, partitions: number, partition: number): ShareRules {
  const { rate, runningMax } = rules
  // Its records wait for the cursor, which must find each as it was.
  if (rules.subscription !== null)
    return { ...rules, rate: null, runningMax: 0, deliveriesMax: Number.POSITIVE_INFINITY }
  if (partitions <= 1 || (rate === null && runningMax === 0)) return rules
  const partOf = (whole: number): number =>
    Math.max(1, Math.floor(whole / partitions) + (partition < whole % partitions ? 1 : 0))
  return {
    ...rules,
    runningMax: runningMax && partOf(runningMax),
    rate: rate && { ...rate, intervalUs: rate.intervalUs * partitions, burst: partOf(rate.burst) },
  }
}
