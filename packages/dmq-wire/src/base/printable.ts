/** Characters that move the cursor, begin a line, begin an escape code, turn the direction of the text, or hide in it. */
const UNPRINTABLE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/gu
const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/**
 * Returns text as one line that does nothing to a terminal. Escapes are those of JSON: `\n`, `\u001b`. Backslashes
 * stay as they are, so that a value that is JSON stays readable, and a second pass changes nothing.
 */
export function printable(text: string): string {
  return text.replace(
    UNPRINTABLE,
    one => SHORT[one] ?? `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** Like {@link printable}, for text whose line breaks are our own. JSON stays the same JSON. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n')
}

/** Returns a copy of a JSON value in which every text is {@link printable}, the names of fields too. */
export function printableValue<T>(value: T): T {
  if (typeof value === 'string') return printable(value) as T
  if (Array.isArray(value)) return value.map(printableValue) as T
  if (value === null || typeof value !== 'object') return value
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [printable(name), printableValue(inner)]),
  ) as T
}
