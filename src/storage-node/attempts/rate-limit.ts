// The generic cell rate algorithm. Its whole state is one time, `allowedAtUs`: each delivery moves it on by the interval of the rate,
// and none is made that would move it more than a burst ahead of now. So any span has at most its share of deliveries, and a burst.

import type { Rate } from '../../shared/metadata/share-config.ts'

/** Returns how many jobs may be delivered now. `now`: epoch milliseconds. */
export function allowanceOf({ intervalUs, burst }: Rate, allowedAtUs: number, now: number): number {
  const aheadUs = Math.max(0, allowedAtUs - 1_000 * now)
  return Math.max(0, burst - Math.ceil(aheadUs / intervalUs))
}

/** Returns the state after one more delivery. */
export function afterDelivery({ intervalUs }: Rate, allowedAtUs: number, now: number): number {
  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(allowedAtUs, 1_000 * now) + intervalUs)
}

/** Returns the time from which on one job may be delivered, in epoch milliseconds. */
export function nextAllowedAt({ intervalUs, burst }: Rate, allowedAtUs: number): number {
  return Math.ceil((allowedAtUs - (burst - 1) * intervalUs) / 1_000)
}

/** Returns the state as this rate could have left it. A slower rate before it, or a clock that was ahead, must not stop the queue. */
export function withinRate(rate: Rate | null, allowedAtUs: number, now: number): number {
  return rate === null ? 0 : Math.min(allowedAtUs, 1_000 * now + rate.burst * rate.intervalUs)
}

/** True if workers have lately taken all that the rate allows. They come a moment after they may, so it looks half an interval back. */
export function isUsedUp(rate: Rate, allowedAtUs: number, now: number): boolean {
  return allowanceOf(rate, allowedAtUs, now - rate.intervalUs / 2_000) <= rate.burst / 2
}
