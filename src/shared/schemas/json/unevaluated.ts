import { isObject, type JsonObject } from '../exact-json.ts'

/** With one of these, it depends on the value which of its properties and items are evaluated. */
const CONDITIONAL = ['anyOf', 'oneOf', 'if', 'dependencies', 'dependentSchemas', '$dynamicRef']
const OF_OTHER_PROPERTIES = ['additionalProperties', 'unevaluatedProperties']
const OF_ITEMS = ['items', 'prefixItems', 'contains', 'unevaluatedItems']

/**
 * Replaces `unevaluatedProperties` and `unevaluatedItems` by older keywords, where these say exactly the same. The compatibility
 * check can reason about those. `target` follows a `$ref`.
 */
export function replaceUnevaluated(
  node: Record<string, unknown>,
  target: (node: JsonObject) => unknown,
): void {
  if (!('unevaluatedProperties' in node || 'unevaluatedItems' in node)) return
  const parts = new Set<JsonObject>([node])
  for (const part of parts)
    for (const inner of [...((part.allOf ?? []) as unknown[]), part.$ref !== undefined && target(part)])
      if (isObject(inner)) parts.add(inner)
  const [, ...others] = parts
  const has = (some: readonly JsonObject[], keywords: readonly string[]): boolean =>
    some.some(part => keywords.some(keyword => keyword in part))
  if (has([...parts], CONDITIONAL)) return

  if (
    'unevaluatedProperties' in node &&
    !has(others, OF_OTHER_PROPERTIES) &&
    !('additionalProperties' in node)
  ) {
    for (const keyword of ['properties', 'patternProperties']) {
      const evaluated = others.flatMap(part => Object.keys(part[keyword] ?? {})).map(name => [name, true])
      if (evaluated.length > 0)
        node[keyword] = { ...Object.fromEntries(evaluated), ...(node[keyword] as object) }
    }
    node.additionalProperties = node.unevaluatedProperties
    delete node.unevaluatedProperties
  }
  if ('unevaluatedItems' in node && !has(others, OF_ITEMS) && !('contains' in node)) {
    node[Array.isArray(node.items) ? 'additionalItems' : 'items'] ??= node.unevaluatedItems
    delete node.unevaluatedItems
  }
}
