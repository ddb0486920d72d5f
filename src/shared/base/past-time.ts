import { delayIn } from 'dmq-wire/base/due-time'
import { timeIn } from 'dmq-wire/base/time-text'

export const PAST_TIMES = 'a time ago such as 7d or 2h, or a time with its zone such as 2026-12-24T18:00:00Z'

/** Reads one of {@link PAST_TIMES}, as epoch milliseconds. Null: it is none. */
export function pastTimeIn(given: string, now: number): number | null {
  const text = given.trim()
  // A bare number could be meant as an offset.
  const ago = /^[\d.]+$/.test(text) ? null : delayIn(text)
  const time = typeof ago === 'number' ? now - ago : timeIn(text)
  return time === null ? null : Math.max(0, Math.floor(time))
}
