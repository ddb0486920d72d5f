import { parseDelay } from 'dmq-wire/base/due-time'
import { parseTime } from 'dmq-wire/base/time-text'

export const PAST_TIMES = 'a time ago such as 7d or 2h, or a time with its zone such as 2026-12-24T18:00:00Z'

/** Reads one of {@link PAST_TIMES}, as epoch milliseconds. Null: it is none. */
export function parsePastTime(given: string, now: number): number | null {
  const text = given.trim()
  // A bare number could be meant as an offset.
  const ago = /^[\d.]+$/.test(text) ? null : parseDelay(text)
  const time = ago?.ok ? now - ago.value : parseTime(text)
  return time === null ? null : Math.max(0, Math.floor(time))
}
