import { FAULTS_MAX, quoted, type Sides } from '../schema.ts'
import { isValidDefault } from './encode.ts'
import { decimalOf } from './logical-types.ts'
import {
  type AvroType,
  type EnumType,
  type NamedType,
  type RecordType,
  shortName,
  typeText,
  type UnionType,
} from './types.ts'

/** The types that a reader's type takes besides itself. */
const PROMOTED_FROM: Partial<Record<AvroType['kind'], readonly AvroType['kind'][]>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  string: ['bytes'],
  bytes: ['string'],
}

/** Returns why the reader cannot read all data of the writer, by the schema resolution of Avro's specification. */
export function avroIncompatibilities(reader: AvroType, writer: AvroType, sides: Sides): string[] {
  return new Resolution(sides).faults(reader, writer, 'name' in reader ? shortName(reader.name) : 'the value')
}

class Resolution {
  readonly #sides: Sides
  /** Faults by reader and writer. A pair that is being compared has none, which ends the cycles of recursive records. */
  readonly #records = new Map<RecordType, Map<RecordType, string[]>>()

  constructor(sides: Sides) {
    this.#sides = sides
  }

  faults(reader: AvroType, writer: AvroType, path: string): string[] {
    if (writer.kind === 'union')
      return writer.branches.flatMap(branch => this.faults(reader, branch, path)).slice(0, FAULTS_MAX)
    if (reader.kind === 'union') return this.#ofUnion(reader, writer, path)
    if (!matches(reader, writer)) return [this.#otherType(reader, writer, path)]

    if (reader.kind === 'record' && writer.kind === 'record') return this.#ofRecord(reader, writer, path)
    if (reader.kind === 'enum' && writer.kind === 'enum') return this.#ofEnum(reader, writer, path)
    if (reader.kind === 'array' && writer.kind === 'array')
      return this.faults(reader.items, writer.items, `${path}[]`)
    if (reader.kind === 'map' && writer.kind === 'map')
      return this.faults(reader.values, writer.values, `${path}{}`)
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size)
      return [this.#differs(path, `${reader.size} bytes`, `${writer.size} bytes`)]
    const ours = decimalOf(reader)
    const theirs = decimalOf(writer)
    if (ours === null || theirs === null || ours.scale === theirs.scale) return []
    return [this.#differs(path, `a decimal of scale ${ours.scale}`, `one of scale ${theirs.scale}`)]
  }

  #ofUnion(reader: UnionType, writer: AvroType, path: string): string[] {
    const attempts = reader.branches
      .filter(branch => matches(branch, writer))
      .map(branch => this.faults(branch, writer, path))
    if (attempts.some(faults => faults.length === 0)) return []
    const { reader: ours, writer: theirs } = this.#sides
    return (
      attempts[0] ?? [
        `${path}: ${theirs} may write ${typeText(writer)}, and ${ours} has only ${typeText(reader)}`,
      ]
    )
  }

  #ofRecord(reader: RecordType, writer: RecordType, path: string): string[] {
    const byWriter = this.#records.get(reader) ?? new Map<RecordType, string[]>()
    this.#records.set(reader, byWriter)
    if (!byWriter.has(writer)) byWriter.set(writer, []).set(writer, this.#ofFields(reader, writer, path))
    return byWriter.get(writer)!
  }

  #ofFields(reader: RecordType, writer: RecordType, path: string): string[] {
    const written = new Map(writer.fields.map(field => [field.name, field]))
    const { reader: ours, writer: theirs } = this.#sides
    const faults = reader.fields.flatMap(field => {
      const at = `${path}.${field.name}`
      const source = [field.name, ...field.aliases].map(name => written.get(name)).find(Boolean)
      if (source !== undefined) return this.faults(field.type, source.type, at)
      if (field.default === undefined)
        return `${at}: ${theirs} lacks this field, and in ${ours} it has no default`
      if (isValidDefault(field.type, field.default)) return []
      return `${at}: ${theirs} lacks this field, and its default ${quoted(field.default)} is no ${typeText(field.type)}`
    })
    return [...new Set(faults)].slice(0, FAULTS_MAX)
  }

  #ofEnum(reader: EnumType, writer: EnumType, path: string): string[] {
    const symbols = new Set(reader.symbols)
    const lost = writer.symbols.filter(symbol => !symbols.has(symbol))
    if (lost.length === 0 || reader.default !== undefined) return []
    const { reader: ours, writer: theirs } = this.#sides
    return [
      `${path}: ${theirs} may write ${quoted(lost)}, and the enum of ${ours} has neither that nor a default`,
    ]
  }

  #otherType(reader: AvroType, writer: AvroType, path: string): string {
    const fault = this.#differs(path, typeText(reader), typeText(writer))
    return reader.kind === writer.kind
      ? `${fault}; a renamed type needs the other name among its aliases`
      : fault
  }

  #differs(path: string, ours: string, theirs: string): string {
    return `${path}: ${this.#sides.reader} has ${ours}, and ${this.#sides.writer} writes ${theirs}`
  }
}

/** True if the reader's type is meant for the writer's, whatever is inside them. */
function matches(reader: AvroType, writer: AvroType): boolean {
  if (reader.kind !== writer.kind) return PROMOTED_FROM[reader.kind]?.includes(writer.kind) ?? false
  if (!('name' in reader)) return true
  const { name } = writer as NamedType
  return shortName(reader.name) === shortName(name) || reader.aliases.includes(name)
}
