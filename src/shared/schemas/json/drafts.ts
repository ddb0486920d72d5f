// People mix the keywords of drafts, and most name no draft at all. A keyword that was silently ignored would let wrong records through.
// So each keyword counts in every draft. The validator knows those of one draft only, and gets each node in the words of that one.

import { isObject } from '../exact-json.ts'
import { KEYWORDS } from './keywords.ts'

export type Draft = 'up to 7' | '2019-09' | '2020-12'
type Node = Record<string, unknown>

/** Draft 7 is the default, as in Confluent's registry. */
export function draftOf(root: unknown): Draft {
  const named = isObject(root) ? String(root.$schema) : ''
  return (['2019-09', '2020-12'] as const).find(draft => named.includes(draft)) ?? 'up to 7'
}

/** Returns the draft that the validator works by. 2019-09 has all keywords of the earlier ones. */
export function dialectOf(draft: Draft): '2019-09' | '2020-12' {
  return draft === '2020-12' ? draft : '2019-09'
}

/** Changes a node of this draft so that it means the same in its dialect. */
export function translate(node: Node, draft: Draft): void {
  if (draft === 'up to 7' && node.$ref !== undefined) dropRefSiblings(node)
  numberForFlag(node, 'exclusiveMinimum', 'minimum')
  numberForFlag(node, 'exclusiveMaximum', 'maximum')
  if (draft === '2020-12') {
    if (Array.isArray(node.items)) rename(node, { items: 'prefixItems', additionalItems: 'items' })
  } else if (node.prefixItems !== undefined && !Array.isArray(node.items))
    rename(node, { items: 'additionalItems', prefixItems: 'items' })
}

function rename(node: Node, names: Readonly<Record<string, string>>): void {
  for (const [from, to] of Object.entries(names)) {
    if (from in node) node[to] = node[from]
    else delete node[to]
    delete node[from]
  }
}

/** Up to draft 7, keywords beside a `$ref` do not count. */
function dropRefSiblings(node: Node): void {
  for (const keyword of [...KEYWORDS.keys(), 'format']) if (keyword !== '$ref') delete node[keyword]
}

/** In draft 4, `exclusiveMinimum` is a flag of `minimum`. */
function numberForFlag(node: Node, exclusive: string, bound: string): void {
  if (typeof node[exclusive] !== 'boolean') return
  if (node[exclusive]) rename(node, { [bound]: exclusive })
  else delete node[exclusive]
}
