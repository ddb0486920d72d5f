import { DmqError, type ErrorCode } from 'dmq-wire/base/errors'
import { type Fault, faultIn, prepared, type Schema } from './schema-fault.ts'

/**
 * Makes the check for one part of a request; `part` is its name. Bodies are taken as they are: a string is never turned
 * into a number, nor an unknown field dropped. Paths and queries are text by nature, so "7" is a number there.
 */
export function validatorFor(schema: object, part: string): (data: unknown) => true | { error: DmqError } {
  const properties = Object.entries(part === 'body' ? {} : ((schema as Schema).properties ?? {}))
  const converted = properties.flatMap(([name, { type }]) =>
    type === 'integer' || type === 'boolean' ? { name, type } : [],
  )
  let ready: Schema | undefined
  return data => {
    // Bytes are checked by the endpoint that asked for them.
    if (Buffer.isBuffer(data)) return true
    for (const { name, type } of converted) readText(data as Texts, name, type)
    ready ??= prepared(schema as Schema)
    const fault = faultIn(ready, data)
    return fault === null || { error: errorOf(fault, part) }
  }
}

type Texts = Record<string, unknown>

/** Reads a number or a boolean, but only as a person would write it: not "0x7", and not "1e999", which is infinite. */
function readText(texts: Texts, name: string, type: unknown): void {
  const text = texts[name]
  if (typeof text !== 'string') return
  if (type === 'integer' && /^-?\d{1,16}$/.test(text)) texts[name] = Number(text)
  if (type === 'boolean' && /^(true|false)$/.test(text)) texts[name] = text === 'true'
}

/** Fields with an error code of their own when they are too small or too large, as in Kafka. */
const OUT_OF_RANGE: ReadonlyMap<string, ErrorCode> = new Map([
  ['numPartitions', 'INVALID_PARTITIONS'],
  ['replicationFactor', 'INVALID_REPLICATION_FACTOR'],
])

/** Says what was given, where, and what was expected. */
function errorOf({ path, text, kind }: Fault, part: string): DmqError {
  const field = path.join('.')
  const code = (kind === 'range' && OUT_OF_RANGE.get(path.at(-1)!)) || 'INVALID_REQUEST'
  const details = field === '' || kind === 'field' ? undefined : { field, expected: text }
  return new DmqError(code, `${part}${field && ` ${field}`}: ${text}`, details)
}
