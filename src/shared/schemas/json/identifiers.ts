// The validator takes one draft, no `id` for `$id`, and each identifier once. The registry takes schemas that mix drafts, and files
// to which a generator has given the same `$id`. So they are brought to that form first.

import { isObject } from '../exact-json.ts'
import { formOf } from './keywords.ts'

export class Identifiers {
  /** Keywords of no draft that have an object. A `$ref` may name an identifier in there. */
  readonly otherKeywords: Record<string, 'schema'> = {}
  readonly #taken = new Set<string>()

  /** Changes a document that was found at an address, and returns the one that it has by its own word. */
  settle(root: unknown, address: string): string {
    if (!isObject(root)) return address
    const own = this.#rename(root, idOf(root, address) ?? address)
    this.#settleInner(root, own)
    return own
  }

  #rename(node: Record<string, unknown>, address: string): string {
    const url = new URL(address)
    // A query leaves the addresses of its neighbours as they are.
    if (this.#taken.has(url.href)) url.searchParams.append('copy', `${this.#taken.size}`)
    this.#taken.add(url.href)
    delete node.id
    node.$id = url.href
    return url.href
  }

  #settleInner(node: Record<string, unknown>, base: string): void {
    delete node.$schema
    for (const [keyword, value] of Object.entries(node)) {
      const form = formOf(keyword)
      const isOther = form === undefined && keyword !== 'default' && isObject(value)
      if (isOther) this.otherKeywords[keyword] = 'schema'
      const all = isOther ? [value] : form?.fits(value) ? form.inner?.(value).map(([, one]) => one) : []
      for (const inner of all?.filter(isObject) ?? []) this.#settleInner(inner, this.#baseOf(inner, base))
    }
  }

  #baseOf(node: Record<string, unknown>, outer: string): string {
    const address = idOf(node, outer)
    if (address !== null) return this.#rename(node, address)
    const anchor = node.$id || node.id
    if (typeof anchor !== 'string' || anchor === '') return outer
    // Generators repeat anchors too. The first keeps its name.
    const { href } = new URL(anchor, outer)
    delete node.$id
    if (!this.#taken.has(href)) node.$id = anchor
    this.#taken.add(href)
    return outer
  }
}

/** Null: it has no identifier, or only an anchor such as `#street`. */
function idOf(node: Record<string, unknown>, base: string): string | null {
  const id = node.$id || node.id
  if (typeof id !== 'string' || id === '') return null
  const url = new URL(id, base)
  return url.hash === '' ? url.href.replace(/#$/, '') : null
}
