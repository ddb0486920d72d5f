import type { Broker } from './broker.ts'
import type { ClusterRow } from './cluster-row.ts'
import { CLONES_ELECT_NOBODY_UNCLEANLY, supports } from './features.ts'
import type { Image } from './image.ts'
import type { Rules } from './replication.ts'
import type { Partition } from './table/partition-table.ts'

/**
 * Returns whether nobody leads the partition because the metadata was recovered. A recovered ISR may be older than the last records that were
 * acknowledged. So no replica leads until all have told how far their logs go.
 */
export function awaitsReplicas(
  { cluster }: Pick<Image, 'cluster'>,
  { leader, modifiedAt }: Pick<Partition, 'leader' | 'modifiedAt'>,
): boolean {
  return leader === null && modifiedAt === cluster.recoveredAt
}

/** Returns the `modifiedAt` of the partitions that have no unclean election by themselves, since they wait for their longest log. */
export function uncleanWaitsSince(cluster: ClusterRow): number | null {
  return supports(cluster, CLONES_ELECT_NOBODY_UNCLEANLY) ? (cluster.recoveredAt ?? null) : null
}

/** Returns the rules of a topic as they hold for one of its partitions. */
export function whileRecovering(rules: Rules, cluster: ClusterRow, partition: Partition): Rules {
  const waits = partition.leader === null && partition.modifiedAt === uncleanWaitsSince(cluster)
  return waits ? { ...rules, unclean: false } : rules
}

/** The reason for the status of a broker from `dmq clone` until it registers. */
export const NOT_STARTED_IN_CLONE = 'it has not started since dmq clone'

/**
 * True if the broker runs on a snapshot. A partition may have moved away from it after that was taken, so it may have the only log of
 * any partition. Below level 19 the metadata has no note of the cloning, and only the broker's status tells.
 */
export function isFromSnapshot({ recoveredAt, tiers }: ClusterRow, { statusReason }: Broker): boolean {
  return (
    statusReason === NOT_STARTED_IN_CLONE ||
    (tiers?.clone !== undefined && tiers.clone.clonedAt === recoveredAt)
  )
}
