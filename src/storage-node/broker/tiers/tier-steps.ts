// The decisions of tiered storage for one replica. They read no clock, no disk and no bucket.

import { assert } from '../../../shared/base/assert.ts'
import type { Adoption, OffsetRange, TierRow } from '../../../shared/metadata/tier.ts'
import { localRetention } from '../../../shared/metadata/tier-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import type { TierLimits } from '../../tiers/limits.ts'

/** What decides the next change of a partition's tier row. */
export type ReplicaView = {
  /** `elected`: the metadata names it as the leader, but it serves only when its log agrees with the row. */
  readonly role: 'follower' | 'elected' | 'leader'
  /** Set after a recovery or a clone, until the row counts again. */
  readonly adoption: Adoption | null
  /** True if the log has, or had, all records of the row. */
  readonly agrees: boolean
  /** The log start offset. */
  readonly start: number
  readonly localStart: number
  readonly compactedEnd: number
  readonly stableEnd: number
  readonly isUploadDue: boolean
  /** True if a replica is to begin at the row's end, and may find no footer for that. */
  readonly needsSeal: boolean
  /** What an operator has asked to give up. */
  readonly toGiveUp: readonly OffsetRange[]
}

export type TierStep =
  | { readonly kind: 'idle' }
  /** Takes the row of a snapshot as it is, without the bucket. */
  | { readonly kind: 'restore' }
  /** Finds where the bucket ends. */
  | { readonly kind: 'adopt'; readonly folder: 'original' | 'own' }
  /** Empties the log, which goes on at the row's end. */
  | { readonly kind: 'resume' }
  /** Uploads an empty segment, whose footer has what a new replica needs. */
  | { readonly kind: 'seal' }
  | { readonly kind: 'giveUp'; readonly ranges: readonly OffsetRange[] }
  /** Looks in the bucket for evicted records that the row does not list. */
  | { readonly kind: 'extend'; readonly unlisted: OffsetRange }
  | { readonly kind: 'upload'; readonly end: number }
  | { readonly kind: 'raiseStart'; readonly start: number }
  | { readonly kind: 'blocked'; readonly reason: string }

const IDLE = { kind: 'idle' } as const

export function nextTierStep(replica: ReplicaView, row: TierRow): TierStep {
  const { role, adoption, start, localStart, toGiveUp } = replica
  assert(start <= localStart && row.start <= row.end, 'a log and a tier begin before they end')
  if (role === 'follower') return IDLE
  if (adoption === 'snapshot') return { kind: 'restore' }
  if (adoption !== null) return { kind: 'adopt', folder: adoption }
  if (toGiveUp.length > 0) return { kind: 'giveUp', ranges: toGiveUp }
  if (role === 'leader') return nextStepOfLeader(replica, row)
  if (replica.agrees) return IDLE
  return replica.needsSeal ? { kind: 'seal' } : { kind: 'resume' }
}

function nextStepOfLeader(replica: ReplicaView, row: TierRow): TierStep {
  const { start, localStart, compactedEnd, stableEnd } = replica
  const from = Math.max(row.end, start)
  // Up to `droppedEnd` they were deleted with the tier, and the log start is about to follow.
  if (from < localStart)
    return localStart <= row.droppedEnd ? IDLE : { kind: 'extend', unlisted: { from, to: localStart } }
  if (replica.isUploadDue) {
    assert(from < stableEnd, 'only stable records are due for an upload')
    if (from >= compactedEnd) return { kind: 'upload', end: stableEnd }
    // Each replica has compacted by itself, so their batches differ.
    const reason = `it was compacted up to offset ${compactedEnd}. Uploads begin when those records are deleted`
    return { kind: 'blocked', reason }
  }
  if (replica.needsSeal && row.last !== null) return { kind: 'seal' }
  if (start <= row.start || row.start === row.end) return IDLE
  // If the whole tier has expired, an empty segment takes the place of the last one, which is never deleted.
  return start < row.end ? { kind: 'raiseStart', start } : { kind: 'upload', end: start }
}

/** The stable records that are not uploaded: their bytes, and how long the first has waited. */
export type UploadLag = { readonly bytes: number; readonly ms: number }

/** Without `isTime`, only a full segment is due. */
export function isUploadDue(
  { bytes, ms }: UploadLag,
  config: Topic['config'],
  limits: TierLimits,
  { isTime, isDiskLow }: { readonly isTime: boolean; readonly isDiskLow: boolean },
): boolean {
  if (bytes >= limits.segmentBytes) return true
  if (bytes === 0 || !isTime) return false
  const bytesMax = Math.min(
    configNumber(config, 'segment.bytes'),
    localRetention(config, 'bytes'),
    isDiskLow ? limits.lowDiskBytes : Number.POSITIVE_INFINITY,
  )
  const msMax = Math.min(
    limits.uploadWaitMs,
    configNumber(config, 'segment.ms'),
    localRetention(config, 'ms'),
  )
  return bytes >= bytesMax || ms >= msMax
}

/** What an eviction rests on. `logNumber` changes when the log is emptied. */
export type EvictionBasis = {
  readonly row: TierRow | null
  readonly logNumber: number
  readonly takesUploads: boolean
}

/** True if records before `end`, which this node has found in the bucket as of `checked`, may leave its disk `now`. */
export function mayEvict(end: number, checked: EvictionBasis, now: EvictionBasis): boolean {
  assert(
    checked.row !== null && end <= checked.row.end,
    'only offsets that the controller has committed are evicted',
  )
  return (
    now.takesUploads &&
    now.logNumber === checked.logNumber &&
    now.row?.droppedEnd === checked.row.droppedEnd &&
    now.row.recoveredAt === checked.row.recoveredAt
  )
}
