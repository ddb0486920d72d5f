import { type Schema as Subschema, Validator } from '@cfworker/json-schema'
import { DmqError, lineOf } from '../../base/errors.ts'
import { isObject, type JsonObject, parseExact } from '../exact-json.ts'
import { invalidSchema, quoted, type SchemaSource } from '../schema.ts'
import { dialectOf, draftOf, translate } from './drafts.ts'
import { Identifiers } from './identifiers.ts'
import { checkKeywords } from './keywords.ts'
import { META_SCHEMA, metaSchema } from './meta-schema.ts'
import { unicodePattern } from './patterns.ts'
import { replaceUnevaluated } from './unevaluated.ts'

/** A schema, or one inside it. `true` takes every value, and `false` none. */
export type Node = boolean | JsonObject

/** The base of schemas that have no `$id`. No address is ever fetched. */
const BASE = 'schema://registry/'

/** A JSON Schema with its references, in which every `$ref` leads somewhere. */
export class JsonDocument {
  readonly root: Node
  readonly #validator: Validator

  constructor({ text, imports }: SchemaSource) {
    this.root = parseNode(text)
    const draft = draftOf(this.root)
    const nodes = checkKeywords(this.root)
    try {
      const identifiers = new Identifiers()
      const bases = [BASE, identifiers.settle(this.root, BASE)]
      // Those that import come first: the names of their references are relative to them.
      const documents = imports.toReversed().map(({ name, text }) => {
        const root = parseNode(text)
        for (const node of checkKeywords(root)) nodes.push(node)
        const addresses = bases.map(base => new URL(name, base).href)
        bases.push(identifiers.settle(root, addresses[1]!))
        return { root, addresses: [bases.at(-1)!, ...addresses] }
      })
      const options = { defaultDraft: dialectOf(draft), schemaKeywords: identifiers.otherKeywords }
      this.#validator = new Validator(this.root as Subschema, { ...options, retrievalURI: BASE })
      for (const { root, addresses } of documents) this.#add(root, addresses[0]!)
      for (const { root, addresses } of documents) for (const address of addresses) this.#add(root, address)
      for (const node of nodes) this.#addMetaSchema(node)
      this.#checkRefs(nodes)
    } catch (error) {
      if (error instanceof DmqError) throw error
      throw invalidSchema(`an $id, a $ref or the name of a reference is wrong: ${lineOf(error)}`)
    }
    for (const node of nodes) respellPatterns(node)
    for (const node of nodes) translate(node, draft)
    // Earlier drafts do not have these keywords, and their validators leave such an object open.
    if (draft !== 'up to 7') for (const node of nodes) replaceUnevaluated(node, inner => this.target(inner))
  }

  #addMetaSchema(node: JsonObject): void {
    const address = META_SCHEMA.exec(String(node.$ref))?.[0]
    if (address !== undefined) this.#add(metaSchema(), address)
  }

  /** The first document with an address keeps it. */
  #add(root: Node, address: string): void {
    const retrievalURI = address.split('#')[0]!
    if (this.#validator.resolve(retrievalURI) === undefined)
      this.#validator.addSchema(root as Subschema, { retrievalURI })
  }

  #checkRefs(nodes: readonly JsonObject[]): void {
    const sound = new Set<Node>()
    for (const first of nodes) {
      const chain = new Set<Node>()
      for (let node: Node = first; isObject(node) && node.$ref !== undefined && !sound.has(node);) {
        if (chain.has(node)) throw invalidSchema(`the $ref ${quoted(node.$ref)} leads back to itself`)
        chain.add(node)
        node = this.target(node)
      }
      for (const node of chain) sound.add(node)
    }
  }

  /** Returns where the `$ref` of this node leads. */
  target(node: JsonObject): Node {
    const target = this.#validator.resolve(String(node.$ref), node as Subschema) as Node | undefined
    if (target !== undefined) return target
    const remedy = 'Nothing is fetched: register that schema, and name it among the references'
    throw invalidSchema(`the $ref ${quoted(node.$ref)} leads nowhere. ${remedy}`)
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
