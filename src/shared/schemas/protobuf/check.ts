import type { Registry } from '@bufbuild/protobuf'
import type { DescriptorProto, EnumDescriptorProto } from '@bufbuild/protobuf/wkt'
import { lowerBound } from '../../base/lower-bound.ts'
import { invalidSchema } from '../schema.ts'

type Range = { readonly start: number; readonly end: number }
type Numbered = { readonly name: string; readonly number: number }

/** The numbers that Protobuf keeps for itself. */
const IMPLEMENTATION: Range = { start: 19_000, end: 20_000 }

/** Throws if the fields of a message collide with each other, or with what is reserved. */
export function checkMessage(message: DescriptorProto, name: string, syntax: string): void {
  if (syntax === 'proto3' && message.extensionRange.length > 0)
    throw invalidSchema(`${name}: proto3 has no extensions`)
  checkReserved(message.field, name, message.reservedName, [
    ...message.reservedRange,
    ...message.extensionRange,
  ])
  checkReserved(message.field, name, [], [IMPLEMENTATION])
  checkDistinct(message.field, name, 'number', field => field.number)
  if (syntax !== '') checkDistinct(message.field, name, 'name in JSON', field => field.jsonName)
}

/** It is no error here, since a registry may have such a schema already. */
export function mapFlawsOf({ options, field }: DescriptorProto, name: string, registry: Registry): string[] {
  const type = options?.mapEntry ? registry.getEnum(field[1]?.typeName.slice(1) ?? '') : undefined
  const first = type?.values[0]?.number ?? 0
  return first === 0
    ? []
    : [`${name}: the values of a map are of ${type!.typeName}, whose first value is ${first}; expected 0`]
}

/** `isOpen`: it keeps numbers that it does not know, as in proto3. */
export function checkEnum(type: EnumDescriptorProto, name: string, isOpen: boolean): void {
  if (type.value.length === 0) throw invalidSchema(`${name}: an enum needs a value`)
  if (isOpen && type.value[0]!.number !== 0)
    throw invalidSchema(`${name}: the first value of an enum is ${type.value[0]!.number}; expected 0`)
  const ranges = type.reservedRange.map(({ start, end }) => ({ start, end: end + 1 }))
  checkReserved(type.value, name, type.reservedName, ranges)
  if (!type.options?.allowAlias) checkDistinct(type.value, name, 'number', value => value.number)
}

function checkReserved(
  members: readonly Numbered[],
  owner: string,
  names: readonly string[],
  ranges: readonly Range[],
): void {
  const reserved = new Set(names)
  const sorted = ranges.toSorted((a, b) => a.start - b.start)
  const overlap = sorted.find((range, i) => i > 0 && range.start < sorted[i - 1]!.end)
  if (overlap !== undefined) throw invalidSchema(`${owner}: the number ${overlap.start} is in two ranges`)
  for (const { name, number } of members) {
    if (reserved.has(name)) throw invalidSchema(`${owner}.${name}: this name is reserved`)
    const range = sorted[lowerBound(sorted.length, i => sorted[i]!.end <= number)]
    if (range !== undefined && range.start <= number)
      throw invalidSchema(`${owner}.${name}: the number ${number} is reserved`)
  }
}

function checkDistinct<T extends Numbered>(
  members: readonly T[],
  owner: string,
  what: string,
  of: (member: T) => unknown,
): void {
  const seen = new Map<unknown, string>()
  for (const member of members) {
    const other = seen.get(of(member))
    if (other !== undefined)
      throw invalidSchema(`${owner}: ${other} and ${member.name} have the same ${what}, ${of(member)}`)
    seen.set(of(member), member.name)
  }
}
