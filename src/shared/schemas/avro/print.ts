import { type JsonObject, withSortedKeys } from '../exact-json.ts'
import { type AvroType, type Field, type NamedType, namespaceOf, shortName } from './types.ts'

/**
 * Prints a schema in one spelling, with its keys in the order of Java's library. The types of references, which `imported`
 * has, are printed as names. `normalize` also sorts aliases and the keys that Avro does not define.
 */
export function printAvro(root: AvroType, imported: ReadonlySet<NamedType>, normalize: boolean): string {
  const known = new Set(imported)
  const sorted = <T>(value: T): T => (normalize ? (withSortedKeys(value) as T) : value)
  const aliases = (names: readonly string[]): readonly string[] | undefined =>
    names.length === 0 ? undefined : normalize ? names.toSorted() : names

  function print(type: AvroType, namespace: string): unknown {
    if (type.kind === 'union') return type.branches.map(branch => print(branch, namespace))
    if ('name' in type) return known.has(type) ? relative(type.name, namespace) : define(type, namespace)
    const properties = sorted(type.properties)
    if (type.kind === 'array') return { type: 'array', items: print(type.items, namespace), ...properties }
    if (type.kind === 'map') return { type: 'map', values: print(type.values, namespace), ...properties }
    return Object.keys(properties).length === 0 ? type.kind : { type: type.kind, ...properties }
  }

  function define(type: NamedType, outer: string): JsonObject {
    known.add(type)
    const namespace = namespaceOf(type.name)
    return {
      type: type.kind,
      name: shortName(type.name),
      namespace: namespace === outer ? undefined : namespace,
      doc: type.doc,
      ...(type.kind === 'record' && { fields: type.fields.map(field => printField(field, namespace)) }),
      ...(type.kind === 'enum' && { symbols: type.symbols, default: type.default }),
      ...(type.kind === 'fixed' && { size: type.size }),
      ...sorted(type.properties),
      aliases: aliases(type.aliases.map(alias => relative(alias, namespace, '.'))),
    }
  }

  function printField(field: Field, namespace: string): JsonObject {
    return {
      name: field.name,
      type: print(field.type, namespace),
      doc: field.doc,
      default: sorted(field.default),
      order: field.order,
      aliases: aliases(field.aliases),
      ...sorted(field.properties),
    }
  }

  return JSON.stringify(print(root, ''))
}

/** `rootMark` stands before a name that has no namespace, where it would otherwise get the surrounding one. */
function relative(fullName: string, namespace: string, rootMark = ''): string {
  if (namespaceOf(fullName) === namespace) return shortName(fullName)
  return fullName.includes('.') ? fullName : `${rootMark}${fullName}`
}
