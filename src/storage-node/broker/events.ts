import type { LogOwner } from '../records/records-parts.ts'

/** Events in the records of a broker. */
export type RecordEvents = {
  /** Some records on the disk are damaged, or the system does not let this node read them. */
  damaged(event: { readonly topicId: string; readonly partition: number; readonly reason: string }): void
  /** Damaged records were replaced, from `from` up to `to`, with copies from this broker. */
  repaired(event: {
    readonly topicId: string
    readonly partition: number
    readonly from: number
    readonly to: number
    readonly brokerId: number
  }): void
  /** An operator has given up damaged records, from `from` up to `to`. */
  givenUp(event: {
    readonly topicId: string
    readonly partition: number
    readonly from: number
    readonly to: number
  }): void
  /** A transaction whose marker was lost has its outcome now. `first`: the offset of its first record. */
  resolved(event: {
    readonly topicId: string
    readonly partition: number
    readonly producerId: number
    readonly first: number
  }): void
  /** A replica was compacted, from so many bytes to so many. */
  compacted(event: LogOwner & { readonly before: number; readonly after: number }): void
  /** A compaction could not go on. It is tried again. */
  notCompacted(event: LogOwner & { readonly reason: string }): void
  /** The logs of replicas that this node does not host any more were deleted. */
  deleted(event: { readonly partitions: number }): void
  /** So many logs belong to no replica, and stay. The metadata has lost their partitions, or these went on without this disk. */
  kept(event: { readonly partitions: number; readonly cause: 'wentBack' | 'givenUp' }): void
  /** Files of deleted logs are left: the next start tries again. */
  notDeleted(event: { readonly error: unknown }): void
}

/** Events in the copying of records from leaders. */
export type ReplicationEvents = {
  follows(event: { readonly leaderId: number }): void
  leaderLost(event: { readonly leaderId: number; readonly reason: string }): void
  /** The log of a follower differs from its leader's. It is cut back to where they are the same. */
  cut(event: {
    readonly topicId: string
    readonly partition: number
    readonly from: number
    readonly to: number
  }): void
  /** The log of a follower ends before tombstones or markers that its leader has removed. It is emptied, and copied from the start. */
  copiedAgain(event: LogOwner & { readonly end: number; readonly deleteHorizon: number }): void
  /** Something is wrong with the leader's records or its answer. The follower asks again, without end. */
  notCopied(event: {
    readonly leaderId: number
    readonly topicId: string
    readonly partition: number
    readonly reason: string
  }): void
}
