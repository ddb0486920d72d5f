import { isObject, type JsonObject, own } from '../exact-json.ts'
import { FAULTS_MAX, quoted, type Sides } from '../schema.ts'
import { stricterKeywords } from './bounds.ts'
import { additionalOf, itemsOf, patternsOf, propertiesOf, schemasOfProperty } from './children.ts'
import type { JsonDocument, Node } from './document.ts'
import { Equivalence } from './equivalence.ts'
import { JSON_TYPES, type JsonType, KEYWORDS } from './keywords.ts'

/** Keywords that the check does not reason about, in groups that work together. The writer must have the same. */
const OPAQUE: readonly (readonly [JsonType | null, ...string[]])[] = [
  [null, 'not'],
  [null, 'if', 'then', 'else'],
  ['array', 'contains', 'minContains', 'maxContains'],
  ['object', 'propertyNames'],
  ['object', 'dependencies'],
  ['object', 'dependentRequired'],
  ['object', 'dependentSchemas'],
]
/** Keywords whose meaning depends on all that is around them. */
const CONTEXTUAL = ['unevaluatedItems', 'unevaluatedProperties', '$dynamicRef']

/**
 * Returns why the reader may refuse a value that the writer takes. Where it cannot tell, it reports a fault. Like Confluent's
 * registry it makes two exceptions: a new required property may have a default, and `oneOf` counts as `anyOf`.
 */
export function jsonIncompatibilities(reader: JsonDocument, writer: JsonDocument, sides: Sides): string[] {
  return new Inclusion(reader, writer, sides).faults(reader.root, [writer.root], '#')
}

/** The writer's side is a list of schemas that a value fits all at once. */
class Inclusion {
  readonly #reader: JsonDocument
  readonly #writer: JsonDocument
  readonly #sides: Sides
  readonly #equivalence: Equivalence
  readonly #ids = new Map<Node, number>()
  /** A comparison that is under way has no faults, which ends the cycles of recursive schemas. */
  readonly #results = new Map<string, string[]>()

  constructor(reader: JsonDocument, writer: JsonDocument, sides: Sides) {
    this.#reader = reader
    this.#writer = writer
    this.#sides = sides
    this.#equivalence = new Equivalence(reader, writer)
  }

  faults(reader: Node, writer: readonly Node[], path: string): string[] {
    if (reader === true) return []
    const key = [reader, ...writer].map(node => this.#idOf(node)).join()
    const known = this.#results.get(key)
    if (known !== undefined) return known
    if (writer.some(node => this.#equivalence.isSame(reader, node))) return []

    const before = this.#results.size
    this.#results.set(key, [])
    const faults = [...new Set(this.#ofAlternatives(reader, writer, new Set(), path))].slice(0, FAULTS_MAX)
    if (faults.length === 0) return faults
    // What was found meanwhile may rest on this comparison. And the next fault of this pair has another path.
    for (const later of [...this.#results.keys()].slice(before)) this.#results.delete(later)
    return faults
  }

  #idOf(node: Node): number {
    if (!this.#ids.has(node)) this.#ids.set(node, this.#ids.size)
    return this.#ids.get(node)!
  }

  /** Takes the writer's alternatives one by one. `chosen`: the lists of which one is among `writer` already. */
  #ofAlternatives(
    reader: Node,
    writer: readonly Node[],
    chosen: ReadonlySet<unknown>,
    path: string,
  ): string[] {
    const parts = partsOf(this.#writer, writer)
    if (parts === null) return []
    const open = parts.flatMap(alternativesOf).find(list => !chosen.has(list))
    if (open !== undefined)
      return open.flatMap(one =>
        this.#ofAlternatives(reader, [...writer, one], new Set(chosen).add(open), path),
      )

    const { reader: ours, writer: theirs } = this.#sides
    const listed = parts.map(valuesOf).find(values => values !== null)
    if (listed === undefined)
      return typesOf(parts).flatMap(type => this.#ofType(reader, parts, type, path, new Set()))
    const lost = listed.filter(
      value =>
        writer.every(node => this.#writer.fault(value, node) === null) &&
        this.#reader.fault(value, reader) !== null,
    )
    return lost.length === 0 ? [] : [`${path}: ${theirs} allows ${quoted(lost)}, and ${ours} does not`]
  }

  /** `entered`: the reader's lists of alternatives that this one is in. */
  #ofType(
    reader: Node,
    writer: readonly JsonObject[],
    type: JsonType,
    path: string,
    entered: Set<unknown>,
  ): string[] {
    const { reader: ours, writer: theirs } = this.#sides
    const parts = partsOf(this.#reader, [reader])
    const lacksType = [`${path}: ${theirs} allows the type ${type}, and ${ours} does not`]
    if (parts === null || !takesType(parts, type)) return lacksType

    return parts.flatMap(part => [
      ...this.#ofKeywords(part, writer, type, path),
      ...(type === 'object' ? this.#ofObject(part, writer, path) : []),
      ...(type === 'array' ? this.#ofArray(part, writer, path) : []),
      ...alternativesOf(part).flatMap(list => {
        if (entered.has(list)) return lacksType
        let closest = lacksType
        for (const one of list) {
          const faults = this.#ofType(one, writer, type, path, new Set(entered).add(list))
          if (faults.length === 0) return []
          if (faults[0] !== lacksType[0] && (closest === lacksType || faults.length < closest.length))
            closest = faults
        }
        return closest
      }),
    ])
  }

  #ofKeywords(reader: JsonObject, writer: readonly JsonObject[], type: JsonType, path: string): string[] {
    const { reader: ours, writer: theirs } = this.#sides
    const stricter = stricterKeywords(reader, writer, type)
    const values = valuesOf(reader)
    const all = type === 'null' ? [null] : type === 'boolean' ? [true, false] : null
    if (values !== null && !all?.every(value => values.includes(value)))
      stricter.push('const' in reader ? 'const' : 'enum')

    const isUnchanged = (keywords?: readonly string[]): boolean =>
      writer.some(part => this.#equivalence.isSame(reader, part, keywords))
    const changed = [
      ...OPAQUE.flatMap(([only, ...group]) =>
        (only ?? type) === type && group[0]! in reader && !isUnchanged(group) ? group[0]! : [],
      ),
      ...CONTEXTUAL.filter(keyword => keyword in reader && !isUnchanged()),
    ]
    return [
      ...stricter.map(
        word => `${path}: ${ours} has "${word}": ${quoted(reader[word])}, and ${theirs} allows more`,
      ),
      ...changed.map(
        word => `${path}: ${ours} has "${word}", and the check cannot tell what a change does to that`,
      ),
    ]
  }

  #ofObject(reader: JsonObject, writer: readonly JsonObject[], path: string): string[] {
    const { reader: ours, writer: theirs } = this.#sides
    const required = new Set(writer.flatMap(part => (part.required ?? []) as string[]))
    const missing = ((reader.required ?? []) as string[]).filter(name => {
      const property = own(propertiesOf(reader), name)
      return !required.has(name) && !(isObject(property) && 'default' in property)
    })
    const names = new Set([reader, ...writer].flatMap(part => Object.keys(propertiesOf(part))))
    return [
      ...missing.map(
        name => `${path}/properties/${name}: ${ours} requires it without a default, and ${theirs} does not`,
      ),
      ...[...names].flatMap(name => this.#ofProperty(reader, writer, name, `${path}/properties/${name}`)),
      ...this.#ofOtherProperties(reader, writer, path),
    ]
  }

  #ofProperty(reader: JsonObject, writer: readonly JsonObject[], name: string, path: string): string[] {
    const { reader: ours, writer: theirs } = this.#sides
    const written = writer.flatMap(part => schemasOfProperty(part, name))
    return schemasOfProperty(reader, name).flatMap(inner => {
      const faults = this.faults(inner, written, path)
      if (faults.length === 0) return []
      if (inner === false)
        return `${path}: ${theirs} allows it, and ${ours} has "additionalProperties": false`
      if (!written.every(node => node === true)) return faults
      const remedy = 'A property can be added only to an object that has "additionalProperties": false'
      return `${path}: ${ours} restricts it, and ${theirs} allows any value there. ${remedy}`
    })
  }

  /** Properties that neither side names. It is enough that one part of the writer keeps them within what the reader takes. */
  #ofOtherProperties(reader: JsonObject, writer: readonly JsonObject[], path: string): string[] {
    const ours = patternsOf(reader)
    const attempts = [...writer, {}].map(part => {
      const theirs = patternsOf(part)
      const unmatched = Object.keys(theirs).flatMap(pattern =>
        Object.hasOwn(ours, pattern) ? [] : [theirs[pattern]!],
      )
      const compare = (inner: Node, sources: readonly Node[], step: string): string[] =>
        sources.flatMap(source => this.faults(inner, [source], `${path}/${step}`))
      return [
        ...compare(additionalOf(reader), [additionalOf(part), ...unmatched], 'additionalProperties'),
        ...Object.entries(ours).flatMap(([pattern, inner]) => {
          const sources = Object.hasOwn(theirs, pattern)
            ? [theirs[pattern]!]
            : [additionalOf(part), ...Object.values(theirs)]
          return compare(inner, sources, `patternProperties/${pattern}`)
        }),
      ]
    })
    return attempts.some(faults => faults.length === 0) ? [] : attempts[0]!.slice(0, 1)
  }

  #ofArray(reader: JsonObject, writer: readonly JsonObject[], path: string): string[] {
    const ours = itemsOf(reader)
    const theirs = writer.map(itemsOf)
    const listed = Math.max(ours.first.length, ...theirs.map(({ first }) => first.length))
    const most = Math.min(...writer.map(part => (part.maxItems ?? Number.POSITIVE_INFINITY) as number))
    return Array.from({ length: Math.min(listed + 1, most) }, (_, i) =>
      this.faults(
        ours.first[i] ?? ours.rest,
        theirs.map(({ first, rest }) => first[i] ?? rest),
        i < listed ? `${path}/items/${i}` : `${path}/items`,
      ),
    ).flat()
  }
}

/** Returns the schemas that a value fits if it fits these, with `$ref` and `allOf` followed. Null: no value does. */
function partsOf(document: JsonDocument, nodes: readonly Node[]): JsonObject[] | null {
  const all = new Set(nodes)
  const parts: JsonObject[] = []
  for (const node of all) {
    if (node === false) return null
    if (node === true) continue
    if (node.$ref !== undefined) all.add(document.target(node))
    for (const inner of (node.allOf ?? []) as Node[]) all.add(inner)
    if (Object.keys(node).some(keyword => KEYWORDS.has(keyword))) parts.push(node)
  }
  return parts
}

function alternativesOf({ anyOf, oneOf }: JsonObject): Node[][] {
  return [anyOf, oneOf].filter(Array.isArray)
}

function valuesOf(node: JsonObject): readonly unknown[] | null {
  if (!('const' in node)) return (node.enum as unknown[] | undefined) ?? null
  const isListed =
    (node.enum as unknown[] | undefined)?.some(value => quoted(value) === quoted(node.const)) ?? true
  return isListed ? [node.const] : []
}

function takesType(parts: readonly JsonObject[], type: JsonType): boolean {
  return parts.every(part =>
    [part.type ?? type].flat().some(named => named === type || (named === 'number' && type === 'integer')),
  )
}

function typesOf(parts: readonly JsonObject[]): JsonType[] {
  const types = JSON_TYPES.filter(type => takesType(parts, type))
  return types.filter(type => type !== 'integer' || !types.includes('number'))
}
