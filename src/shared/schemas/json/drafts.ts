// People mix the keywords of drafts, and most name no draft at all. A keyword that was silently ignored would let wrong records through.
// So each keyword counts in every draft. The validator knows those of one draft only, and gets each node in the words of that one.

import { isObject } from '../exact-json.ts'
import { formOf, KEYWORDS } from './keywords.ts'

type Node = Record<string, unknown>

/** The draft that the validator works by. It has all keywords of the earlier ones. */
export const DIALECT = '2019-09'

const LABEL = /^(?!-)[a-z0-9-]{1,63}(?<!-)$/i

/** Formats that are checked less strictly than the validator would. Producers' records have passed so. */
export const FORMATS: Readonly<Record<string, (text: string) => boolean>> = {
  ...Object.fromEntries(
    ['iri', 'iri-reference', 'idn-email', 'idn-hostname'].map(name => [name, () => true]),
  ),
  // The validator refuses a label such as `db--1`, which RFC 1123 allows.
  hostname: name => name.length <= 253 && name.split('.').every(label => LABEL.test(label)),
}

/** Draft 7 is the default, as in Confluent's registry. */
export function isUpToDraft7(root: unknown): boolean {
  return !(isObject(root) && /2019-09|2020-12/.test(String(root.$schema)))
}

/** Changes a node so that it means the same in the dialect, and drops what decides nothing. Up to draft 7, keywords beside a `$ref` do not count. */
export function translate(node: Node, ignoresRefSiblings: boolean): void {
  const isOnlyRef = ignoresRefSiblings && node.$ref !== undefined
  for (const [keyword, value] of Object.entries(node)) {
    const counts = keyword === 'format' || (KEYWORDS.has(keyword) && formOf(keyword)!.fits(value))
    const isKept = keyword === '$ref' || keyword === 'default' || (counts && !isOnlyRef)
    if (!isKept) delete node[keyword]
  }
  numberForFlag(node, 'exclusiveMinimum', 'minimum')
  numberForFlag(node, 'exclusiveMaximum', 'maximum')
  if (node.prefixItems !== undefined && !Array.isArray(node.items))
    rename(node, { items: 'additionalItems', prefixItems: 'items' })
}

/** In draft 4, `exclusiveMinimum` is a flag of `minimum`. */
function numberForFlag(node: Node, exclusive: string, bound: string): void {
  if (typeof node[exclusive] !== 'boolean') return
  if (node[exclusive]) rename(node, { [bound]: exclusive })
  else delete node[exclusive]
}

function rename(node: Node, names: Readonly<Record<string, string>>): void {
  for (const [from, to] of Object.entries(names)) {
    if (from in node) node[to] = node[from]
    else delete node[to]
    delete node[from]
  }
}
