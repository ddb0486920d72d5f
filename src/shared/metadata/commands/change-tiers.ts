import type { Change } from '../change.ts'
import type { ClusterRow } from '../cluster-row.ts'
import type { Decision } from '../decision.ts'
import type { Image } from '../image.ts'
import { type ClusterTiers, NO_TIER, NO_TIERS, ownsBucket } from '../tier.ts'
import { isTiered } from '../tier-config.ts'
import type { Topic } from '../topic.ts'
import { changedPartitions } from './partitions-of-broker.ts'

export type ChangeTiersCommand = { readonly type: 'ChangeTiersCommand'; readonly time: number } & (
  | /** An operator says that no other cluster needs the objects of this one. */ { readonly claims: true }
  | /** This cluster is a clone of that one. */ { readonly formerId: string }
  | /** The objects of this deleted topic are gone. */ { readonly sweptTopicId: string }
)

export function decide({ cluster }: Image, command: ChangeTiersCommand): Decision {
  const { formerIds, deleted } = cluster.tiers ?? NO_TIERS
  if ('formerId' in command)
    return { changes: [withTiers(cluster, { formerIds: [command.formerId, ...formerIds] })] }
  if ('claims' in command)
    return {
      changes: ownsBucket(cluster) ? [] : [withTiers(cluster, { claimedFor: cluster.recoveredAt ?? 0 })],
    }
  const left = deleted.filter(({ topicId }) => topicId !== command.sweptTopicId)
  return { changes: left.length === deleted.length ? [] : [withTiers(cluster, { deleted: left })] }
}

function withTiers(cluster: ClusterRow, more: Partial<ClusterTiers>): Change {
  return { kind: 'clusterSet', cluster: { ...cluster, tiers: { ...(cluster.tiers ?? NO_TIERS), ...more } } }
}

/** Returns the marker by which the objects of a deleted topic are deleted. */
export function onTopicDeleted(image: Image, topic: Topic, deletedAt: number): Change[] {
  if (!isTiered(topic.config) && image.tiers.ofTopic(topic.id).length === 0) return []
  const leaderEpoch = image.partitionsOf(topic).reduce((most, one) => Math.max(most, one.leaderEpoch), 0)
  const marker = { topicId: topic.id, partitions: topic.rows.length, leaderEpoch, deletedAt }
  return [withTiers(image.cluster, { deleted: [...(image.cluster.tiers?.deleted ?? []), marker] })]
}

/** Empties the rows. The next number is used up too, since an upload may be under way: so every object is an orphan now. */
export function onSwitchedOff(image: Image, { id: topicId, rows }: Topic): Change[] {
  return rows.map((row, partition) => {
    const { version, number, end, droppedEnd, recoveredAt } = image.tierOf(topicId, partition)
    const tier = {
      ...NO_TIER,
      version: version + 1,
      number: number + 1,
      recoveredAt,
      droppedEnd: Math.max(end, droppedEnd),
    }
    return { kind: 'tierSet', row, tier: { topicId, partition, tier } }
  })
}

/**
 * Recovered metadata may have forgotten that a topic was tiered. Its leaders then begin again in a new epoch, and so look into the
 * bucket before they take records. `changes`: the others of the same command.
 */
export function onSwitchedOn(image: Image, topic: Topic, changes: readonly Change[]): readonly Change[] {
  if (topic.createdAt > (image.cluster.recoveredAt ?? 0)) return changes
  const changed = new Map(
    changes.flatMap(one => (one.kind === 'partitionChanged' ? [[one.row, one.partition]] : [])),
  )
  return changedPartitions(image, topic.rows, (before, row) => ({
    ...(changed.get(row) ?? before),
    leaderEpoch: before.leaderEpoch + 1,
    partitionEpoch: before.partitionEpoch + 1,
  }))
}
