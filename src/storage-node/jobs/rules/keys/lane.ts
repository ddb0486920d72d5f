// The rules for one key of a queue. Its *lane* has all that decides when its next job may begin.

import { type Rate, type ShareRules, usualBurstOf } from '../../../../shared/metadata/share-config.ts'
import { allowanceOf, nextAllowedAt } from '../../../attempts/rate-limit.ts'
import { type Share, scoreOf } from './slot-time.ts'

export type KeyRules = Pick<
  ShareRules,
  'isFair' | 'isOrdered' | 'deadHoldsKey' | 'runningPerKey' | 'ratePerKey' | 'jobsPerKey'
>

/** `backoff`: under order by key, an earlier job is in one. `wait`: one sleeps, or waits for a signal. `dead`: an earlier job has died. */
export type KeyStop = 'paused' | 'hold' | 'rate' | 'running' | 'backoff' | 'wait' | 'dead'

/** A limit that is left out is that of the queue, and 0 is none. */
export type OwnLimits = {
  readonly weight: number
  readonly maxRunning?: number | undefined
  readonly maxJobs?: number | undefined
  readonly intervalUs?: number | undefined
}

/** The jobs without a key have this hash. They take part as one key, and have no limit by key. */
export const NO_KEY = 0
/** The end of the hold of a paused key. */
export const PAUSED = Number.POSITIVE_INFINITY

/** What a lane is compared by. */
export type Standing = Share & {
  /** Of its next job. */
  priority: number
  sequence: number
}

export type LaneState = {
  readonly keyHash: number
  readonly running: number
  readonly retrying: number
  readonly suspended: number
  readonly holders: number
  readonly heldUntil: number
  readonly allowedAtUs: number
  readonly own: OwnLimits | null
}

/** Priority comes first. Then a fair queue serves the key that has had the least slot time for its weight. */
export function goesBefore(a: Standing, b: Standing, isFair: boolean): boolean {
  if (a.priority !== b.priority) return a.priority < b.priority
  if (isFair) {
    const difference = scoreOf(a) - scoreOf(b)
    if (difference !== 0) return difference < 0
  }
  return a.sequence < b.sequence
}

export function rateOf(
  { ratePerKey }: KeyRules,
  { keyHash, own }: Pick<LaneState, 'keyHash' | 'own'>,
): Rate | null {
  const intervalUs = own?.intervalUs
  if (keyHash === NO_KEY || intervalUs === 0) return null
  return intervalUs === undefined ? ratePerKey : { text: '', intervalUs, burst: usualBurstOf(intervalUs) }
}

/** Returns how many more of its jobs may run beside those that do. */
export function freeSlotsOf(rules: KeyRules, { keyHash, running, own }: LaneState): number {
  const max = rules.isOrdered ? 1 : (own?.maxRunning ?? rules.runningPerKey)
  return keyHash === NO_KEY || max === 0 ? Number.POSITIVE_INFINITY : Math.max(0, max - running)
}

/** Returns why none of its jobs may begin; null: one may. */
export function stopOf(rules: KeyRules, lane: LaneState, now: number): KeyStop | null {
  if (lane.heldUntil > now) return lane.heldUntil === PAUSED ? 'paused' : 'hold'
  if (rules.deadHoldsKey && lane.holders > 0) return 'dead'
  if (freeSlotsOf(rules, lane) === 0) return 'running'
  if (rules.isOrdered && lane.retrying > 0 && lane.keyHash !== NO_KEY) return 'backoff'
  if (rules.isOrdered && lane.suspended > 0 && lane.keyHash !== NO_KEY) return 'wait'
  const rate = rateOf(rules, lane)
  return rate !== null && allowanceOf(rate, lane.allowedAtUs, now) === 0 ? 'rate' : null
}

/** A faster rate stops its key and lets it go on many times between two looks at the queue. */
const SLOW_RATE_US = 1_000_000

/**
 * Returns how many of a lane's waiting jobs users see as available, and the limit for which they see the others as blocked. Each start
 * stops a key with a rate for a moment. If its backlog changed its state with that, counts would jump and lists would lose their place.
 */
export function shownStateOf(
  rules: KeyRules,
  lane: LaneState & { readonly waiting: number },
  stop: KeyStop | null,
  waiting = lane.waiting,
): { readonly unblocked: number; readonly limitedBy: KeyStop | null } {
  const rate = rateOf(rules, lane)
  const isBriefly = stop === 'rate' && rate!.intervalUs <= SLOW_RATE_US
  if (stop !== null && !isBriefly) return { unblocked: 0, limitedBy: stop }
  const bySlots = Math.min(waiting, freeSlotsOf(rules, lane))
  const unblocked = Math.min(bySlots, rate?.burst ?? bySlots)
  return { unblocked, limitedBy: unblocked < bySlots ? 'rate' : null }
}

/** Returns when a stop ends by itself; null: no time ends it. */
export function endOf(stop: KeyStop | null, rules: KeyRules, lane: LaneState): number | null {
  if (stop === 'rate') return nextAllowedAt(rateOf(rules, lane)!, lane.allowedAtUs)
  return stop === 'hold' ? lane.heldUntil : null
}

/** True for a stop that somebody has asked for, so that the age of its jobs is no sign of trouble. */
export function isHeld(stop: KeyStop | null): boolean {
  return stop === 'paused' || stop === 'hold' || stop === 'rate' || stop === 'wait'
}

/** Returns the most unfinished jobs that a key may have; 0: any number. */
export function jobsMaxOf({ jobsPerKey }: Pick<KeyRules, 'jobsPerKey'>, own: OwnLimits | null): number {
  return own?.maxJobs ?? jobsPerKey
}
