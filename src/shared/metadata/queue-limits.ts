// A rate and a number of running jobs hold for all workers of a queue together. Only one leader can decide that exactly.

import type { Image } from './image.ts'
import { ownConfigOf } from './own-config.ts'
import type { ShareRules } from './share-config.ts'
import type { Topic } from './topic.ts'
import { RETENTION_WAITS_FOR } from './topic-config.ts'

type Config = Readonly<Record<string, string>>

export const LIMITS_PINNED = 'dmq.share.limits.pinned'
/** The configs of a group that a pin keeps, by the names of their settings. */
export const LIMIT_CONFIGS = {
  rate: 'dmq.share.rate',
  burst: 'dmq.share.rate.burst',
  maxRunning: 'dmq.share.max.running',
  maxRunningPerKey: 'dmq.share.max.running.per.key',
} as const

/** Returns the first config of a group that limits its whole queue. Null: it has none. */
export function queueLimitIn(config: Config): string | null {
  if (config['dmq.share.rate']) return 'dmq.share.rate'
  return Number(config['dmq.share.max.running'] ?? 0) > 0 ? 'dmq.share.max.running' : null
}

/** Returns why a group with this config cannot take its jobs from a topic with this many partitions. Null: it can. */
export function queueLimitFault(
  group: string,
  config: Config,
  topic: string,
  partitions: number,
): string | null {
  const limit = partitions > 1 ? queueLimitIn(config) : null
  if (limit === null) return null
  return `${limit} of the queue ${group} needs a topic of one partition, and ${topic} would have ${partitions}. Leave out one of the two. A limit for each key works with any number of partitions`
}

/** Returns why a topic cannot grow to this many partitions. Null: no queue that is known to read it has a limit. */
export function limitedTopicFault(
  { cluster }: Image,
  { name, config }: Topic,
  partitions: number,
): string | null {
  const faults = [name, config[RETENTION_WAITS_FOR] ?? name].map(group =>
    queueLimitFault(group, ownConfigOf(cluster, { kind: 'group', name: group }) ?? {}, name, partitions),
  )
  return faults.find(fault => fault !== null) ?? null
}

/**
 * Returns the rules of one of several partitions. The metadata does not know every topic that a share group reads, so a limited
 * queue can get more than one after all. Each then has an equal part of the limits, and may run one job at least.
 */
export function rulesOfPartition(rules: ShareRules, partitions: number): ShareRules {
  const { rate, runningMax } = rules
  if (partitions <= 1 || (rate === null && runningMax === 0)) return rules
  const partOf = (whole: number): number => Math.max(1, Math.floor(whole / partitions))
  return {
    ...rules,
    runningMax: runningMax && partOf(runningMax),
    rate: rate && { ...rate, intervalUs: rate.intervalUs * partitions, burst: partOf(rate.burst) },
  }
}
