// The key that a queue's `keyBy` finds in a value.

import type { Path } from '../schemas/quantities.ts'
import { isNumber, parsedJson } from './comparison.ts'
import { fieldAt } from './where.ts'

/** A job whose field is missing or null has no key. */
export function keyAt(json: unknown, path: Path): Buffer | null {
  const field = fieldAt(json, path)
  if (field == null) return null
  return Buffer.from(typeof field === 'string' || isNumber(field) ? String(field) : JSON.stringify(field))
}

export function keyOfValue(value: Buffer | null, path: Path): Buffer | null {
  return value === null ? null : keyAt(parsedJson(value.toString()), path)
}
