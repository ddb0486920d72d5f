import { type Schema as Subschema, Validator } from '@cfworker/json-schema'
import { lineOf } from 'dmq-wire/base/errors'
import { isObject, type JsonObject, parseExact } from '../exact-json.ts'
import { invalidSchema, quoted, type SchemaSource } from '../schema.ts'
import { DIALECT, FORMATS, isUpToDraft7, translate } from './drafts.ts'
import { checkKeywords, innerNodes } from './keywords.ts'
import { unicodePattern } from './patterns.ts'
import { References } from './references.ts'
import { replaceUnevaluated } from './unevaluated.ts'

/** A schema, or one inside it. `true` takes every value, and `false` none. */
export type Node = boolean | JsonObject

/** A JSON Schema with its references, in which every `$ref` leads somewhere. Its nodes are in the words of one draft. */
export class JsonDocument {
  readonly root: Node
  readonly #targets = new Map<JsonObject, Node>()
  readonly #validator: Validator

  constructor({ text, imports }: SchemaSource) {
    this.root = parseNode(text)
    const isOld = isUpToDraft7(this.root)
    const files = imports.map(({ name, text }) => ({ name, root: parseNode(text) }))
    const checked = new Set([this, ...files].flatMap(({ root }) => checkKeywords(root)))
    const nodes = this.#link(checked, referencesOf(this.root, files))
    this.#refuseLoops()

    for (const node of checked) respellPatterns(node)
    for (const node of nodes) translate(node, isOld)
    // Earlier drafts do not have these keywords, and their validators leave such an object open.
    if (!isOld) for (const node of checked) replaceUnevaluated(node, inner => this.target(inner))
    this.#validator = new Validator(this.#flatten(), { defaultDraft: DIALECT, formats: FORMATS })
  }

  /** Returns where the `$ref` of this node leads. */
  target(node: JsonObject): Node {
    return this.#targets.get(node)!
  }

  /** Finds the targets. Returns all nodes, also those under keywords of no draft that only a `$ref` shows to be schemas. */
  #link(checked: ReadonlySet<JsonObject>, references: References): Set<JsonObject> {
    const nodes = new Set(checked)
    for (const node of nodes) {
      for (const inner of innerNodes(node)) nodes.add(inner)
      if (node.$recursiveRef === '#') this.#addRef(node, references.recursiveTarget(node))
      if (node.$ref === undefined) continue
      const target = references.target(node)
      if (target === undefined && checked.has(node)) {
        const remedy = 'Nothing is fetched: register that schema, and name it among the references'
        throw invalidSchema(`the $ref ${quoted(node.$ref)} leads nowhere. ${remedy}`)
      }
      // Stored schemas may have such a `$ref` in the other nodes. They open, and no value fits there.
      this.#targets.set(node, target ?? false)
      if (isObject(target)) nodes.add(target)
    }
    return nodes
  }

  /** Replaces a `$recursiveRef`. */
  #addRef(node: Record<string, unknown>, target: Node): void {
    const ref = { $ref: '#' }
    this.#targets.set(ref, target)
    node.allOf = [...(Array.isArray(node.allOf) ? node.allOf : []), ref]
    delete node.$recursiveRef
  }

  #refuseLoops(): void {
    const sound = new Set<Node>()
    for (const first of this.#targets.keys()) {
      const chain = new Set<Node>()
      for (let node: Node = first; isObject(node) && node.$ref !== undefined && !sound.has(node);) {
        if (chain.has(node)) throw invalidSchema(`the $ref ${quoted(node.$ref)} leads back to itself`)
        chain.add(node)
        node = this.target(node)
      }
      for (const node of chain) sound.add(node)
    }
  }

  /** Returns one schema that has the root and all targets as its definitions. Each `$ref` names its target there. */
  #flatten(): Subschema {
    const numbers = new Map<Node, number>([[this.root, 0]])
    for (const [node, target] of this.#targets)
      Object.assign(node, { $ref: `#/$defs/${numbers.getOrInsert(target, numbers.size)}` })
    return { $defs: { ...[...numbers.keys()] } } as unknown as Subschema
  }

  /** Returns why a value does not fit, with its path; null: it fits. */
  fault(value: unknown, node: Node = this.root): string | null {
    const { errors } = this.#validator.validateAt(value, node as Subschema)
    if (errors.length === 0) return null
    // Errors come from the outside in. That of `false` has no words, unlike the one around it.
    const worded = errors.filter(({ keyword }) => keyword !== 'false')
    const depth = Math.max(...worded.map(({ instanceLocation }) => instanceLocation.split('/').length))
    const { instanceLocation, error } =
      worded.findLast(({ instanceLocation }) => instanceLocation.split('/').length === depth) ?? errors[0]!
    return `${decodeURI(instanceLocation).slice(2).replaceAll('/', '.') || 'the value'}: ${error}`
  }
}

function referencesOf(...files: ConstructorParameters<typeof References>): References {
  try {
    return new References(...files)
  } catch (error) {
    throw invalidSchema(`an $id or the name of a reference is wrong: ${lineOf(error)}`)
  }
}

function respellPatterns(node: Record<string, unknown>): void {
  if (typeof node.pattern === 'string') node.pattern = unicodePattern(node.pattern)
  if (isObject(node.patternProperties))
    node.patternProperties = Object.fromEntries(
      Object.entries(node.patternProperties).map(([pattern, inner]) => [unicodePattern(pattern), inner]),
    )
}

export function parseJsonSchema(text: string): unknown {
  return parseExact(text, cause => invalidSchema(`the JSON Schema is not valid JSON: ${cause}`))
}

/** The validator computes with doubles. */
function parseNode(text: string): Node {
  parseJsonSchema(text)
  return JSON.parse(text)
}
