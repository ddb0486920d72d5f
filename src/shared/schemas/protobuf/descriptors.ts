import {
  type DescriptorProto,
  type FieldDescriptorProto,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt'

export {
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt'

export const FIELD_NUMBER_MAX = 2 ** 29 - 1
export const ENUM_NUMBER_MAX = 2 ** 31 - 1

export const SCALARS: ReadonlyMap<string, Type> = new Map(
  'double float int64 uint64 int32 fixed64 fixed32 bool string bytes uint32 sfixed32 sfixed64 sint32 sint64'
    .split(' ')
    .map(name => [name, Type[name.toUpperCase() as keyof typeof Type]]),
)

/** Editions by the name that files give them. */
export const EDITIONS: ReadonlyMap<string, number> = new Map([
  ['2023', 1000],
  ['2024', 1001],
])

export function scalarName(type: number): string {
  return Type[type]?.toLowerCase() ?? ''
}

export function defaultJsonName(name: string): string {
  return name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
}

/** Returns the name of the message that the compiler makes for the entries of a map. */
export function mapEntryName(field: string): string {
  return `${defaultJsonName(`_${field}`)}Entry`
}

/** True if a descriptor states this optional value. Those that it does not state are inherited from a prototype. */
export function states<T extends object>(descriptor: T, key: keyof T): boolean {
  return Object.hasOwn(descriptor, key)
}

/** Returns the nested message that a map or a group declares along with its field. */
export function declaredWith(
  field: FieldDescriptorProto,
  nested: ReadonlyMap<string, DescriptorProto>,
): DescriptorProto | undefined {
  const message = nested.get(field.typeName.slice(field.typeName.lastIndexOf('.') + 1))
  if (field.type === Type.GROUP) return message
  return message?.options?.mapEntry && message.name === mapEntryName(field.name) ? message : undefined
}

export function qualified(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}
