import { failure, ok, type Result } from './result.ts'
import { parseTime } from './time-text.ts'
import { parseAmount, unitsText } from './units.ts'

/** A year, a leap year too. */
export const DELAY_MS_MAX = 366 * 86_400_000
/** 1973. A smaller number of milliseconds is no time that anybody means, and as seconds it reaches the year 5138. */
const TIME_MS_MIN = 1e11
const WITHOUT_ZONE = /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?)?$/

function shown(given: unknown): string {
  return typeof given === 'string' ? JSON.stringify(given.slice(0, 100)) : String(given)
}

/** Reads a delay: milliseconds, or a text such as `90s`, `3d` or `1h30m`. Returns milliseconds. */
export function parseDelay(given: number | string): Result<number> {
  const amount = typeof given === 'string' ? parseAmount(given, 'ms') : given
  const ms = typeof amount === 'number' || typeof amount === 'bigint' ? Math.ceil(Number(amount)) : Number.NaN
  if (Number.isNaN(ms))
    return failure(`the delay ${shown(given)} is not understood; expected ${unitsText('ms')}`)
  if (ms <= DELAY_MS_MAX) return ok(Math.max(0, ms))
  const hint = ms >= TIME_MS_MIN ? '. It looks like a time, and a delay counts from now' : ''
  return failure(`the delay ${shown(given)} is longer than a year, which is the limit${hint}`)
}

/**
 * Reads a time: a `Date`, epoch milliseconds, or ISO 8601 with a zone. Returns epoch milliseconds.
 * With `now`, a time that is more than a year ahead is wrong too.
 */
export function parseDueTime(given: Date | number | string, now?: number): Result<number> {
  const time = given instanceof Date ? timeOfDate(given) : timeOfText(given)
  if (!time.ok || now === undefined || time.value <= now + DELAY_MS_MAX) return time
  return failure(tooFarAhead(time.value, given instanceof Date ? given.toISOString() : given))
}

export function tooFarAhead(time: number, given: number | string = `${time}`): string {
  const hint =
    time >= 1_000 * TIME_MS_MIN ? '. It looks like microseconds; expected milliseconds since 1970' : ''
  return `the time ${shown(given)} is more than a year ahead, which is the limit${hint}`
}

function timeOfDate(date: Date): Result<number> {
  const time = date.getTime()
  if (Number.isNaN(time)) return failure('the time is an Invalid Date')
  if (time <= 0 || time >= TIME_MS_MIN) return ok(Math.max(0, time))
  return failure(
    `the time ${date.toISOString()} looks like a Date that was made from seconds; new Date() takes milliseconds`,
  )
}

function timeOfText(given: number | string): Result<number> {
  const text = String(given).trim()
  if (/^\d{1,20}(\.\d+)?$/.test(text)) {
    const time = Math.ceil(Number(text))
    if (time === 0 || time >= TIME_MS_MIN) return ok(time)
    return failure(
      time >= TIME_MS_MIN / 1_000
        ? `the time ${text} looks like seconds since 1970; expected milliseconds, such as ${time}000`
        : `the time ${text} lies in 1970; expected milliseconds since then. To wait for so long, give it as a delay`,
    )
  }
  if (WITHOUT_ZONE.test(text))
    return failure(
      `the time ${shown(text)} has no zone; write it as 2026-12-24T18:00:00Z for UTC, or with an offset such as +01:00`,
    )
  // `date +%z` and Python's `%z` leave the colon out.
  const time = parseTime(text.toUpperCase().replace(/(:\d\d(?:\.\d+)?[+-]\d\d)(\d\d)$/, '$1:$2'))
  if (time !== null) return ok(Math.max(0, time))
  const hint = parseAmount(text, 'ms') === null ? '' : '. It looks like a delay'
  return failure(
    `the time ${shown(text)} is not understood; expected ISO 8601 with a zone, such as 2026-12-24T18:00:00Z, or milliseconds since 1970${hint}`,
  )
}
