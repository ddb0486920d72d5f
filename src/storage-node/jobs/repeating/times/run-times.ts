import type { Result } from 'dmq-wire/base/result'
import { type Cron, nextWallTime, parseCron, SEARCH_MS } from './cron.ts'
import { TimeZone } from './time-zone.ts'

const DAY_MS = 86_400_000
export const EVERY_MS_MIN = 1_000
const PATTERNS_KEPT = 1_000

/** When a repeating job runs. An interval counts from 1970, so no restart shifts it. */
export type Timing = { readonly cron: string; readonly zone: string } | { readonly everyMs: number }

/** Many repeating jobs have one pattern. */
const PARSED = new Map<string, Result<Cron>>()

/** Returns the first run after a time, or a text that says why there is none. Times are epoch milliseconds. */
export function nextRunAfter(timing: Timing, after: number): number | string {
  if ('everyMs' in timing) return (Math.floor(after / timing.everyMs) + 1) * timing.everyMs
  if (PARSED.size === PATTERNS_KEPT) PARSED.clear()
  const cron = PARSED.get(timing.cron) ?? parseCron(timing.cron)
  PARSED.set(timing.cron, cron)
  if (!cron.ok) return cron.error
  const zone = TimeZone.named(timing.zone)
  if (zone === null)
    return `the time zone ${JSON.stringify(timing.zone)} is not known; expected a name such as Europe/Berlin, America/New_York or UTC`
  return (
    nextInZone(cron.value, zone, after) ??
    `the cron pattern ${JSON.stringify(timing.cron)} never matches; expected a day that its month has, such as "0 0 L 2 *" for the last of February`
  )
}

/** Returns the first `count` runs from `first` on, which is one of them. */
export function runsFrom(timing: Timing, first: number, count: number): number[] {
  const runs = [first]
  while (runs.length < count) {
    const next = nextRunAfter(timing, runs.at(-1)!)
    if (typeof next === 'string') break
    runs.push(next)
  }
  return runs
}

/**
 * A fixed time runs once: at its first occurrence, or at the end of the gap that skips it. Any other pattern runs whenever the clocks
 * show a time that it matches. Second occurrences come out of order, so the search goes on until no first one can be earlier.
 */
function nextInZone(cron: Cron, zone: TimeZone, after: number): number | null {
  const end = after + SEARCH_MS
  // The search below begins an hour early for a whole day before the clocks go back, which is 3,600 steps for a pattern of seconds.
  const offset = zone.offsetAt(after)
  const soon = cron.isFixedTime ? null : nextWallTime(cron, after + offset, after + offset + DAY_MS)
  if (soon !== null && soon - offset <= after + DAY_MS && zone.offsetAt(soon - offset) === offset)
    return soon - offset

  const from = after + Math.min(zone.offsetAt(after), zone.offsetAt(after + DAY_MS))
  let best: number | null = null
  for (let wall = nextWallTime(cron, from, end); wall !== null; wall = nextWallTime(cron, wall, end)) {
    const shown = zone.timesOf(wall)
    const first = shown[0] ?? zone.endOfGap(wall)
    const time = (cron.isFixedTime ? [first] : shown).find(one => one > after)
    if (time !== undefined) best = Math.min(best ?? time, time)
    if (best !== null && first >= best) break
  }
  return best
}
