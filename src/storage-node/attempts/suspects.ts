// A worker that dies takes all its jobs with it, and nobody knows which of them has killed it. So each of them is a *suspect*: it may be a
// poison job. The more often a suspect has failed, the fewer other suspects its next worker may hold beside it. Its last attempt it
// shares with none, so a job that is dead after a crash has caused that crash.

import type { ShareRules } from '../../shared/metadata/share-config.ts'

/** The limit of a suspect that may run beside any number of others. */
export const NO_LIMIT = 2 ** 30
/** The limits that a suspect can have: the most suspects that one worker may hold while it holds this one. */
export const SUSPECT_LIMITS = [NO_LIMIT, 8, 1] as const
export type SuspectLimit = (typeof SUSPECT_LIMITS)[number]

/** Most crashes have nothing to do with a job. So it takes a second failure before suspects are kept apart. */
const FEW_AFTER = 2
/** With many attempts, healthy jobs must not crash along with a poison job until its last one. */
const ALONE_AFTER = 4

export function suspectLimitAfter(failed: number, rules: Pick<ShareRules, 'deliveriesMax'>): SuspectLimit {
  if (failed >= ALONE_AFTER || failed >= rules.deliveriesMax - 1) return 1
  return failed >= FEW_AFTER ? 8 : NO_LIMIT
}

/** The suspects that a worker holds: their number, and the lowest of their limits. */
export type LockedSuspects = { readonly count: number; readonly limit: number }

export const NO_SUSPECTS: LockedSuspects = { count: 0, limit: NO_LIMIT }
/** Stands for a worker that is to get no suspect now. */
export const NO_CAPACITY_FOR_SUSPECTS: LockedSuspects = { count: 0, limit: 0 }

export function together(some: LockedSuspects, others: LockedSuspects): LockedSuspects {
  return others.count === 0
    ? some
    : { count: some.count + others.count, limit: Math.min(some.limit, others.limit) }
}

/** Returns how many more suspects with this limit the worker may get. */
export function capacityFor(limit: number, held: LockedSuspects): number {
  return Math.max(0, Math.min(limit, held.limit) - held.count)
}
