import { isUint8Array } from 'node:util/types'
import { bytesOf, contentOf } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { parseExactly, stringifyExactly } from './big-integers.ts'
import { shown } from './checks.ts'
import { invalid, QueueError, textOf } from './errors.ts'
import type { ValueFormat } from './types.ts'

/** JSON has nothing of these but their enumerable fields, and those are not their contents. */
const HOLLOW: ReadonlySet<string> = new Set(['Set', 'Map', 'Error', 'Promise'])
const WHOLE: ReadonlySet<string> = new Set(['Object', 'Array', 'String', 'Number', 'Boolean'])
const ADVICE: Readonly<Record<string, string>> = {
  Set: 'Send [...set]',
  Map: 'Send Object.fromEntries(map)',
  Error: 'Send its message',
  Promise: 'Await it first',
}

/** How the values of a queue are written and read. `isLossy`: JSON may turn a value into `{}` or null. */
export type Codec = { readonly format: ValueFormat; readonly isLossy: boolean }

/** Returns what is stored of a job's value. */
export function contentOfValue(value: unknown, { format, isLossy }: Codec): Content {
  if (format === 'json') return jsonOf(value, isLossy)
  if (format === 'text' && typeof value === 'string' && value.isWellFormed()) return value
  if (format === 'bytes' && isUint8Array(value))
    return contentOf(Buffer.from(value.buffer, value.byteOffset, value.byteLength))
  const expected = format === 'text' ? 'a well-formed string' : 'a Uint8Array'
  throw invalid(`the value is ${shown(value)}; expected ${expected}, since the queue has format: '${format}'`)
}

/** Throws if the content does not have this format. A tombstone is null in each. */
export function valueIn(content: Content, format: ValueFormat): unknown {
  if (content === null) return null
  if (format === 'bytes') return bytesOf(content)
  if (typeof content !== 'string')
    throw new Error(
      `the value is not ${format === 'json' ? 'valid JSON' : 'a text'}: it has bytes that are not UTF-8. For those, give the queue format: 'bytes'`,
    )
  try {
    return format === 'text' ? content : parseExactly(content)
  } catch (error) {
    throw new Error(`the value is not valid JSON: ${textOf(error)}`)
  }
}

export function jsonOf(value: unknown, isLossy: boolean): string {
  const json = jsonIfAny(value, isLossy)
  if (json === undefined) throw invalid(`the value is ${shown(value)}; expected something that JSON can hold`)
  return json
}

/** Unless `isLossy`, it refuses what would arrive as `{}` or null. Undefined: JSON has nothing for the value. */
export function jsonIfAny(value: unknown, isLossy: boolean): string | undefined {
  if (value === undefined) return undefined
  try {
    return stringifyExactly(value, isLossy ? undefined : refusingLosses())
  } catch (error) {
    throw error instanceof QueueError
      ? error
      : invalid(`the value cannot be written as JSON: ${textOf(error)}`)
  }
}

/** A replacer sees each value after its `toJSON`, depth first. */
function refusingLosses(): (this: object, key: string, value: unknown) => unknown {
  const open: { readonly holder: object; readonly key: string; readonly value: unknown }[] = []
  return function (key, value) {
    const loss = lossOf(value, this)
    if (loss === null && typeof value !== 'object') return value
    while (open.length > 0 && open.at(-1)!.value !== this) open.pop()
    open.push({ holder: this, key, value })
    if (loss === null) return value
    const path = open.slice(1).map(({ holder, key }) => stepOf(holder, key))
    const what = typeof value === 'number' ? loss : `of type ${loss}`
    const advice = ADVICE[loss] ?? 'Send plain objects, lists, strings and finite numbers'
    throw invalid(
      `value${path.join('')} is ${what}, which JSON cannot hold. ${advice}, or let it arrive as ${typeof value === 'object' ? '{}' : 'null'} with queue(name, { lossyJson: true })`,
    )
  }
}

/** Returns the name of what JSON would lose. Tags tell it also for values of another realm, as under Jest. */
function lossOf(value: unknown, holder: object): string | null {
  if (typeof value === 'number') return Number.isFinite(value) ? null : `${value}`
  if (typeof value === 'function' || typeof value === 'symbol')
    return Array.isArray(holder) ? typeof value : null
  if (typeof value !== 'object' || value === null) return null
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  if (WHOLE.has(tag) || (ArrayBuffer.isView(value) && tag !== 'DataView')) return null
  return HOLLOW.has(tag) || Object.keys(value).length === 0 ? tag : null
}

function stepOf(holder: object, key: string): string {
  if (Array.isArray(holder)) return `[${key}]`
  return /^[A-Za-z_$][\w$]{0,99}$/.test(key) ? `.${key}` : `[${shown(key)}]`
}

export function textIn(content: Content): string | null {
  return content === null || typeof content === 'string' ? content : bytesOf(content)!.toString()
}

/** Other clients may store any text. */
export function parsed(json: string | null, parse: (json: string) => unknown = parseExactly): unknown {
  try {
    return json === null ? undefined : parse(json)
  } catch {
    return json
  }
}
