import { DmqError } from './errors.ts'

const FORM = /^(\d{4}-\d\d-\d\d)([T ]\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:\d\d))?$/

/**
 * Reads a time such as `2026-12-24T18:00:00Z`, or a day such as `2026-12-24`, which begins at midnight UTC. Returns epoch
 * milliseconds; null: it is neither. `Date.parse` alone accepts too much: it reads `now-1` as a day in 2001.
 */
export function parseTime(text: string): number | null {
  const day = FORM.exec(text)?.[1]
  const midnight = day === undefined ? Number.NaN : Date.parse(day)
  // A 31 February would become a day in March.
  if (Number.isNaN(midnight) || !new Date(midnight).toISOString().startsWith(day!)) return null
  const time = Date.parse(text)
  return Number.isNaN(time) ? null : time
}

/** From 1973 on. Earlier times have so few digits that they are offsets of everyday size. */
const TIMES = { from: 1e11, to: 1e13 }
const THIS_CENTURY = { from: 978_307_200_000, to: 4_102_444_800_000 }

/** A number that was given as an offset, read as a time. `isCertain`: it counts milliseconds, as the times of records do. */
export type TimeReading = { readonly time: number; readonly isCertain: boolean }

/** Reads a number as seconds or milliseconds since 1970, or as digits such as 20261224. Null: it looks like no time. */
export function timeLike(number: number): TimeReading | null {
  const [, year, month, day, hour = '00', minute = '00', second = '00'] =
    /^(20\d\d)(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)?)?$/.exec(`${number}`) ?? []
  const byDigits = parseTime(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`)
  const isIn = ({ from, to }: typeof TIMES, ms: number): boolean => ms >= from && ms < to
  // People write nines for "the end".
  if (/^9+$/.test(`${number}`)) return null
  const byMicroseconds = isIn(THIS_CENTURY, number / 1_000) ? Math.floor(number / 1_000) : undefined
  const time = byDigits ?? [number, number * 1_000].find(ms => isIn(TIMES, ms)) ?? byMicroseconds
  return time === undefined ? null : { time, isCertain: time === number && isIn(THIS_CENTURY, time) }
}

/**
 * Returns the time that a number means where an offset or a time may stand. Null: it is an offset, since a partition
 * reaches it, or since it looks like no time. Throws if it could mean either. `end`: the largest end offset.
 */
export function timeMeantBy(number: number, end: number): number | null {
  const reading = number > end ? timeLike(number) : null
  if (reading === null || reading.isCertain) return reading?.time ?? null
  throw new DmqError(
    'INVALID_REQUEST',
    `${number} is beyond the last offset (${end}), and may be a time: give ${new Date(reading.time).toISOString().replace('.000', '')} for that, or latest for the end`,
  )
}

const YEAR_10000 = 253_402_300_800_000

/**
 * Returns a time such as `2026-11-21 08:01:17Z`: the Z says that it is UTC, whatever the machine's own zone. Clients may
 * write any number as a timestamp. One that is no such time is shown as it is.
 */
export function timeText(epochMs: number | null): string | null {
  if (epochMs === null) return null
  if (!(epochMs >= 0 && epochMs < YEAR_10000)) return `(timestamp ${epochMs})`
  return `${new Date(epochMs).toISOString().replace('T', ' ').slice(0, 19)}Z`
}
