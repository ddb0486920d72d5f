import { digitsOf, isObject, type JsonObject, own } from '../exact-json.ts'
import { isOutOfRange } from '../exact-number.ts'
import { DEPTH_MAX, mismatch, quoted } from '../schema.ts'
import { decimalBytes, decimalOf, instantOf, instantValue } from './logical-types.ts'
import { type AvroType, branchName, type RecordType, typeText, type UnionType } from './types.ts'

/** Why a value does not fit. `depth` tells which branch of a union came closest. */
type Misfit = { readonly depth: number; readonly text: string }
type Encoded = Buffer | Misfit

/** `isDefault`: the value stands in a schema, where bytes are a string of the code points 0 to 255. */
type Position = { readonly path: string; readonly depth: number; readonly isDefault: boolean }

const NOTHING = Buffer.alloc(0)
const MAP_KEY: AvroType = { kind: 'string', properties: {} }
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/
const NOT_FINITE = ['NaN', 'Infinity', '-Infinity']

/** Encodes plain JSON, as `decodeAvro` returns it. A union also takes Avro's own JSON, as `{"string":"a"}`. */
export function encodeAvro(type: AvroType, value: unknown): Buffer {
  const encoded = encode(type, value, { path: '', depth: 0, isDefault: false })
  if (isMisfit(encoded)) throw mismatch(encoded.text)
  return encoded
}

export function isValidDefault(type: AvroType, value: unknown): boolean {
  return !isMisfit(encode(type, value, { path: '', depth: 0, isDefault: true }))
}

function encode(type: AvroType, value: unknown, at: Position): Encoded {
  if (at.depth > DEPTH_MAX) return misfit(at, `is nested deeper than ${DEPTH_MAX} levels`)
  if (type.kind === 'union') return union(type, value, at)
  if (type.kind === 'record' && isObject(value)) return record(type, value, at)
  if (type.kind === 'array' && Array.isArray(value))
    return block(value.map((item, i) => encode(type.items, item, inside(at, `[${i}]`))))
  if (type.kind === 'map' && isObject(value))
    return block(
      Object.entries(value).map(([key, item]) =>
        joined([
          encode(MAP_KEY, key, inside(at, ' key')),
          encode(type.values, item, inside(at, `[${quoted(key)}]`)),
        ]),
      ),
    )
  return scalar(type, value, at.isDefault) ?? misfit(at, `is ${quoted(value)}; expected ${expected(type)}`)
}

function record(type: RecordType, value: JsonObject, at: Position): Encoded {
  const names = new Set(type.fields.map(({ name }) => name))
  const unknown = Object.keys(value).find(name => !names.has(name))
  if (unknown !== undefined && !at.isDefault)
    return misfit(
      inside(at, `.${unknown}`),
      `is not a field of ${type.name}, which has ${quoted([...names])}`,
    )

  const parts: Buffer[] = []
  for (const field of type.fields) {
    const given = own(value, field.name)
    const inner = inside(at, `.${field.name}`)
    const isNullable = field.type.kind === 'union' && field.type.branches.some(({ kind }) => kind === 'null')
    if (given === undefined && field.default === undefined && (at.isDefault || !isNullable))
      return misfit(inner, 'is missing, and has no default')
    const part =
      given === undefined
        ? encode(field.type, field.default ?? null, { path: inner.path, depth: inner.depth, isDefault: true })
        : encode(field.type, given, inner)
    if (isMisfit(part)) return part
    parts.push(part)
  }
  return Buffer.concat(parts)
}

function union(type: UnionType, value: unknown, at: Position): Encoded {
  let closest = misfit(at, `is ${quoted(value)}; expected ${type.branches.map(expected).join(', or ')}`)
  const attempt = (i: number, inner: unknown): Buffer | null => {
    const encoded = encode(type.branches[i]!, inner, at)
    if (!isMisfit(encoded)) return Buffer.concat([varint(BigInt(i)), encoded])
    if (encoded.depth > closest.depth) closest = encoded
    return null
  }

  const entries = isObject(value) && !at.isDefault ? Object.entries(value) : []
  const named =
    entries.length === 1 ? type.branches.findIndex(branch => branchName(branch) === entries[0]![0]) : -1
  const asNamed = named < 0 ? null : attempt(named, entries[0]![1])
  const rank = (i: number): number => rankOf(type.branches[i]!, value)
  for (const i of [...type.branches.keys()].sort((a, b) => rank(a) - rank(b))) {
    const plain = asNamed !== null && i === named ? null : attempt(i, value)
    if (plain === null) continue
    if (asNamed === null) return plain
    const [one, other] = [named, i].map(branch => branchName(type.branches[branch]!))
    return misfit(
      at,
      `is ${quoted(value)}, which fits the branches ${one} and ${other}; write the inner value alone for ${one}, or {"${other}":...}`,
    )
  }
  return asNamed ?? closest
}

/** Longs and bytes also take strings, floats round, and records fill in defaults. In a union such branches come later. */
function rankOf(type: AvroType, value: unknown): number {
  if (type.kind === 'record')
    return Number(!(isObject(value) && type.fields.every(({ name }) => Object.hasOwn(value, name))))
  if (typeof value === 'string') return Number(type.kind !== 'enum' && type.kind !== 'string')
  // A decimal is shown as a string, so a number that a float holds exactly was no decimal.
  if (type.kind === 'float') return typeof value === 'number' && Math.fround(value) === value ? 0.5 : 3
  // A number that is not of JavaScript has more digits than a double.
  if (type.kind === 'double') return typeof value === 'number' ? 0 : 2
  return Number(!['int', 'long', 'map'].includes(type.kind))
}

/** Null: the value does not fit. */
function scalar(type: AvroType, value: unknown, isDefault: boolean): Buffer | null {
  switch (type.kind) {
    case 'null':
      return value === null ? NOTHING : null
    case 'boolean':
      return typeof value === 'boolean' ? Buffer.of(Number(value)) : null
    case 'int':
    case 'long':
      return integer(type, value, isDefault)
    case 'float':
    case 'double':
      return float(type.kind, value)
    case 'string':
      return typeof value === 'string' && value.isWellFormed() ? sized(Buffer.from(value)) : null
    case 'enum': {
      const index = type.symbols.indexOf(value as string)
      return index < 0 ? null : varint(BigInt(index))
    }
    case 'bytes': {
      const bytes = bytesOf(type, value, isDefault)
      return bytes && sized(bytes)
    }
    case 'fixed': {
      const bytes = bytesOf(type, value, isDefault, type.size)
      return bytes?.length === type.size ? bytes : null
    }
    default:
      return null
  }
}

function integer(type: AvroType, value: unknown, isDefault: boolean): Buffer | null {
  const text = typeof value === 'string' && !isDefault ? value : null
  const digits = digitsOf(value) ?? (type.kind === 'long' ? text : null)
  const instant = instantOf(type)
  let number = instant === null || text === null ? null : instantValue(text, instant)
  if (digits !== null && /^-?\d{1,19}$/.test(digits)) number = BigInt(digits)
  return number !== null && BigInt.asIntN(type.kind === 'int' ? 32 : 64, number) === number
    ? varint(number)
    : null
}

function float(kind: 'float' | 'double', value: unknown): Buffer | null {
  const digits = digitsOf(value) ?? NOT_FINITE.find(text => text === value)
  if (digits === undefined || isOutOfRange(digits, kind)) return null
  const bytes = Buffer.alloc(kind === 'float' ? 4 : 8)
  if (kind === 'float') bytes.writeFloatLE(Number(digits))
  else bytes.writeDoubleLE(Number(digits))
  return bytes
}

function bytesOf(type: AvroType, value: unknown, isDefault: boolean, size?: number): Buffer | null {
  if (isDefault) return typeof value === 'string' ? Buffer.from(value, 'latin1') : null
  const decimal = decimalOf(type)
  if (decimal !== null)
    return decimalBytes(typeof value === 'string' ? value : (digitsOf(value) ?? ''), decimal, size)
  return typeof value === 'string' && value.length % 4 === 0 && BASE64.test(value)
    ? Buffer.from(value, 'base64')
    : null
}

function expected(type: AvroType): string {
  const decimal = decimalOf(type)
  const instant = instantOf(type)
  if (decimal !== null)
    return `a decimal of at most ${decimal.precision} digits, ${decimal.scale} after the point`
  if (instant !== null)
    return `a number, or a text such as "2030-01-31${instant.digits === null ? '' : `T12:00:00${instant.zone}`}"`
  if (type.kind === 'enum') return `one of ${quoted(type.symbols)}`
  if (type.kind === 'fixed') return `${type.size} bytes in base64`
  return type.kind === 'bytes' ? 'bytes in base64' : typeText(type)
}

/** Zigzag encoding. */
function varint(value: bigint): Buffer {
  const bytes: number[] = []
  let rest = (value << 1n) ^ (value >> 63n)
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  return Buffer.of(...bytes, Number(rest))
}

function sized(bytes: Buffer): Buffer {
  return Buffer.concat([varint(BigInt(bytes.length)), bytes])
}

function block(items: readonly Encoded[]): Encoded {
  return items.length === 0 ? Buffer.of(0) : joined([varint(BigInt(items.length)), ...items, Buffer.of(0)])
}

function joined(parts: readonly Encoded[]): Encoded {
  return parts.find(isMisfit) ?? Buffer.concat(parts as Buffer[])
}

function inside({ path, depth, isDefault }: Position, step: string): Position {
  return { path: path + step, depth: depth + 1, isDefault }
}

function misfit({ path, depth }: Position, text: string): Misfit {
  return { depth, text: `${path.replace(/^\./, '') || 'the value'} ${text}` }
}

function isMisfit(encoded: Encoded): encoded is Misfit {
  return !Buffer.isBuffer(encoded)
}
