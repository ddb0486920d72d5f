import { isUtf8 } from 'node:buffer'
import { HAS_ZERO_BYTES, withoutBom } from '../base/decode-text.ts'
import { failure, ok, type Result } from '../base/result.ts'
import type { Content, NewRecordLine } from './record-schemas.ts'

const EXAMPLE = '{"key":"o-1","value":"text","headers":[{"name":"n","value":"text"}]}'
const FIELDS = ['key', 'value', 'headers', 'partition', 'timestamp', 'offset', 'partitions']
/** Either alphabet of RFC 4648. Padding may be left out. */
const BASE64 = /^[\w+/-]*$/

/** Returns bytes as a line of JSON has them. */
export function contentOf(bytes: Buffer | null): Content {
  if (bytes === null) return null
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') }
}

/** Content that a node holds as bytes. Only who needs it as JSON pays for that. */
export class RawContent {
  readonly bytes: Buffer

  /** It takes a copy, since a view would keep all of a frame or a batch in memory. */
  constructor(bytes: Buffer, from = 0, end = bytes.length) {
    this.bytes = Buffer.allocUnsafe(end - from)
    bytes.copy(this.bytes, 0, from, end)
  }

  get base64(): string {
    return this.bytes.toString('base64')
  }

  toJSON(): Content {
    return contentOf(this.bytes)
  }
}

export function bytesOf(content: Content): Buffer | null {
  if (content === null) return null
  if (content instanceof RawContent) return content.bytes
  return typeof content === 'string' ? Buffer.from(content) : Buffer.from(content.base64, 'base64')
}

/** Reads one line of JSON. A blank line gives null. An error names the field that is wrong. */
export function parseRecordLine(bytes: Buffer): Result<NewRecordLine | null> {
  if (bytes.includes(0)) return failure(HAS_ZERO_BYTES)
  if (!isUtf8(bytes))
    return failure(
      'it has bytes that are not UTF-8; save the text as UTF-8, or give bytes as {"base64":"..."}',
    )

  // Files that were joined have a byte order mark each.
  const text = withoutBom(bytes).toString()
  if (text.trim() === '') return ok(null)
  const record = parsed(text)
  if (!isObject(record))
    return failure(
      `it is ${record === undefined ? 'no JSON' : kindOf(record)}; a record is expected in each line, as ${EXAMPLE}`,
    )
  const fault = recordFault(record)
  return fault === null ? ok(record as NewRecordLine) : failure(fault)
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function recordFault(record: Record<string, unknown>): string | null {
  if ('unreadable' in record) return 'it stands for a batch that nobody could read, and has no record'
  if ('cut' in record) return 'it has only the beginning of a record; read that without contentMax'
  const unknown = Object.keys(record).find(name => !FIELDS.includes(name) && name !== 'decoded')
  if (unknown !== undefined)
    return `${JSON.stringify(unknown.slice(0, 50))} is not a field of a record; a record is expected, as ${EXAMPLE}`

  const {
    key = null,
    value = null,
    headers = [],
    partition = 0,
    timestamp = 0,
    offset = 0,
    partitions = 1,
  } = record
  return (
    contentFault('key', key) ??
    contentFault('value', value) ??
    headersFault(headers) ??
    numberFault('partition', partition, 'a whole number from 0 on', 0) ??
    numberFault('timestamp', timestamp, 'whole milliseconds since 1970') ??
    numberFault('partitions', partitions, 'a whole number from 1 on', 1) ??
    numberFault('offset', offset, 'a whole number')
  )
}

function contentFault(field: string, content: unknown): string | null {
  if (content === null) return null
  if (typeof content === 'string') return textFault(field, content)
  if (!isObject(content) || Object.keys(content).join() !== 'base64' || typeof content.base64 !== 'string')
    return `${field} is ${kindOf(content)}; expected a text in quotes, {"base64":"..."} or null`

  const padded = content.base64.replace(/\s/g, '')
  const digits = padded.length % 4 === 0 ? padded.replace(/={1,2}$/, '') : padded
  return BASE64.test(digits) && digits.length % 4 !== 1 ? null : `${field}.base64 is not base64`
}

/** UTF-8 has no bytes for half of a surrogate pair. */
function textFault(field: string, text: string): string | null {
  return text.isWellFormed()
    ? null
    : `${field} has half a character (an escape from \\ud800 to \\udfff alone)`
}

function headersFault(headers: unknown): string | null {
  if (!Array.isArray(headers)) return `headers is ${kindOf(headers)}; expected [{"name":"n","value":"text"}]`
  for (const [i, header] of headers.entries()) {
    if (
      !isObject(header) ||
      Object.keys(header).sort().join() !== 'name,value' ||
      typeof header.name !== 'string'
    )
      return `headers[${i}] is not a header; expected {"name":"n","value":"text"}`
    const fault =
      textFault(`headers[${i}].name`, header.name) ?? contentFault(`headers[${i}].value`, header.value)
    if (fault !== null) return fault
  }
  return null
}

function numberFault(field: string, value: unknown, expected: string, min = -(2 ** 63)): string | null {
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= 2 ** 63) return null
  return `${field} is ${typeof value === 'number' ? value : kindOf(value)}; expected ${expected}`
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function kindOf(value: unknown): string {
  if (value === null || typeof value === 'boolean') return `${value}`
  if (typeof value === 'object') return Array.isArray(value) ? 'a list' : 'an object'
  return typeof value === 'number' ? 'a number' : 'a text'
}
