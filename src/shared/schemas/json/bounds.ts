import type { JsonObject } from '../exact-json.ts'
import type { JsonType } from './keywords.ts'

/** The keywords that bound the size of a value of each type, without their `min` and `max`. */
const SIZES: Partial<Record<JsonType, string>> = { string: 'Length', array: 'Items', object: 'Properties' }

/** `value` is negated for a lower bound, so that smaller always means stricter. */
type Bound = { readonly keyword: string; readonly value: number; readonly isExclusive: boolean }

/** Returns the reader's keywords on sizes, numbers and patterns that a value of this type may break, though it fits all of `writer`. */
export function stricterKeywords(
  reader: JsonObject,
  writer: readonly JsonObject[],
  type: JsonType,
): string[] {
  const stricter: string[] = []
  const demand = (keyword: string, implies: (theirs: number, ours: number) => boolean): void => {
    const ours = reader[keyword] as number | undefined
    if (ours === undefined) return
    if (!writer.some(part => part[keyword] !== undefined && implies(part[keyword] as number, ours)))
      stricter.push(keyword)
  }

  const size = SIZES[type]
  if (size !== undefined) {
    if (reader[`min${size}`] !== 0) demand(`min${size}`, (theirs, ours) => theirs >= ours)
    demand(`max${size}`, (theirs, ours) => theirs <= ours)
  }
  if (type === 'string') demand('pattern', Object.is)
  if (type === 'array' && reader.uniqueItems === true) demand('uniqueItems', Object.is)
  if (type !== 'integer' && type !== 'number') return stricter

  if (type === 'number' || reader.multipleOf !== 1)
    demand('multipleOf', (theirs, ours) => theirs % ours === 0)
  for (const side of ['Minimum', 'Maximum'] as const) {
    const theirs = writer.flatMap(part => boundsOf(part, side, type))
    for (const ours of boundsOf(reader, side, type))
      if (!theirs.some(bound => isWithin(bound, ours))) stricter.push(ours.keyword)
  }
  return stricter
}

function isWithin(inner: Bound, outer: Bound): boolean {
  return (
    inner.value < outer.value || (inner.value === outer.value && (inner.isExclusive || !outer.isExclusive))
  )
}

function boundsOf(node: JsonObject, side: 'Minimum' | 'Maximum', type: JsonType): Bound[] {
  const exclusive = `exclusive${side}`
  return [side.toLowerCase(), exclusive].flatMap(keyword => {
    if (typeof node[keyword] !== 'number') return []
    const value = side === 'Minimum' ? -node[keyword] : node[keyword]
    const isExclusive = keyword === exclusive
    if (type === 'number' || !Number.isSafeInteger(Math.ceil(value))) return { keyword, value, isExclusive }
    return { keyword, value: isExclusive ? Math.ceil(value) - 1 : Math.floor(value), isExclusive: false }
  })
}
