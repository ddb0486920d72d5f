import { clone, createRegistry, type DescFile, fromBinary, toBinary } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
} from '@bufbuild/protobuf/wkt'
import type { Quantities } from '../quantities.ts'
import { invalidSchema, isDescriptor, quoted, type Schema, type SchemaSource, type Sides } from '../schema.ts'
import { builtIn } from './built-in.ts'
import { protobufIncompatibilities } from './compatibility.ts'
import { qualified, states, Type } from './descriptors.ts'
import {
  declarationsOf,
  describe,
  describeMeta,
  type Imports,
  type LinkedFile,
  link,
  linkDescriptor,
} from './link.ts'
import { hasUnknownOptions } from './options.ts'
import { parseProto } from './parse.ts'
import { decodeMessage, encodeMessage } from './payload.ts'
import { printProto } from './print.ts'

/** The name that Confluent's registry gives to the file of a schema. */
const FILE_NAME = 'default'

export class ProtobufSchema implements Schema {
  readonly #text: string
  readonly #linked: LinkedFile
  readonly #flaws: string[] = []

  /** A text may be a `.proto` file, or its descriptor in base64, as most serializers send it. */
  constructor({ text, imports }: SchemaSource) {
    const resolve = importsOf(imports)
    this.#text = asProto(text, resolve, this.#flaws)
    this.#linked = compile(FILE_NAME, this.#text, resolve)
  }

  /** A file stays as it was written, with its comments. */
  text(): string {
    return this.#text
  }

  identity(normalize: boolean): string {
    const { file, undeclared } = this.#linked
    return [base64Of(normalize ? normalized(file.proto) : file.proto), ...undeclared].join('\n')
  }

  flaws(): string[] {
    return [...this.#flaws, ...this.#linked.flaws]
  }

  /** The descriptor, in base64. */
  get serialized(): string {
    return base64Of(this.#linked.file.proto)
  }

  incompatibilities(writer: this, sides: Sides): string[] {
    return protobufIncompatibilities(this.#linked, writer.#linked.file, sides)
  }

  decode(payload: Uint8Array, quantities?: Quantities): string {
    return decodeMessage(this.#linked, payload, quantities)
  }

  encode(json: string, message?: string): Uint8Array {
    return encodeMessage(this.#linked, json, message)
  }
}

function compile(name: string, text: string, imports: Imports): LinkedFile {
  const parsed = parseProto(text)
  parsed.file.name = name
  return link(parsed, imports)
}

/** Compiles each import when it is first asked for. */
function importsOf(sources: SchemaSource['imports']): Imports {
  const texts = new Map(sources.map(({ name, text }) => [name, text]))
  const files = new Map<string, DescFile | null>([[FILE_NAME, null]])
  return function resolve(path: string): DescFile {
    const known = files.get(path)
    if (known === null) throw invalidSchema(`the import ${quoted(path)} leads back to itself`)
    const source = known ?? texts.get(path) ?? builtIn(path)
    if (source === undefined)
      throw invalidSchema(
        `the import ${quoted(path)} is unknown; register that file, and name it among the references`,
      )
    if (typeof source !== 'string') return source
    files.set(path, null)
    const { file } = compile(path, asProto(source, resolve), resolve)
    files.set(path, file)
    return file
  }
}

/** A descriptor is printed and then compiled like any file, so that both pass the same checks. `flaws` gets what the text lacks. */
function asProto(text: string, imports: Imports, flaws: string[] = []): string {
  if (!isDescriptor(text)) return text.replace(/\r\n?/g, '\n')
  let file: FileDescriptorProto
  try {
    file = fromBinary(FileDescriptorProtoSchema, Buffer.from(text, 'base64'))
  } catch {
    throw invalidSchema('it is neither a .proto file, nor a FileDescriptorProto in base64')
  }
  file.name = FILE_NAME
  linkDescriptor(file, imports)
  const registry = createRegistry(describeMeta(imports), describe(file, imports))
  for (const { holder, name, scope } of declarationsOf(file))
    if (hasUnknownOptions(holder, registry))
      flaws.push(
        `${name ?? (scope || 'the file')} has an option that no import declares, and would lose it; import its file, and name that among the references`,
      )
  for (const { holder, name, scope } of declarationsOf(file))
    if ('extendee' in holder && holder.type === Type.GROUP && !isDeclaredIn(scope, holder.typeName))
      flaws.push(`${name} is a group, and would become a plain message; declare its type beside it`)
  return printProto(file, registry)
}

function isDeclaredIn(scope: string, typeName: string): boolean {
  return typeName === `.${qualified(scope, typeName.slice(typeName.lastIndexOf('.') + 1))}`
}

function base64Of(file: FileDescriptorProto): string {
  return Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64')
}

/**
 * Sorts what has no meaning in its order, and what other registries reorder when they print a file. Messages stay, since records
 * name them by position. No record names the entry of a map.
 */
function normalized(original: FileDescriptorProto): FileDescriptorProto {
  const file = clone(FileDescriptorProtoSchema, original)
  file.messageType.forEach(sortMembers)
  file.dependency.sort()
  for (const kind of ['publicDependency', 'weakDependency'] as const)
    file[kind] = original[kind]
      .map(i => file.dependency.indexOf(original.dependency[i]!))
      .sort((a, b) => a - b)
  return file
}

function sortMembers(message: DescriptorProto): void {
  const { field: fields, oneofDecl, nestedType } = message
  fields.sort((a, b) => a.number - b.number)
  const members = fields.filter(field => states(field, 'oneofIndex'))
  const positions = new Map([...new Set(members.map(field => field.oneofIndex))].map((old, i) => [old, i]))
  message.oneofDecl = [...positions.keys()].map(old => oneofDecl[old]!)
  for (const field of members) field.oneofIndex = positions.get(field.oneofIndex)!
  const entryName = ({ name, options }: DescriptorProto): string => (options?.mapEntry ? name : '')
  nestedType.sort((a, b) => Number(entryName(a) > entryName(b)) - Number(entryName(a) < entryName(b)))
  nestedType.forEach(sortMembers)
}
