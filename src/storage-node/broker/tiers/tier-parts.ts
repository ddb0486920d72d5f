import type { Semaphore } from 'dmq-wire/base/semaphore'
import type { Clock } from '../../../shared/io/clock.ts'
import { type OffsetRange, ownFolderIn } from '../../../shared/metadata/tier.ts'
import type { ControllerRequests } from '../../node/controller-requests.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { folderOf } from '../../tiers/keys.ts'
import type { RemoteParts } from '../../tiers/remote-chunks.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { Peers } from '../peers.ts'
import type { BucketTie } from './bucket-tie.ts'

export type ObjectCount = { readonly objects: number; readonly bytes: number }

export type TierEvents = {
  /** Called when work on a partition fails for a new reason. It is tried again. */
  failed(event: LogOwner & { readonly reason: string }): void
  /** The objects of a deleted topic stay for now. Without `topicId`: the search for objects of unknown topics has failed. */
  sweepFailed(event: { readonly topicId?: string; readonly reason: string }): void
  lost(event: LogOwner & { readonly from: number; readonly to: number; readonly reason: string }): void
  /** A replica has emptied its log, and goes on where the bucket ends. */
  resumed(event: LogOwner & { readonly end: number }): void
  /** After a recovery of the metadata, the leader has found where the bucket ends. */
  adopted(event: LogOwner & { readonly end: number }): void
  /** A replica has uploaded again what the bucket had lost. */
  replaced(event: LogOwner & OffsetRange): void
  /** The original of this clone has uploaded objects after the snapshot. They stay. */
  newer(event: LogOwner & ObjectCount): void
  /** The bucket has objects of a topic that the metadata does not know. They stay. */
  unknown(event: { readonly location: string }): void
}

/** What the tiered partitions of a node share. */
export type TierParts = Omit<RemoteParts, 'damaged' | 'sound' | 'replacements'> & {
  readonly clusterView: ClusterView
  /** Clock by which records grow old. */
  readonly expiryClock: Clock
  readonly controller: Pick<ControllerRequests, 'commitTier' | 'noteTierSwept' | 'tieBucket'>
  readonly tie: BucketTie
  readonly peers: Pick<Peers, 'ask'>
  readonly events: TierEvents
  /** Bound the partitions that do each of these at once. */
  readonly uploads: Semaphore
  readonly evictions: Semaphore
  readonly sweeps: Semaphore
  readonly uuid: () => string
  /** True shortly before the disk refuses writes. */
  readonly isDiskLow: () => boolean
  /** Resolves when the metadata meets the condition, or after `ms`. */
  readonly waitForMetadata: (isMet: () => boolean, ms: number) => Promise<void>
}

export function ownFolderOf({ clusterId, image }: ClusterView): string | null {
  return ownFolderIn(image.cluster, clusterId!)
}

/** Returns the folders of a cluster that may have objects, its own first. */
export function clusterFoldersOf(clusterView: ClusterView): string[] {
  const own = ownFolderOf(clusterView)
  return [...(own === null ? [] : [own]), ...(clusterView.image.cluster.tiers?.formerIds ?? [])]
}

/** Returns the folders that may have objects of a partition. */
export function foldersOf(clusterView: ClusterView, owner: LogOwner): string[] {
  return clusterFoldersOf(clusterView).map(folder => folderOf(folder, owner))
}

export function ownerOf({ topicId, id }: Pick<HostedPartition, 'topicId' | 'id'>): LogOwner {
  return { topicId, partition: id }
}
