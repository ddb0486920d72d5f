import type { ReasonCounts, Redriven } from './letter-schemas.ts'
import type { PhaseCounts, QueuePartition, QueueRow, SubscriptionView } from './queue-view-schemas.ts'
import type { RepeatView } from './schedule-schemas.ts'

type Age = 'oldestAvailableMs' | 'oldestRunningMs' | 'oldestBlockedMs'

export const NO_COUNTS: PhaseCounts = {
  scheduled: 0,
  available: 0,
  running: 0,
  retrying: 0,
  blocked: 0,
  completed: 0,
  dead: 0,
}

export function phasesOf({
  schedule,
  tracked,
  ofStatuses,
}: Pick<QueueRow, 'schedule' | 'tracked' | 'ofStatuses'>): PhaseCounts {
  if (schedule?.count === null) return { ...NO_COUNTS, scheduled: null, completed: null, dead: null }
  const { unsent = 0, completed = 0 } = tracked ?? {}
  const { retrying = 0, dead = 0, direct, flows, keys } = ofStatuses ?? {}
  const ofKeys = keys?.blocked ?? 0
  return {
    scheduled: schedule?.count ?? 0,
    available: unsent - ofKeys,
    running: direct?.running ?? 0,
    retrying,
    blocked: (flows?.parents ?? 0) + ofKeys,
    completed,
    dead: dead + (direct?.dying ?? 0),
  }
}

/** Counts the dead jobs whose flows are cancelled. They are no sign of trouble, and no redrive runs them. */
export function cancelledIn({ ofStatuses }: Pick<QueueRow, 'ofStatuses'>): number {
  return ofStatuses?.cancelled ?? 0
}

/** Counts the dead jobs if they are more than is usual for their queue, and else returns 0. */
export function unusualDeadIn(queue: QueueRow): number {
  const dead = (queue.dead ?? 0) - cancelledIn(queue)
  return dead > (queue.usualDead ?? 0) ? dead : 0
}

/** True if more workers would not help, also between two full windows of their rate limit. */
export function isAtLimit({ limitedBy, tracked, available }: QueueRow): boolean {
  return limitedBy != null || (tracked?.windowMax !== undefined && available > 0)
}

/** Null: it reads, or pauses only since enough jobs wait. */
export function whyStopped({ stoppedBy, fault }: SubscriptionView): string | null {
  if (stoppedBy === 'dead') return 'it has too many dead jobs'
  return stoppedBy === 'full' ? 'its node has no room for more jobs' : fault
}

/** A key with a long backlog is not stuck as long as it moves. */
export function stuckKeyMsOf({ ofStatuses, oldestBlockedMs = 0 }: QueueRow): number {
  return Math.min(oldestBlockedMs, ofStatuses?.keys?.stuckMs ?? oldestBlockedMs)
}

/** Returns what is told of a queue beside its counts by state. */
export function figuresOf(
  partitions: readonly QueuePartition[],
  { tracked, ofStatuses }: Pick<QueueRow, 'tracked' | 'ofStatuses'> = {},
): Pick<
  QueueRow,
  | 'topics'
  | 'isComplete'
  | 'letterFault'
  | 'limitedBy'
  | 'heldUntil'
  | 'dying'
  | 'deleted'
  | 'finished'
  | 'failed'
  | 'unread'
  | Age
> {
  const { unsent = 0, limitedUntil = null } = tracked ?? {}
  const { oldestAvailableMs = 0, direct, keys, lacksDead } = ofStatuses ?? {}
  const { dying = 0, finished = 0, failed = 0 } = direct ?? {}
  const sum = (name: 'deleted' | 'unread'): number =>
    partitions.reduce((all, one) => all + (one[name] ?? 0), 0)
  return {
    topics: [...new Set(partitions.map(({ topic }) => topic))],
    isComplete: partitions.every(({ end }) => end !== null) && lacksDead === undefined,
    letterFault: direct?.letterFault ?? null,
    dying,
    deleted: sum('deleted'),
    ...(partitions.length > 0 && { unread: sum('unread') }),
    finished,
    failed,
    limitedBy: direct?.limitedBy ?? (limitedUntil !== null && unsent > 0 ? 'rate' : null),
    heldUntil: direct?.heldUntil ?? null,
    oldestAvailableMs: partitions.reduce(
      (most, one) => Math.max(most, one.oldestAvailableMs),
      oldestAvailableMs,
    ),
    oldestRunningMs: direct?.oldestRunningMs ?? 0,
    oldestBlockedMs: keys?.oldestBlockedMs ?? 0,
  }
}

export const NOTHING_REDRIVEN: Readonly<Redriven> = {
  reopened: 0,
  appended: 0,
  repeated: 0,
  deleted: 0,
  unusable: 0,
  stalled: null,
  next: null,
}

/** Runs a redrive to its end, and resolves with the sums of its steps. */
export async function redriveAll(step: (next: Redriven['next']) => Promise<Redriven>): Promise<Redriven> {
  const sums = { ...NOTHING_REDRIVEN }
  do {
    const done = await step(sums.next)
    for (const name of ['reopened', 'appended', 'repeated', 'deleted', 'unusable'] as const)
      sums[name] += done[name]
    for (const name of ['dropped', 'idTaken', 'cancelled'] as const)
      if (done[name] !== undefined) sums[name] = (sums[name] ?? 0) + done[name]
    if (done.pending !== undefined) sums.pending = done.pending
    sums.stalled = done.stalled
    sums.next = done.next
  } while (sums.next !== null)
  return sums
}

/** Counts the dead jobs by their reasons, through all pages. */
export async function countAllReasons(
  page: (before: string | undefined) => Promise<ReasonCounts>,
): Promise<Omit<ReasonCounts, 'next'>> {
  const byReason = new Map<string, ReasonCounts['reasons'][number]>()
  let count = 0
  let before: string | undefined
  do {
    const found: ReasonCounts = await page(before)
    count += found.count
    for (const one of found.reasons) {
      const newer = byReason.get(one.reason)
      byReason.set(one.reason, newer === undefined ? one : { ...newer, count: newer.count + one.count })
    }
    before = found.next ?? undefined
  } while (before !== undefined)
  return { count, reasons: [...byReason.values()].sort((a, b) => b.count - a.count) }
}

export function timingText({ cron, zone, everyMs }: Pick<RepeatView, 'cron' | 'zone' | 'everyMs'>): string {
  if (everyMs === null) return `${cron} (${zone ?? "its workers' zone"})`
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 })
  const [unit, ms] = units.find(([, length]) => everyMs % length === 0)!
  return `every ${everyMs / ms}${unit}`
}
