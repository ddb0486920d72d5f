// Decides how a partition goes on after a recovery or a restore. No disk is taken at its word for what exists: each may be from another
// moment, and the metadata from yet another.

import { assert } from '../../../shared/base/assert.ts'
import type { TierRow } from '../../../shared/metadata/tier.ts'
import {
  type DeletedLog,
  goesFurther,
  type LogEnd,
  type LogTrace,
} from '../../../shared/protocol/rest/log-traces.ts'

/** What one broker has said of the partition. `log`: of its replica. */
export type LogReport = Omit<LogTrace, 'topic' | 'partition'> & {
  readonly brokerId: number
  readonly log?: LogEnd
}

export type RecoveryCase = {
  readonly replicas: readonly number[]
  /** Null: the topic is not tiered. */
  readonly tier: Pick<TierRow, 'start' | 'end'> | null
  /** Brokers that may have a log of it, and have not answered. */
  readonly silent: readonly number[]
  /** Those that have started without their volume. */
  readonly blank: readonly number[]
  /** Those that have answered. One that knows nothing of the partition has no report. */
  readonly heard: readonly number[]
  readonly reports: readonly LogReport[]
}

export type RecoveryVerdict =
  | { readonly kind: 'waits'; readonly silent: readonly number[]; readonly blank: readonly number[] }
  /** A broker that has no replica keeps the longest log. */
  | { readonly kind: 'takeBack'; readonly brokerId: number }
  /** No disk has the records before `to`, and the replica on `brokerId` is to look in the bucket. `fault`: why it cannot. */
  | { readonly kind: 'search'; readonly brokerId: number; readonly to: number; readonly fault: string | null }
  /** No snapshot has these offsets. `brokerId`: the longest log that is left. */
  | {
      readonly kind: 'missing'
      readonly brokerId: number
      readonly from: number
      /** Null: nobody knows where the log ended. */
      readonly to: number | null
      readonly deletedBy: number | null
    }
  | { readonly kind: 'elect'; readonly brokerId: number }

export type LongestLog = LogEnd & { readonly brokerId: number; readonly isKept: boolean }

/** Returns the log that would lose the fewest records if it led; null: no replica has answered. A kept log must be longer to count. */
export function longestLog(reports: readonly LogReport[]): LongestLog | null {
  const logs = [
    ...reports.flatMap(({ brokerId, log }) => (log ? [{ ...log, brokerId, isKept: false }] : [])),
    ...reports.flatMap(({ brokerId, kept }) => (kept ? [{ ...kept, brokerId, isKept: true }] : [])),
  ]
  return logs.reduce<LongestLog | null>(
    (best, one) => (best === null || goesFurther(one, best) ? one : best),
    null,
  )
}

export function judgeRecovery(one: RecoveryCase): RecoveryVerdict {
  const { silent, blank, reports, tier } = one
  if (silent.length + blank.length > 0) return { kind: 'waits', silent, blank }
  const best = longestLog(reports)
  assert(best !== null, 'a replica that is not silent has told of its log')
  const { brokerId } = best
  if (best.isKept) return { kind: 'takeBack', brokerId }

  const lacking = reports
    .flatMap(({ brokerId: deletedBy, deleted }) => (deleted ? [{ ...deleted, deletedBy }] : []))
    .map(deleted => ({ ...deleted, from: firstLacking(deleted, best, tier) }))
    .filter(deleted => deleted.from < deleted.end && !isOnlyEarly(deleted, reports))
    .reduce<Lacking | null>((most, each) => (most === null || goesFurther(each, most) ? each : most), null)
  if (lacking !== null) {
    const { from, end: to, deletedBy } = lacking
    const search = reports.find(report => report.brokerId === brokerId)?.search
    const isSearched = search?.end === to && search.fault === null
    if (tier !== null && !isSearched) return { kind: 'search', brokerId, to, fault: search?.fault ?? null }
    return { kind: 'missing', brokerId, from, to, deletedBy }
  }
  if (hasWitness(one) || hasLeftSince(one)) return { kind: 'elect', brokerId }
  return { kind: 'missing', brokerId, from: Math.max(best.end, tier?.end ?? 0), to: null, deletedBy: null }
}

type Lacking = DeletedLog & { readonly from: number; readonly deletedBy: number }

/** Returns the first offset of a deleted log that neither the longest log nor the tier has. */
function firstLacking(deleted: DeletedLog, best: LogEnd, tier: RecoveryCase['tier']): number {
  if (!goesFurther(deleted, best)) return deleted.end
  // What a log of an earlier epoch has behind the start of the later one was never committed.
  const isEarlier = best.epoch !== null && deleted.epoch !== null && best.epoch < deleted.epoch
  const onDisk = isEarlier ? Math.min(best.end, deleted.epochStart) : best.end
  return Math.max(onDisk, deleted.start, tier?.end ?? 0)
}

/** True if some log was in sync when its snapshot was taken. What it lacks was written later, so nobody has been promised it. */
function isOnlyEarly({ inSyncFrom }: DeletedLog, reports: readonly LogReport[]): boolean {
  return reports.some(({ brokerId, log, kept, deleted }) => {
    const end = (kept ?? log)?.end
    // A broker that has deleted its own log since then has a new one, or none.
    const isSameLog = deleted === undefined || (end !== undefined && end >= deleted.end)
    return end !== undefined && isSameLog && end >= (inSyncFrom[brokerId] ?? Number.POSITIVE_INFINITY)
  })
}

/** False: the partition came to all its replicas after their snapshots, and no former replica says how far its log went. */
function hasWitness({ replicas, reports }: RecoveryCase): boolean {
  return reports.some(
    ({ brokerId, wasReplica = replicas.includes(brokerId), kept, deleted }) =>
      wasReplica ||
      kept !== undefined ||
      (deleted !== undefined && replicas.some(id => id in deleted.inSyncFrom)),
  )
}

/** True if the partition has moved away after the time of the metadata, to a broker whose disk is from before that move. */
function hasLeftSince({ replicas, heard, reports }: RecoveryCase): boolean {
  const untouched = heard.filter(id => !reports.some(({ brokerId, deleted }) => brokerId === id && deleted))
  return reports.some(
    ({ brokerId, deleted }) =>
      deleted !== undefined && replicas.includes(brokerId) && untouched.some(id => id in deleted.inSyncFrom),
  )
}
