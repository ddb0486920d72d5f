import type { JsonObject } from '../exact-json.ts'

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

/** `properties`: the keys that Avro does not define, and those of logical types. */
type Annotated = { readonly properties: JsonObject }

/** `name` and `aliases` are full names, with their namespace. */
type Named = Annotated & {
  readonly name: string
  readonly aliases: readonly string[]
  readonly doc: string | undefined
}

export type Field = Annotated & {
  readonly name: string
  readonly type: AvroType
  readonly aliases: readonly string[]
  readonly doc: string | undefined
  readonly order: string | undefined
  /** Undefined: it has none. */
  readonly default: unknown
}

export type RecordType = Named & { readonly kind: 'record'; readonly fields: Field[] }
export type EnumType = Named & {
  readonly kind: 'enum'
  readonly symbols: readonly string[]
  readonly default: string | undefined
}
export type FixedType = Named & { readonly kind: 'fixed'; readonly size: number }
export type NamedType = RecordType | EnumType | FixedType
export type UnionType = { readonly kind: 'union'; readonly branches: readonly AvroType[] }

/** A record may contain itself, so types form a graph with cycles. */
export type AvroType =
  | (Annotated & { readonly kind: (typeof PRIMITIVES)[number] })
  | (Annotated & { readonly kind: 'array'; readonly items: AvroType })
  | (Annotated & { readonly kind: 'map'; readonly values: AvroType })
  | UnionType
  | NamedType

/** Returns what tells a type from the other branches of a union. */
export function branchName(type: AvroType): string {
  return 'name' in type ? type.name : type.kind
}

export function shortName(fullName: string): string {
  return fullName.slice(fullName.lastIndexOf('.') + 1)
}

export function namespaceOf(fullName: string): string {
  return fullName.slice(0, Math.max(0, fullName.lastIndexOf('.')))
}

/** Returns a type as messages name it. */
export function typeText(type: AvroType): string {
  if (type.kind === 'union') return `[${type.branches.map(branchName).join(', ')}]`
  return 'name' in type ? `${type.kind} ${type.name}` : type.kind
}
