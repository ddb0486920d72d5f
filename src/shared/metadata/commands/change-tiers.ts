import type { Change } from '../change.ts'
import type { ClusterRow } from '../cluster-row.ts'
import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'
import { type ClusterTiers, NO_TIER, NO_TIERS, ownsBucket } from '../tier.ts'
import { isTiered } from '../tier-config.ts'
import type { Topic } from '../topic.ts'
import { changedPartitions } from './partitions-of-broker.ts'

type TierChange =
  /** An operator says that no other cluster needs the objects of this one. `deletesNewer`: nor those from after its snapshot. */
  | { readonly claims: true; readonly deletesNewer?: true }
  /** This cluster is a clone of that one. */
  | { readonly formerId: string; readonly goesForward?: boolean }
  /** The objects of this deleted topic are gone. */
  | { readonly sweptTopicId: string }
  /** A storage node has found the objects here. The first such command counts. `folder` is taken if the cluster needs one. */
  | { readonly tiesTo: string; readonly folder: string; readonly needsOwnFolder: boolean }
  /** All storage nodes have this bucket now. With `fresh`, it lacks the objects, so the cluster begins a new folder. */
  | { readonly movesTo: string; readonly fresh?: { readonly clusterId: string; readonly folder: string } }

export type ChangeTiersCommand = { readonly type: 'ChangeTiersCommand'; readonly time: number } & TierChange

export function decide({ cluster }: Image, command: ChangeTiersCommand, { time }: Moment): Decision {
  const change = changeOf(cluster, { ...command, time })
  return { changes: change === null ? [] : [withTiers(cluster, change)] }
}

function changeOf(cluster: ClusterRow, command: ChangeTiersCommand): Partial<ClusterTiers> | null {
  const { formerIds, deleted, location, folder, clone } = cluster.tiers ?? NO_TIERS
  const formerWith = (clusterId: string): readonly string[] =>
    folder === null ? formerIds : [folder ?? clusterId, ...formerIds]

  if ('formerId' in command) {
    const { formerId, goesForward, time: clonedAt } = command
    if (goesForward === undefined) return { formerIds: formerWith(formerId) }
    return {
      formerIds: formerWith(formerId),
      folder: null,
      clone: { clonedAt, goesForward, keepsNewer: true },
    }
  }
  if ('claims' in command) {
    const claimedFor = cluster.recoveredAt ?? 0
    if (command.deletesNewer && clone?.keepsNewer)
      return { claimedFor, clone: { ...clone, keepsNewer: false } }
    return ownsBucket(cluster) ? null : { claimedFor }
  }
  if ('tiesTo' in command) {
    const needsFolder = folder === null || (folder === undefined && command.needsOwnFolder)
    if (location !== undefined && (location !== command.tiesTo || !needsFolder)) return null
    return { location: command.tiesTo, ...(needsFolder && { folder: command.folder }) }
  }
  if ('movesTo' in command) {
    const { movesTo, fresh } = command
    if (fresh === undefined) return movesTo === location ? null : { location: movesTo }
    return { location: movesTo, formerIds: formerWith(fresh.clusterId), folder: fresh.folder }
  }
  const left = deleted.filter(({ topicId }) => topicId !== command.sweptTopicId)
  return left.length === deleted.length ? null : { deleted: left }
}

function withTiers(cluster: ClusterRow, more: Partial<ClusterTiers>): Change {
  return { kind: 'clusterSet', cluster: { ...cluster, tiers: { ...(cluster.tiers ?? NO_TIERS), ...more } } }
}

/** Returns the row of the cluster with the marker by which the objects of a deleted topic are deleted, if it has any. */
export function onTopicDeleted(image: Image, topic: Topic, deletedAt: number): ClusterRow {
  if (!isTiered(topic.config) && image.tiers.ofTopic(topic.id).length === 0) return image.cluster
  const leaderEpoch = image.partitionsOf(topic).reduce((most, one) => Math.max(most, one.leaderEpoch), 0)
  const marker = { topicId: topic.id, partitions: topic.rows.length, leaderEpoch, deletedAt }
  const tiers = image.cluster.tiers ?? NO_TIERS
  return { ...image.cluster, tiers: { ...tiers, deleted: [...(tiers.deleted ?? []), marker] } }
}

/** Empties the rows. The next number is used up too, since an upload may be under way: so every object is an orphan now. */
export function onSwitchedOff(image: Image, { id: topicId, rows }: Topic): Change[] {
  return rows.map((row, partition) => {
    const { version, number, end, droppedEnd, recoveredAt, inherited } = image.tierOf(topicId, partition)
    const tier = {
      ...NO_TIER,
      version: version + 1,
      number: number + 1,
      recoveredAt,
      droppedEnd: Math.max(end, droppedEnd),
      ...(inherited && { inherited }),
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
