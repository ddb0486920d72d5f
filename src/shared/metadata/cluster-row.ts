import type { ClusterConfig } from './cluster-config.ts'
import type { OwnConfig } from './config-owners.ts'
import type { Deletion } from './deletions.ts'
import { type FeatureLevels, FIRST_LEVELS } from './features.ts'
import type { Quota } from './quotas.ts'
import type { ClusterTiers } from './tier.ts'

/** Metadata of the cluster as a whole. */
export type ClusterRow = {
  readonly features: FeatureLevels
  /** Null: none was asked for, or it is done. */
  readonly rebalance: Rebalance | null
  /** Number of partitions that may be moved at a time. Absent: as the controller was configured. */
  readonly movesMax?: number
  /** Bytes per second that a storage node may receive for moves, and may send for them. Absent: as many as it can. */
  readonly moveBytesPerSecond?: number
  /** Next producer id to give out: brokers got the smaller ones for their producers. Absent: none was given out. */
  readonly nextProducerId?: number
  /** Configs of all brokers. Absent: none is set. */
  readonly config?: ClusterConfig
  /** Configs of single groups and brokers, sorted by kind and name. Absent: none is set. */
  readonly ownConfigs?: readonly OwnConfig[]
  /** Limits of Kafka's clients. Absent: they have none. */
  readonly quotas?: readonly Quota[]
  /** Time when the metadata was recovered last, in epoch milliseconds. Absent: never. */
  readonly recoveredAt?: number
  /** Absent: nothing has needed it yet. */
  readonly tiers?: ClusterTiers
  /** Oldest first. Absent: none is recorded. */
  readonly deletions?: readonly Deletion[]
}

/** Request to even out the load. Without a plan it holds until the load is even. */
export type Rebalance = { readonly since: number; readonly plan?: StoredPlan }

/** The moves that were shown to an operator, and have not begun. `isWhole` false: further ones are planned when these are done. */
export type StoredPlan = {
  readonly moves: readonly (readonly [topicId: string, partition: number, from: Brokers, to: Brokers])[]
  readonly isWhole: boolean
}
type Brokers = readonly number[]

export const FIRST_CLUSTER: ClusterRow = { features: FIRST_LEVELS, rebalance: null }

/** Returns whether nobody has changed the row. It is then left out of hashes and snapshots, as in releases from before there were levels. */
export function isFirst({ features, rebalance, ...others }: ClusterRow): boolean {
  if (rebalance !== null || Object.values(others).some(value => value !== undefined)) return false
  return Object.entries(features).every(([name, level]) => level === FIRST_LEVELS[name])
}

/** Returns the fields in their fixed order, without fields that a newer release may have added. */
export function clusterRowOf({
  features,
  rebalance,
  movesMax,
  moveBytesPerSecond,
  nextProducerId,
  config,
  ownConfigs,
  quotas,
  recoveredAt,
  tiers,
  deletions,
}: ClusterRow): ClusterRow {
  return {
    features,
    rebalance: rebalance && { since: rebalance.since, ...(rebalance.plan && { plan: rebalance.plan }) },
    ...(movesMax === undefined ? {} : { movesMax }),
    ...(moveBytesPerSecond === undefined ? {} : { moveBytesPerSecond }),
    ...(nextProducerId === undefined ? {} : { nextProducerId }),
    ...(config === undefined ? {} : { config }),
    ...(ownConfigs === undefined ? {} : { ownConfigs }),
    ...(quotas === undefined ? {} : { quotas }),
    ...(recoveredAt === undefined ? {} : { recoveredAt }),
    ...(tiers === undefined ? {} : { tiers }),
    ...(deletions === undefined ? {} : { deletions }),
  }
}
