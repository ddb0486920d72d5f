/** The longest number has so many characters. */
const NUMBER_BYTES = 25
/** An escaped character takes so many. */
const CHARACTER_BYTES = 6

/** Returns no less than the bytes of a plain value's JSON, in a fraction of the time that making it takes. */
export function jsonBytesAtMost(value: unknown): number {
  if (typeof value === 'string') return 2 + CHARACTER_BYTES * value.length
  if (typeof value !== 'object' || value === null) return NUMBER_BYTES
  let bytes = 2
  if (Array.isArray(value)) for (const item of value) bytes += 1 + jsonBytesAtMost(item)
  else
    for (const name in value) {
      const field = (value as Record<string, unknown>)[name]
      if (field === undefined) continue
      // Most fields are numbers, for which a call would cost more than the rest.
      bytes +=
        4 +
        CHARACTER_BYTES * name.length +
        (typeof field === 'number' ? NUMBER_BYTES : jsonBytesAtMost(field))
    }
  return bytes
}
