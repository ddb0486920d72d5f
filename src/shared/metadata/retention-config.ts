import type { ClusterRow } from './cluster-row.ts'
import { RETENTION_COUNTS_ARRIVAL, supports } from './features.ts'
import { configList, configNumber, RETENTION_FROM, RETENTION_WAITS_FOR } from './topic-config.ts'

type Config = Readonly<Record<string, string>>

/** The configs of a topic that say which of its records stay. */
export const RETENTION_CONFIGS: readonly string[] = [
  'retention.ms',
  'retention.bytes',
  'cleanup.policy',
  RETENTION_FROM,
  RETENTION_WAITS_FOR,
]

export function retentionCountsArrival(cluster: ClusterRow, config: Config): boolean {
  return config[RETENTION_FROM] !== 'timestamp' && supports(cluster, RETENTION_COUNTS_ARRIVAL)
}

/** The records that a change of configs lets go. Null: this rule takes no more than it did. */
export type Shortening = {
  readonly olderThanMs: number | null
  /** Of each partition. */
  readonly beyondBytes: number | null
  /** All but the newest record of each key. */
  readonly compacts: boolean
}

/** Null: the topic keeps all that it kept. Both configs are those in force. */
export function shorteningOf(before: Config, after: Config): Shortening | null {
  const lower = (key: string, losesGuard = false): number | null => {
    const limit = limitOf(after, key)
    return Number.isFinite(limit) && (losesGuard || limit < limitOf(before, key)) ? limit : null
  }
  const losesGuard =
    (Boolean(before[RETENTION_WAITS_FOR]) && before[RETENTION_WAITS_FOR] !== after[RETENTION_WAITS_FOR]) ||
    (before[RETENTION_FROM] !== 'timestamp' && after[RETENTION_FROM] === 'timestamp')
  const olderThanMs = lower('retention.ms', losesGuard)
  const beyondBytes = lower('retention.bytes')
  const compacts = hasPolicy(after, 'compact') && !hasPolicy(before, 'compact')
  return olderThanMs === null && beyondBytes === null && !compacts
    ? null
    : { olderThanMs, beyondBytes, compacts }
}

function limitOf(config: Config, key: string): number {
  const limit = configNumber(config, key)
  return limit < 0 || !hasPolicy(config, 'delete') ? Number.POSITIVE_INFINITY : limit
}

function hasPolicy(config: Config, policy: 'delete' | 'compact'): boolean {
  return configList(config, 'cleanup.policy').includes(policy)
}
