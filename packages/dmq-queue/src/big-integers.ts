// JSON with integers of any size.

/** A double keeps 15 digits. V8 skips through a text only if they are written out, and not counted by `{16,}`. */
const MANY_DIGITS = new RegExp(`${'\\d'.repeat(16)}+`, 'g')
const LONG_INTEGER = /^-?\d{16,}$/

type Replacer = (this: object, key: string, value: unknown) => unknown

/** An integer whose digits `JSON.parse` would change becomes a `bigint`. */
export function parseExactly(json: string): unknown {
  // A reviver makes the parser many times slower.
  if (!json.match(MANY_DIGITS)?.some(digits => `${Number(digits)}` !== digits)) return JSON.parse(json)
  return JSON.parse(json, (_, value, { source = '' }) =>
    typeof value === 'number' && LONG_INTEGER.test(source) && `${value}` !== source ? BigInt(source) : value,
  )
}

/** A `bigint` is written as a number. `check` sees every other value, and may throw. */
export function stringifyExactly(value: unknown, check?: Replacer): string | undefined {
  return JSON.stringify(value, function (this: object, key, one) {
    if (typeof one === 'bigint') return JSON.rawJSON(`${one}`)
    return check === undefined ? one : check.call(this, key, one)
  })
}
