import { RE2JS } from 're2js'
import { type JsonObject, own } from '../exact-json.ts'
import type { Node } from './document.ts'

type Nodes = Readonly<Record<string, Node>>

export const propertiesOf = (node: JsonObject): Nodes => (node.properties ?? {}) as Nodes
export const patternsOf = (node: JsonObject): Nodes => (node.patternProperties ?? {}) as Nodes
export const additionalOf = (node: JsonObject): Node => (node.additionalProperties ?? true) as Node

/** Returns the schemas that the property of this name must fit. */
export function schemasOfProperty(node: JsonObject, name: string): Node[] {
  const found = Object.entries(patternsOf(node)).flatMap(([pattern, inner]): Node[] =>
    matches(pattern, name) ? [inner] : [],
  )
  const declared = own(propertiesOf(node), name) as Node | undefined
  if (declared !== undefined) found.push(declared)
  return found.length > 0 ? found : [additionalOf(node)]
}

/** RE2 takes linear time. It lacks look-ahead and back references, so such patterns are left to the time limit of the thread. */
function matches(pattern: string, name: string): boolean {
  try {
    return RE2JS.compile(pattern).matcher(name).find()
  } catch {
    return new RegExp(pattern).test(name)
  }
}

/** Returns the schemas of an array's first items, and that of all others. */
export function itemsOf(node: JsonObject): { readonly first: readonly Node[]; readonly rest: Node } {
  if (Array.isArray(node.items)) return { first: node.items, rest: (node.additionalItems ?? true) as Node }
  return { first: [], rest: (node.items ?? true) as Node }
}
