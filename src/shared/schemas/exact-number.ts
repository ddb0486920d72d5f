/** A number as `sign * 0.digits * 10^exponent`. The digits have no zero at either end, so equal numbers have equal parts. */
export type ExactNumber = { readonly sign: number; readonly digits: string; readonly exponent: number }

const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,9}))?$/

/** Null: the text is not a number in decimal notation. */
export function exactNumber(text: string): ExactNumber | null {
  const [, minus, whole, fraction = '', power = '0'] = NUMBER.exec(text) ?? []
  if (whole === undefined) return null
  const all = whole + fraction
  const first = all.search(/[1-9]/)
  if (first < 0) return { sign: 0, digits: '', exponent: 0 }
  let end = all.length
  while (all[end - 1] === '0') end--
  return {
    sign: minus ? -1 : 1,
    digits: all.slice(first, end),
    exponent: whole.length - first + Number(power),
  }
}

/** Returns a negative number, 0 or a positive number, as `a` is less than `b`, equal or greater. */
export function compareExact(a: ExactNumber, b: ExactNumber): number {
  if (a.sign !== b.sign) return a.sign - b.sign
  if (a.digits === b.digits && a.exponent === b.exponent) return 0
  return a.sign * (a.exponent - b.exponent || (a.digits < b.digits ? -1 : 1))
}

/** Returns `number * 10^scale`. Null: that has a fraction, or more digits than `digitsMax`. */
export function scaledInteger(
  { sign, digits, exponent }: ExactNumber,
  scale: number,
  digitsMax: number,
): bigint | null {
  if (sign === 0) return 0n
  const length = exponent + scale
  return length < digits.length || length > digitsMax
    ? null
    : BigInt(sign) * BigInt(digits.padEnd(length, '0'))
}

/** True if a double is printed as the same number as this text. */
export function fitsDouble(text: string): boolean {
  const given = exactNumber(text)
  const kept = exactNumber(String(Number(text)))
  return given !== null && kept !== null && compareExact(given, kept) === 0
}

/** True if a float or a double would make infinity or zero of this number. */
export function isOutOfRange(text: string, kind: 'float' | 'double'): boolean {
  const stored = kind === 'float' ? Math.fround(Number(text)) : Number(text)
  return Boolean(exactNumber(text)?.sign) && (stored === 0 || !Number.isFinite(stored))
}

/** Returns the number with the fewest digits that is the same float: 0.1, and not 0.10000000149011612. */
export function shortestFloat(value: number): number {
  for (let digits = 1; digits < 10; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short
  }
  return value
}
