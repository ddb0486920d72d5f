// Weighted fair queueing for jobs whose length nobody knows ahead. A free slot goes to the key that has had the least slot time for its
// weight. Running attempts count as they run.

import { assert } from '../../../../shared/base/assert.ts'

/** A start costs this much, so that keys take turns even if the clock stands still. */
const START_MS = 0.05

/** A key that joins goes before one that has come just as far. */
const TIE_MS = 1e-6

/**
 * The keys that wait with jobs of one priority. When none waits, it ends and all slot time is forgotten: a key owes nothing for slots that
 * nobody else has wanted. `time`: how far the keys have come that get slots now. `entry`: where the next key joins. `weight`: of all.
 */
export type Contest = { readonly priority: number; time: number; entry: number; weight: number }

export type Share = {
  weight: number
  running: number
  /** Its milliseconds in slots up to `countedAt`, divided by its weight. */
  used: number
  countedAt: number
  /** See {@link aheadOf}. It is set whenever the key changes. */
  aheadMs: number
}

/** The key with the lowest score is next. A score only grows with time, so an old one is a lower bound. */
export function scoreOf(share: Share): number {
  return share.used + expectedOf(share)
}

/**
 * Returns the time that counts for each running attempt beyond what it has had. Without it, a key that is a little behind would get all
 * free slots at once, and one with slow jobs would keep them.
 */
export function aheadOf(queueMeanMs: number, ownMeanMs: number): number {
  return Math.max(2 * queueMeanMs, ownMeanMs / 2)
}

function expectedOf({ running, weight, aheadMs }: Share): number {
  return (running * aheadMs) / weight
}

export function isCounted({ running, countedAt }: Share, now: number): boolean {
  return running === 0 || countedAt >= now
}

export function countUpTo(share: Share, now: number): void {
  share.used += (share.running * Math.max(0, now - share.countedAt)) / share.weight
  share.countedAt = now
}

export function countStart(share: Share): void {
  share.used += START_MS / share.weight
}

/**
 * For a key that could not take a slot until now. It has saved up nothing, and is among the next. Each such key joins a little behind the
 * one before, or a stream of new keys would starve those with a backlog. `isNew`: it has had no part in this contest.
 */
export function join(contest: Contest, share: Share, meanMs: number, isNew: boolean): void {
  assert(contest.weight >= share.weight, 'a contest counts the weight of a key that joins it')
  if (!isNew && scoreOf(share) >= contest.time) return
  const { time, entry, weight } = contest
  const own = Math.max(time, entry)
  contest.entry = Math.min(own + meanMs / (2 * weight), time + meanMs)
  share.used = own - TIE_MS - (isNew ? 0 : expectedOf(share))
}

export const FIRST_MEAN_MS = START_MS

/** One attempt of hours must not rule the next thousand, so the mean follows it only part of the way. */
export function meanWith(meanMs: number, attemptMs: number): number {
  return Math.max(START_MS, meanMs + (Math.min(attemptMs, 16 * meanMs) - meanMs) / 8)
}

/** A key's own mean falls at once, or one long attempt would keep its quick ones to a single slot. */
export function ownMeanWith(meanMs: number, attemptMs: number): number {
  return meanMs === 0 ? attemptMs : Math.min(meanWith(meanMs, attemptMs), 4 * attemptMs)
}
