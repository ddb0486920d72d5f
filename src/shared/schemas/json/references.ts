// The registry takes schemas that the validator would refuse or misread: files of several drafts, files to which a generator has given the
// same `$id`, and references that are named like their `$ref`. So references are followed here, and the validator sees no identifier.

import { isObject, type JsonObject, own } from '../exact-json.ts'
import type { Node } from './document.ts'
import { formOf } from './keywords.ts'
import { META_SCHEMA, metaSchema } from './meta-schema.ts'

/** A file, or a part of one that has an `$id`. The `$ref`s in it are relative to its address. */
type Resource = { readonly address: string; readonly root: unknown }

/** The address of a schema that has no `$id`. No address is ever fetched. */
const BASE = 'schema://registry/'

export class References {
  readonly #root: unknown
  readonly #resources = new Map<JsonObject, Resource>()
  /** The first schema with an address keeps it. */
  readonly #named = new Map<string, unknown>()

  /** `imports`: each before those that import it. Throws if an identifier or a name is no URI. */
  constructor(root: unknown, imports: readonly { readonly name: string; readonly root: unknown }[]) {
    this.#root = root
    const bases = [BASE, this.#add(root, BASE)]
    // Those that import come first: the names of their references are relative to them.
    for (const { name, root } of imports.toReversed()) {
      const aliases = bases.map(base => addressOf(name, base))
      bases.push(this.#add(root, fileOf(aliases[1]!)))
      for (const alias of aliases) for (const address of [alias, fileOf(alias)]) this.#name(address, root)
    }
  }

  /** Returns where the `$ref` of a node leads; undefined: to no schema. */
  target(node: JsonObject): Node | undefined {
    const resource = this.#resources.get(node)
    const ref = String(node.$ref)
    if (resource === undefined || !URL.canParse(ref, resource.address)) return undefined
    const address = addressOf(ref, resource.address)
    const file = fileOf(address)
    if (META_SCHEMA.test(file) && !this.#named.has(file)) this.#add(metaSchema(), file)
    const fragment = address.slice(file.length + 1)
    const nearest = file === resource.address ? follow(resource.root, fragment) : undefined
    const found = nearest ?? follow(this.#named.get(file), fragment) ?? this.#named.get(address)
    return typeof found === 'boolean' || (isObject(found) && this.#resources.has(found)) ? found : undefined
  }

  /** Returns where a `$recursiveRef` leads: to the root of its resource, unless the whole schema extends that. */
  recursiveTarget(node: JsonObject): Node {
    const { root } = this.#resources.get(node)!
    const isExtended = [root, this.#root].every(one => isObject(one) && one.$recursiveAnchor === true)
    return (isExtended ? this.#root : root) as Node
  }

  /** Returns the address that the file has by its own word, else the given one. */
  #add(root: unknown, address: string): string {
    this.#index(root, { address, root })
    const itsOwn = isObject(root) ? this.#resources.get(root)!.address : address
    this.#name(itsOwn, root)
    return itsOwn
  }

  #index(node: unknown, outer: Resource): void {
    if (!isObject(node)) return
    const id = node.$id || node.id
    const address = typeof id === 'string' && id !== '' ? addressOf(id, outer.address) : null
    // An identifier such as `#street` is only an anchor.
    const resource = address !== null && address === fileOf(address) ? { address, root: node } : outer
    this.#resources.set(node, resource)
    if (address !== null) this.#name(address, node)
    if (typeof node.$anchor === 'string') this.#name(addressOf(`#${node.$anchor}`, resource.address), node)

    for (const [keyword, value] of Object.entries(node)) {
      const form = formOf(keyword)
      if (form?.fits(value)) for (const [, inner] of form.inner?.(value) ?? []) this.#index(inner, resource)
      // OpenAPI, for one, has its schemas under a keyword of no draft.
      else if (keyword !== 'default') this.#index(value, resource)
    }
  }

  #name(address: string, node: unknown): void {
    if (!this.#named.has(address)) this.#named.set(address, node)
  }
}

function addressOf(reference: string, base: string): string {
  return new URL(reference, base).href.replace(/#$/, '')
}

function fileOf(address: string): string {
  return address.split('#')[0]!
}

/** Returns what a JSON pointer leads to; undefined: nothing, or the fragment is an anchor. */
function follow(root: unknown, fragment: string): unknown {
  const [anchor, ...steps] = percentDecoded(fragment).split('/')
  if (anchor !== '') return undefined
  let node = root
  for (const step of steps) {
    if (typeof node !== 'object' || node === null) return undefined
    node = own(node as JsonObject, step.replaceAll('~1', '/').replaceAll('~0', '~'))
  }
  return node
}

/** A `%` that begins no escape stands for itself. */
function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
