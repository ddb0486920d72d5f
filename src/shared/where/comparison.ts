import { DmqError } from 'dmq-wire/base/errors'
import { MANY_DIGITS } from '../schemas/exact-json.ts'
import { compareExact, exactNumber } from '../schemas/exact-number.ts'
import { nanosOfTime } from '../schemas/iso-time.ts'
import type { Quantity } from '../schemas/quantities.ts'
import { quoted } from '../schemas/schema.ts'

/** A number of JSON that a double would round. */
class Digits {
  readonly #text: string

  constructor(text: string) {
    this.#text = text
  }

  toString(): string {
    return this.#text
  }

  toJSON(): string {
    return this.#text
  }
}

/** What a value is compared with. `time`: its seconds since 1970, if it is a time in ISO 8601. */
export type Constant = { readonly source: string; readonly value: unknown; readonly time: string | null }

/** Negative, 0 or positive, as a value is less than the constant, equal or greater. NaN: the two are of different kinds. */
type Order = number

const HAS_DAY = /^\d{4}-\d\d-\d\d/
const NUMBER_IN_TEXT = /^-?(0|[1-9]\d*)(\.\d+)?$/
/** Programs print a double with up to this many digits. */
const DOUBLE_DIGITS = 17

/** Null: the text is not a number, a string, true, false or null. */
export function constantOf(source: string): Constant | null {
  const value = parsedJson(source)
  if (value === undefined || (typeof value === 'object' && value !== null && !isNumber(value))) return null
  return { source, value, time: typeof value === 'string' ? secondsOf(value) : null }
}

/** Compares a value of JSON. `isDecoded`: a string of digits counts as a number, as which many schemas mean it. */
export function orderOfJson(found: unknown, constant: Constant, isDecoded: boolean): Order {
  const { value, source } = constant
  if (isNumber(value)) {
    if (isNumber(found)) return orderOfNumbers(String(found), String(value))
    const isDigits = isDecoded && typeof found === 'string' && NUMBER_IN_TEXT.test(found)
    return isDigits ? orderOfNumbers(found, source) : Number.NaN
  }
  if (typeof found !== typeof value) return Number.NaN
  const isTime = constant.time !== null && HAS_DAY.test(value as string) && HAS_DAY.test(found as string)
  const time = isTime ? secondsOf(found as string) : null
  if (time !== null) return orderOfNumbers(time, constant.time!)
  if (found === value) return 0
  return value === null ? Number.NaN : (found as string) < (value as string) ? -1 : 1
}

/** Compares what a schema says that a value is. Throws INVALID_REQUEST if the constant cannot be a time or a duration that it needs. */
export function orderOfQuantity({ kind, amount, count }: Quantity, constant: Constant, field: string): Order {
  const { value, source, time } = constant
  const text = typeof value === 'string' ? value : isNumber(value) ? source : null
  if (text === null) return Number.NaN
  if (kind === 'number') return amount === text ? 0 : orderOfNumbers(amount, text)

  if (kind === 'time' && time !== null) return orderOfNumbers(amount, time)
  const [ours, theirs] = kind === 'time' ? [count, text] : [amount, text.replace(/s$/, '')]
  if (ours !== undefined && exactNumber(theirs) !== null) return orderOfNumbers(ours, theirs)
  const example = kind === 'time' ? '"2030-01-31T12:00:00Z"' : '"1.5s"'
  throw new DmqError(
    'INVALID_REQUEST',
    `where compares ${quoted(field)} with ${source}, and the schema makes it a ${kind}; expected one such as ${example}`,
  )
}

function orderOfNumbers(a: string, b: string): Order {
  const left = exactNumber(a)
  const right = exactNumber(b)
  if (left !== null && right !== null) return compareExact(left, right)
  // One is infinite or not a number. Beside that, all finite numbers are alike.
  return (left === null ? notFinite(a) : 0) - (right === null ? notFinite(b) : 0)
}

function notFinite(text: string): number {
  return /^-?Infinity$/.test(text) ? Number(text) : Number.NaN
}

function secondsOf(text: string): string | null {
  const nanos = nanosOfTime(text)
  return nanos === null ? null : `${nanos}e-9`
}

export function isNumber(value: unknown): value is number | Digits {
  return typeof value === 'number' || value instanceof Digits
}

/** Parses JSON; undefined: it is none. Numbers keep all their digits, except a fraction that is the print of a double. */
export function parsedJson(text: string): unknown {
  try {
    return MANY_DIGITS.test(text) ? JSON.parse(text, exact) : JSON.parse(text)
  } catch {
    return undefined
  }
}

function exact(this: unknown, _: string, value: unknown, context?: { readonly source?: string }): unknown {
  const source = context?.source ?? ''
  const number = typeof value === 'number' && MANY_DIGITS.test(source) ? exactNumber(source) : null
  if (number === null) return value
  const { digits, exponent } = number
  const isDouble = value !== 0 && digits.length <= DOUBLE_DIGITS && exponent < digits.length
  return isDouble ? value : new Digits(source)
}
