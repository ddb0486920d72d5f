import type { ClusterRow } from './cluster-row.ts'
import { MIN_ISR_IS_A_DEFAULT, supports } from './features.ts'

/**
 * `min.insync.replicas`: how many members the ISR of a partition must have for a write with acks=all. The first of these
 * counts:
 *
 * 1. the topic's own config
 * 2. the config of all brokers
 * 3. the default: 2 with three or more replicas, else 1. Below level 17 of `metadata.version` it is always 1.
 *
 * Replicas that a move adds do not count before the move is done. A partition never needs more replicas than it has.
 */
export const MIN_INSYNC = 'min.insync.replicas'

/** With three replicas one may be down, and what is acknowledged is still on two disks. */
const SAFE_REPLICAS = 3

/** A number that somebody has set, or {@link BY_REPLICAS}. It is a plain number so that a column of the partition table can hold it. */
export type MinIsrSetting = number
export const BY_REPLICAS: MinIsrSetting = 0

export type MinIsr = {
  /** The value of the config. It may exceed the replicas. */
  readonly value: number
  readonly source: 'topic' | 'cluster' | 'default'
  /** Members that the ISR must have. */
  readonly required: number
}

type Config = Readonly<Record<string, string>>
export type ClusterSettings = Pick<ClusterRow, 'config' | 'features'>

/** Returns the minimum of a partition with so many replicas, of a topic with this config. */
export function minIsrFor(config: Config, cluster: ClusterSettings, replicas: number): MinIsr {
  const setting = minIsrSetting(config, cluster)
  const source = MIN_INSYNC in config ? 'topic' : cluster.config?.[MIN_INSYNC] ? 'cluster' : 'default'
  return { value: minIsrValue(setting, replicas), source, required: requiredIsr(setting, replicas) }
}

/** Returns the part of {@link minIsrFor} that all partitions of a topic share, for code that goes through many of them. */
export function minIsrSetting(config: Config, cluster: ClusterSettings): MinIsrSetting {
  const given = config[MIN_INSYNC] ?? cluster.config?.[MIN_INSYNC]
  if (given !== undefined) return Number(given)
  return isMinIsrADefault(cluster) ? BY_REPLICAS : 1
}

export function requiredIsr(setting: MinIsrSetting, replicas: number): number {
  return Math.min(minIsrValue(setting, replicas), replicas)
}

function minIsrValue(setting: MinIsrSetting, replicas: number): number {
  if (setting !== BY_REPLICAS) return setting
  return replicas >= SAFE_REPLICAS ? 2 : 1
}

function isMinIsrADefault(cluster: ClusterSettings): boolean {
  return supports(cluster, MIN_ISR_IS_A_DEFAULT)
}

/** Returns the configs that a new topic stores besides those of its creator. Only levels without a default by replicas need any. */
export function newTopicConfig(replicationFactor: number, cluster: ClusterSettings): Config {
  const isStored =
    !isMinIsrADefault(cluster) && replicationFactor >= SAFE_REPLICAS && !cluster.config?.[MIN_INSYNC]
  return isStored ? { [MIN_INSYNC]: '2' } : {}
}

/** The members that the ISR must have before and after a change of replicas. */
export type MinIsrChange = { readonly from: number; readonly to: number }

/** Returns null if a partition needs as many in sync with `after` replicas as with `before`. */
export function minIsrChange(
  config: Config,
  cluster: ClusterSettings,
  before: number,
  after: number,
): MinIsrChange | null {
  if (before === after) return null
  const setting = minIsrSetting(config, cluster)
  const from = requiredIsr(setting, before)
  const to = requiredIsr(setting, after)
  return from === to ? null : { from, to }
}
