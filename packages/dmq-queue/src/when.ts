import { types } from 'node:util'
import { parseDelay, parseDueTime } from 'dmq-wire/base/due-time'
import { type Result, unwrap } from 'dmq-wire/base/result'
import { shown } from './checks.ts'
import { invalid } from './errors.ts'
import type { Delay, Duration, When } from './types.ts'

export type Due = { readonly delayMs: number } | { readonly deliverAt: number }

/** Returns milliseconds; undefined: no delay is given. */
export function delayOf({ delay, delayMs }: Delay): number | undefined {
  if (delay !== undefined && delayMs !== undefined) throw invalid('give either delay or delayMs, not both')
  const given = delay ?? delayMs
  return given === undefined ? undefined : understood(parseDelay(given))
}

/** Returns milliseconds. */
export function durationOf(what: string, given: Duration): number {
  if (typeof given === 'string' || Number.isFinite(given)) return understood(parseDelay(given))
  throw invalid(`${what} is ${shown(given)}; expected a text such as '90s' or '3d', or milliseconds`)
}

/** Null: no time is given. Whether a time is too far ahead is for the cluster's clock to say. */
export function dueOf(when: When): Due | null {
  const { at } = when
  const delayMs = delayOf(when)
  if (at === undefined) return delayMs === undefined ? null : { delayMs }
  if (delayMs !== undefined) throw invalid('give either at or a delay, not both')
  // A test runner may have a Date of its own.
  if (types.isDate(at)) return { deliverAt: understood(parseDueTime(new Date(at.getTime()))) }
  if (typeof at === 'string' || typeof at === 'number') return { deliverAt: understood(parseDueTime(at)) }
  throw invalid(`at is ${shown(at)}; expected a Date, ISO 8601 with a zone, or epoch milliseconds`)
}

function understood(parsed: Result<number>): number {
  return unwrap(parsed, invalid)
}
