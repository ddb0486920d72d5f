import type { Image } from './image.ts'
import { INTERNAL_TOPICS } from './internal-topics.ts'
import { scheduleTargetOf } from './schedule-topic.ts'
import type { Topic } from './topic.ts'
import { configList, configNumber, TIERED } from './topic-config.ts'

type Config = Topic['config']

const COPY_DISABLE = 'remote.log.copy.disable'
const DELETE_ON_DISABLE = 'remote.log.delete.on.disable'
/** As a value of `local.retention.*`: the same as `retention.*`. */
const AS_RETENTION = -2
const UNITS = ['ms', 'bytes'] as const

export function isTiered(config: Config): boolean {
  return config[TIERED] === 'true'
}

/** False: the tier is only read, and expires (KIP-950). */
export function takesUploads(config: Config): boolean {
  return isTiered(config) && config[COPY_DISABLE] !== 'true'
}

/** Returns how much of a tiered partition stays on the disks; infinite: all. */
export function localRetention(config: Config, unit: (typeof UNITS)[number]): number {
  const local = configNumber(config, `local.retention.${unit}`)
  const value = local === AS_RETENTION ? configNumber(config, `retention.${unit}`) : local
  return value < 0 ? Number.POSITIVE_INFINITY : value
}

/** Returns why a topic cannot go from one config to the other, by Kafka's rules; null: it can. Both are configs in force. */
export function tierConfigFault(name: string, before: Config, after: Config): string | null {
  if (!isTiered(after))
    return isTiered(before) && after[DELETE_ON_DISABLE] !== 'true'
      ? `switching ${TIERED} off deletes the records of ${name} that are only in the bucket. Confirm that with ${DELETE_ON_DISABLE}=true, or keep them and stop uploads with ${COPY_DISABLE}=true`
      : null
  if (INTERNAL_TOPICS.has(name)) return `${name} is an internal topic, which cannot have ${TIERED}=true`
  const target = scheduleTargetOf({ config: after })
  if (target !== null)
    return `${name} is the schedule of ${target}, which cannot have ${TIERED}=true. ${target} itself can`
  if (configList(after, 'cleanup.policy').includes('compact'))
    return `a compacted topic cannot have ${TIERED}=true. Set cleanup.policy=delete`

  for (const unit of UNITS) {
    const local = `local.retention.${unit}`
    const total = `retention.${unit}`
    const kept = configNumber(after, local)
    const most = configNumber(after, total)
    if (kept === AS_RETENTION || kept === most) continue
    if (most >= 0 && (kept < 0 || kept > most))
      return `${local} is ${kept}; expected at most ${total}, which is ${most} and counts both tiers`
    if (!takesUploads(after))
      return `${local} is ${kept}, but nothing leaves the disk while ${COPY_DISABLE}=true. Set it to -2, or to ${total}`
  }
  return null
}

/** True if a topic is tiered, or the bucket may still have objects of one that was. */
export function hasTiers(image: Image): boolean {
  const isAnyTiered = image.topicNames.some(name => isTiered(image.topic(name)!.config))
  return isAnyTiered || !image.tiers.isEmpty || (image.cluster.tiers?.deleted.length ?? 0) > 0
}
