// JSON with integers of any size. Node 20 has neither `JSON.rawJSON` nor the source of a number in a reviver, so they pass as marked strings.

import { randomUUID } from 'node:crypto'

/** A double keeps 15 digits. */
const MANY_DIGITS = /\d{16}/
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
const LONG_INTEGER = /^-?\d{16,}$/
const MARK = randomUUID()
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, 'g')

type Replacer = (this: object, key: string, value: unknown) => unknown

/** An integer whose digits `JSON.parse` would change becomes a `bigint`. */
export function parseExactly(json: string): unknown {
  const usual = JSON.parse(json)
  if (!MANY_DIGITS.test(json)) return usual
  const marked = json.replace(STRING_OR_NUMBER, token =>
    LONG_INTEGER.test(token) && `${Number(token)}` !== token ? `"${MARK}${token}"` : token,
  )
  if (marked.length === json.length) return usual
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && value.startsWith(MARK) ? BigInt(value.slice(MARK.length)) : value,
  )
}

/** A `bigint` is written as a number. `check` sees every other value, and may throw. */
export function stringifyExactly(value: unknown, check?: Replacer): string | undefined {
  let hasBigints = false
  const json: string | undefined = JSON.stringify(value, function (this: object, key, one) {
    if (typeof one !== 'bigint') return check === undefined ? one : check.call(this, key, one)
    hasBigints = true
    return MARK + one
  })
  return hasBigints ? json!.replace(MARKED, '$1') : json
}
