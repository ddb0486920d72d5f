// How many jobs a queue lets begin, and who gets them.

import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import { afterDelivery, allowanceOf, isUsedUp, nextAllowedAt, withinRate } from '../../attempts/rate-limit.ts'

/** What a queue stores beside its jobs. Its rate and its hold must outlast a leader. */
export type DispatchState = {
  readonly allowedAtUs: number
  readonly heldUntil: number
  /** Jobs that have succeeded, and attempts that have failed. */
  readonly finished: number
  readonly failed: number
}

export const NO_DISPATCH_STATE: DispatchState = { allowedAtUs: 0, heldUntil: 0, finished: 0, failed: 0 }

type Rules = Pick<ShareRules, 'isPaused' | 'locksMax' | 'runningMax' | 'rate'>

/** `opensAt`: when more may begin without any job's end; left out: no time changes that. */
export type Allowance = { readonly jobs: number; readonly opensAt?: number }

export function allowanceAt(rules: Rules, state: DispatchState, running: number, now: number): Allowance {
  if (rules.isPaused) return { jobs: 0 }
  if (state.heldUntil > now) return { jobs: 0, opensAt: state.heldUntil }
  const free = Math.max(0, slotsOf(rules) - running)
  if (rules.rate === null) return { jobs: free }
  const allowedAtUs = withinRate(rules.rate, state.allowedAtUs, now)
  const jobs = allowanceOf(rules.rate, allowedAtUs, now)
  return jobs > 0 ? { jobs: Math.min(free, jobs) } : { jobs, opensAt: nextAllowedAt(rules.rate, allowedAtUs) }
}

function slotsOf({ locksMax, runningMax }: Rules): number {
  return runningMax || locksMax
}

/** Returns the state as the present rate could have left it. It has to be stored, or it would be as far ahead at each look. */
export function cutToRate({ rate }: Rules, state: DispatchState, now: number): DispatchState {
  const allowedAtUs = rate === null ? state.allowedAtUs : withinRate(rate, state.allowedAtUs, now)
  return allowedAtUs === state.allowedAtUs ? state : { ...state, allowedAtUs }
}

export function afterBegin({ rate }: Rules, state: DispatchState, now: number): DispatchState {
  if (rate === null) return state
  return { ...state, allowedAtUs: afterDelivery(rate, withinRate(rate, state.allowedAtUs, now), now) }
}

/** Says what keeps workers from the available jobs. A hold counts also without any. */
export function limitOf(
  rules: Rules,
  state: DispatchState,
  { running, available }: { readonly running: number; readonly available: number },
  now: number,
): 'hold' | 'running' | 'rate' | null {
  if (state.heldUntil > now) return 'hold'
  if (available === 0) return null
  if (rules.runningMax > 0 && running >= rules.runningMax) return 'running'
  const { rate } = rules
  return rate !== null && isUsedUp(rate, withinRate(rate, state.allowedAtUs, now), now) ? 'rate' : null
}

/** Deals jobs among workers that want so many each, as cards are dealt: in turn, from the first on. */
export function dealt(wanted: readonly number[], jobs: number): number[] {
  const shares = wanted.map(() => 0)
  let open = [...wanted.keys()].filter(i => wanted[i]! > 0)
  for (let left = jobs; left > 0 && open.length > 0; open = open.filter(i => shares[i]! < wanted[i]!)) {
    const each = Math.max(1, Math.floor(left / open.length))
    for (const i of open) {
      const more = Math.min(each, wanted[i]! - shares[i]!, left)
      shares[i]! += more
      left -= more
    }
  }
  return shares
}
