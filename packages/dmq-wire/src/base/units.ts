/** What a number counts, where people may give it with a unit. */
export type Measure = 'ms' | 'minutes' | 'days' | 'bytes' | 'bytes/s'

const SECOND = 1_000n
const MINUTE = 60n * SECOND
const DAY = 1_440n * MINUTE
const BASES = { ms: 1n, minutes: MINUTE, days: DAY, bytes: 1n, 'bytes/s': 1n }

const DURATIONS: readonly (readonly [RegExp, bigint])[] = [
  [/^(ms|millis|milliseconds?)$/i, 1n],
  [/^(s|secs?|seconds?)$/i, SECOND],
  // `M` is left out: it may mean months.
  [/^m$/, MINUTE],
  [/^(mins?|minutes?)$/i, MINUTE],
  [/^(h|hrs?|hours?)$/i, 60n * MINUTE],
  [/^(d|days?)$/i, DAY],
  [/^(w|weeks?)$/i, 7n * DAY],
]

/** `M` alone is left out, since programs disagree on it, and `Mb`, which may mean bits. */
const SIZES: readonly (readonly [RegExp, bigint])[] = [
  [/^(b|bytes?)$/i, 1n],
  ...['k', 'm', 'g', 't'].flatMap((prefix, i): (readonly [RegExp, bigint])[] => [
    [new RegExp(`^(${prefix}[bB]|${prefix.toUpperCase()}B)$`), 1_000n ** BigInt(i + 1)],
    [new RegExp(`^${prefix}ib?$`, 'i'), 1_024n ** BigInt(i + 1)],
  ]),
]

const PART = /(\d{1,20})(?:\.(\d{1,9}))?\s*([a-z]+)\s*/giy

/** Returns what a config or an option counts, by the end of its name. Null: its number has no unit. */
export function measureOf(name: string): Measure | null {
  if (/_byte_rate$/.test(name)) return 'bytes/s'
  return (/[.-](ms|minutes|days|bytes)$/.exec(name)?.[1] as Measure | undefined) ?? null
}

/**
 * Reads a whole number as people type it: `5000`, `5_000`, and with a measure also `7d`, `1h30m`, `1.5 GiB` or
 * `50MB/s`. Null: it is none of these, or it does not come to a whole number.
 */
export function parseAmount(given: string, measure: Measure | null): bigint | null {
  const text = given.trim().replace(/(?<=\d)_(?=\d{3})/g, '')
  if (/^[+-]?\d{1,20}$/.test(text)) return BigInt(text)
  if (measure === null) return null

  const isSize = measure.startsWith('bytes')
  const amount = measure === 'bytes/s' ? text.replace(/\/s(ec)?$/i, '') : text
  const parts = [...amount.matchAll(PART)]
  const isAllRead = parts.map(([part]) => part).join('') === amount
  if (!isAllRead || parts.length === 0 || (isSize && parts.length > 1)) return null

  let sum = 0n
  for (const [, whole, fraction = '', name] of parts) {
    const unit = (isSize ? SIZES : DURATIONS).find(([form]) => form.test(name!))?.[1]
    if (unit === undefined) return null
    const scaled = BigInt(whole + fraction) * unit
    const scale = 10n ** BigInt(fraction.length)
    if (scaled % scale !== 0n) return null
    sum += scaled / scale
  }
  return sum % BASES[measure] === 0n ? sum / BASES[measure] : null
}

/** Says which units a measure takes, for the end of an error message. */
export function unitsText(measure: Measure): string {
  return measure.startsWith('bytes')
    ? 'bytes, or with a unit: KB, MB, GB, TB (of 1000) or KiB, MiB, GiB, TiB (of 1024)'
    : `${measure === 'ms' ? 'milliseconds' : measure}, or with a unit: ms, s, m, h, d or w`
}
