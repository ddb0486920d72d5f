import type { Semaphore } from '../../../shared/base/semaphore.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import type { ControllerRequests } from '../../node/controller-requests.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { folderOf } from '../../tiers/keys.ts'
import type { RemoteParts } from '../../tiers/remote-chunks.ts'
import type { Place } from '../place.ts'

export type TierEvents = {
  /** Called when work on a partition fails for a new reason. It is tried again. */
  failed(event: LogOwner & { readonly reason: string }): void
  lost(event: LogOwner & { readonly from: number; readonly to: number; readonly reason: string }): void
  /** A replica has emptied its log, and goes on where the bucket ends. */
  resumed(event: LogOwner & { readonly end: number }): void
  /** After a recovery of the metadata, the leader has found where the bucket ends. */
  adopted(event: LogOwner & { readonly end: number }): void
  /** The bucket has objects of a topic that the metadata does not know. They stay. */
  unknown(event: { readonly location: string }): void
}

/** What the tiered partitions of a node share. */
export type TierParts = Omit<RemoteParts, 'damaged' | 'sound'> & {
  readonly place: Place
  /** Clock by which records grow old. */
  readonly ages: Clock
  readonly controller: Pick<ControllerRequests, 'commitTier' | 'noteTierSwept'>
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

/** Returns the folders with objects of a partition, the one for new objects first. */
export function foldersOf({ clusterId, image }: Place, owner: LogOwner): string[] {
  return [clusterId!, ...(image.cluster.tiers?.formerIds ?? [])].map(id => folderOf(id, owner))
}
