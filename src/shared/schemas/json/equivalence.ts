import { isDeepStrictEqual } from 'node:util'
import { isObject, type JsonObject } from '../exact-json.ts'
import type { JsonDocument, Node } from './document.ts'
import { KEYWORDS } from './keywords.ts'

/** Tells whether parts of two documents say the same, apart from annotations, and with every `$ref` followed. */
export class Equivalence {
  readonly #ours: JsonDocument
  readonly #theirs: JsonDocument

  constructor(ours: JsonDocument, theirs: JsonDocument) {
    this.#ours = ours
    this.#theirs = theirs
  }

  /** `keywords`: those to compare at the top; left out: all. */
  isSame(ours: Node, theirs: Node, keywords?: readonly string[]): boolean {
    const seen = new Map<JsonObject, Set<JsonObject>>()
    const same = (a: unknown, b: unknown, only?: readonly string[]): boolean => {
      if (!isObject(a) || !isObject(b)) return a === b
      if (only === undefined) {
        if (seen.get(a)?.has(b)) return true
        seen.set(a, (seen.get(a) ?? new Set<JsonObject>()).add(b))
      }
      return (only ?? [...new Set([...Object.keys(a), ...Object.keys(b)])]).every(keyword => {
        const form = KEYWORDS.get(keyword)
        if (form === undefined) return true
        if (a[keyword] === undefined || b[keyword] === undefined) return a[keyword] === b[keyword]
        if (keyword === '$ref') return same(this.#ours.target(a), this.#theirs.target(b))
        if (form.inner === undefined) return isDeepStrictEqual(a[keyword], b[keyword])
        const left = form.inner(a[keyword])
        const right = new Map(form.inner(b[keyword]))
        if (keyword === 'dependencies' && !isDeepStrictEqual(lists(a[keyword]), lists(b[keyword])))
          return false
        return left.length === right.size && left.every(([step, inner]) => same(inner, right.get(step)))
      })
    }
    return same(ours, theirs, keywords)
  }
}

function lists(dependencies: unknown): JsonObject {
  return Object.fromEntries(
    Object.entries(dependencies as object).filter(([, value]) => Array.isArray(value)),
  )
}
