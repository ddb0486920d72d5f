import {
  createFileRegistry,
  createRegistry,
  type DescFile,
  type FileRegistry,
  type Registry,
} from '@bufbuild/protobuf'
import type {
  DescriptorProto,
  EnumDescriptorProto,
  FieldDescriptorProto,
  FileDescriptorProto,
} from '@bufbuild/protobuf/wkt'
import { DmqError, lineOf } from 'dmq-wire/base/errors'
import { invalidSchema } from '../schema.ts'
import { checkEnum, checkMessage, mapFlawsOf } from './check.ts'
import { qualified, states, Type } from './descriptors.ts'
import { applyOption, type OptionHolder, type WrittenOption } from './options.ts'
import type { ParsedFile } from './parse.ts'

export type LinkedFile = {
  readonly file: DescFile
  readonly registry: FileRegistry
  /** The options that no import declares. They are in no descriptor, and still tell two schemas apart. */
  readonly undeclared: readonly string[]
  /** Options of Confluent's that are in no descriptor, so that no rule finds their tags; and maps that `protoc` refuses. */
  readonly flaws: readonly string[]
}

const META_FILE = 'confluent/meta.proto'

export type Imports = (path: string) => DescFile

/** Something that has a full name. `scope` is that of what it stands in. */
type Declaration = { readonly holder: OptionHolder; readonly scope: string; readonly name: string | null }

/** Resolves the names and options of a parsed file, as `protoc` does, and checks it. */
export function link({ file, options }: ParsedFile, imports: Imports): LinkedFile {
  const declarations = [...declarationsOf(file)]
  const symbols = linkNames(file, declarations, imports)

  // Options may use what this file declares, and they change how its fields are encoded. So it is described twice.
  const undeclared: string[] = []
  const flaws: string[] = []
  let early: Registry | undefined
  for (const { holder, scope, name } of declarations)
    for (const option of options.get(holder) ?? []) {
      early ??= describe(file, imports)
      if (applyOption(holder, option, early, extension => symbols.extension(extension, scope))) continue
      const isConfluents = /^\(\.?confluent\./.test(option.path[0]!)
      const fault = applyByFullName(holder, option, isConfluents ? describeMeta(imports) : early)
      if (fault === null) continue
      undeclared.push(`${name ?? scope} ${option.path.join('.')} = ${option.value}`)
      if (isConfluents) flaws.push(fault)
    }

  const registry = describe(file, imports)
  for (const { holder, name } of declarations) {
    if (holder.$typeName === 'google.protobuf.DescriptorProto') {
      checkMessage(holder, name!, file.syntax)
      flaws.push(...mapFlawsOf(holder, name!, registry))
    }
    if (holder.$typeName === 'google.protobuf.EnumDescriptorProto')
      checkEnum(holder, name!, registry.getEnum(name!)!.open)
  }
  return { file: registry.getFile(file.name)!, registry, undeclared, flaws }
}

/**
 * Gives a descriptor the full names and the types of fields that `protoc` writes. Other writers, such as Confluent's Java library,
 * name a type as a file does, and leave open whether it is a message or an enum.
 */
export function linkDescriptor(file: FileDescriptorProto, imports: Imports): void {
  const declarations = [...declarationsOf(file)]
  const stated = declarations.flatMap(({ holder, name }) =>
    holder.$typeName === 'google.protobuf.FieldDescriptorProto' && states(holder, 'type')
      ? [{ field: holder, name, type: holder.type }]
      : [],
  )
  linkNames(file, declarations, imports)
  for (const { field, name, type } of stated)
    if (field.type !== type && (type === Type.MESSAGE || type === Type.ENUM))
      throw invalidSchema(
        `${name}: its type is ${Type[type]}; expected ${Type[field.type]}, as ${field.typeName.slice(1)} is`,
      )
}

function linkNames(
  file: FileDescriptorProto,
  declarations: readonly Declaration[],
  imports: Imports,
): Symbols {
  const symbols = new Symbols()
  for (const imported of visibleFiles(file, imports)) symbols.add(imported, declarationsOf(imported))
  symbols.add(file, declarations)
  for (const { holder, scope, name } of declarations) {
    if (holder.$typeName === 'google.protobuf.FieldDescriptorProto') linkField(holder, scope, symbols)
    if (holder.$typeName !== 'google.protobuf.MethodDescriptorProto') continue
    holder.inputType = symbols.message(holder.inputType, scope, name!)[0]
    holder.outputType = symbols.message(holder.outputType, scope, name!)[0]
  }
  return symbols
}

/**
 * Sets an option that `protoc` would not find, because an import is missing, or the package has a part with the first name of the
 * option. Confluent's registry knows its own options by their spelling alone. Returns why it cannot be set; null: it is set.
 */
function applyByFullName(holder: OptionHolder, option: WrittenOption, registry: Registry): string | null {
  try {
    const find = (name: string): string | null =>
      registry.getExtension(name.replace(/^\./, ''))?.typeName ?? null
    if (applyOption(holder, option, registry, find)) return null
    return `line ${option.line}: the option ${option.path.join('.')} is unknown; expected one of ${META_FILE}, such as (confluent.field_meta), or the import that declares it`
  } catch (error) {
    if (error instanceof DmqError) return error.message
    throw error
  }
}

/** Returns Confluent's options, which a file need not import. */
export function describeMeta(imports: Imports): Registry {
  return createRegistry(imports(META_FILE))
}

/** Returns the types of a file and of its imports. */
export function describe(file: FileDescriptorProto, imports: Imports): FileRegistry {
  const ofOptions = file.optionDependency.map(path => createFileRegistry(imports(path).proto, imports))
  for (const path of file.dependency) imports(path)
  try {
    return createFileRegistry(createFileRegistry(file, imports), ...ofOptions)
  } catch (error) {
    throw invalidSchema(lineOf(error))
  }
}

function linkField(field: FieldDescriptorProto, scope: string, symbols: Symbols): void {
  const name = qualified(scope, field.name)
  if (field.extendee !== '') {
    const [extendee, { extensionRange }] = symbols.message(field.extendee, scope, name)
    field.extendee = extendee
    if (!extensionRange.some(({ start, end }) => start <= field.number && field.number < end))
      throw invalidSchema(`${name}: ${extendee.slice(1)} has no extension range with ${field.number}`)
  }
  if (field.typeName === '') return
  const [typeName, type] = symbols.type(field.typeName, scope, name)
  const isEnum = type.$typeName === 'google.protobuf.EnumDescriptorProto'
  field.typeName = typeName
  if (field.type !== Type.GROUP) field.type = isEnum ? Type.ENUM : Type.MESSAGE
  if (
    states(field, 'defaultValue') &&
    !(isEnum && type.value.some(value => value.name === field.defaultValue))
  )
    throw invalidSchema(`${name}: the default ${field.defaultValue} is not a value of ${typeName.slice(1)}`)
}

/** The files whose names a file may use: its imports, and what these import as `public`. */
function visibleFiles(file: FileDescriptorProto, imports: Imports): Set<FileDescriptorProto> {
  const files = new Set([...file.dependency, ...file.optionDependency].map(path => imports(path).proto))
  for (const { dependency, publicDependency } of files)
    for (const i of publicDependency) files.add(imports(dependency[i]!).proto)
  return files
}

export function* declarationsOf(file: FileDescriptorProto): Generator<Declaration> {
  const named = (
    holder: Extract<OptionHolder, { name: string }>,
    scope: string,
  ): Declaration & { name: string } => ({
    holder,
    scope,
    name: qualified(scope, holder.name),
  })
  function* within(parent: FileDescriptorProto | DescriptorProto, scope: string): Generator<Declaration> {
    // The values of an enum stand beside it, as in C++.
    for (const type of parent.enumType) yield* [type, ...type.value].map(holder => named(holder, scope))
    for (const extension of parent.extension) yield named(extension, scope)
    for (const message of 'messageType' in parent ? parent.messageType : parent.nestedType) {
      const declared = named(message, scope)
      yield declared
      for (const member of [...message.field, ...message.oneofDecl]) yield named(member, declared.name)
      for (const holder of message.extensionRange) yield { holder, scope: declared.name, name: null }
      yield* within(message, declared.name)
    }
  }
  yield { holder: file, scope: file.package, name: null }
  yield* within(file, file.package)
  for (const service of file.service) {
    yield named(service, file.package)
    for (const method of service.method) yield named(method, qualified(file.package, service.name))
  }
}

class Symbols {
  readonly #holders = new Map<string, OptionHolder | 'package'>()

  add(file: FileDescriptorProto, declarations: Iterable<Declaration>): void {
    for (let name = file.package; name !== ''; name = outer(name)) this.#holders.set(name, 'package')
    for (const { holder, name } of declarations) {
      if (name === null) continue
      if (this.#holders.has(name)) throw invalidSchema(`${name} is defined twice`)
      this.#holders.set(name, holder)
    }
  }

  /** Returns the full name with a dot in front, and the type. `user`: what a message names as the place. */
  type(name: string, scope: string, user: string): [string, DescriptorProto | EnumDescriptorProto] {
    const full = this.#resolve(name, scope, isType)
    const type = this.#holders.get(full)
    if (isType(type)) return [`.${full}`, type]
    throw invalidSchema(
      `${user}: the type ${name} is unknown; define it, or import its file and name that among the references`,
    )
  }

  message(name: string, scope: string, user: string): [string, DescriptorProto] {
    const [full, type] = this.type(name, scope, user)
    if (type.$typeName !== 'google.protobuf.DescriptorProto')
      throw invalidSchema(`${user}: ${name} is not a message`)
    return [full, type]
  }

  extension(name: string, scope: string): string | null {
    const full = this.#resolve(name, scope, isExtension)
    return isExtension(this.#holders.get(full)) ? full : null
  }

  /** Searches from the innermost scope outwards. The first part of a name with dots decides where the rest is looked for. */
  #resolve(
    name: string,
    scope: string,
    isWanted: (holder: OptionHolder | 'package' | undefined) => boolean,
  ): string {
    if (name.startsWith('.')) return name.slice(1)
    const first = name.split('.', 1)[0]!
    for (let inner = scope; inner !== ''; inner = outer(inner)) {
      const holder = this.#holders.get(`${inner}.${first}`)
      if (first === name ? isWanted(holder) : holder === 'package' || isType(holder))
        return `${inner}.${name}`
    }
    return name
  }
}

function outer(scope: string): string {
  return scope.slice(0, Math.max(0, scope.lastIndexOf('.')))
}

function isType(
  holder: OptionHolder | 'package' | undefined,
): holder is DescriptorProto | EnumDescriptorProto {
  return typeof holder === 'object' && 'reservedName' in holder
}

function isExtension(holder: OptionHolder | 'package' | undefined): boolean {
  return typeof holder === 'object' && 'extendee' in holder && holder.extendee !== ''
}
