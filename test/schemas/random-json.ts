import type { Chance } from '../harness/chance.ts'

const NAMES = ['a', 'b', 'x1']
const SCALARS = [null, true, false, 0, 1, 2, 3, 4, 6, -1, 1.5, 2.5, '', 'a', 'ab', 'abc', 'b']
const TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

/** Returns one keyword with a value. Values come from few choices, so that two schemas are often comparable. */
function keyword(chance: Chance, depth: number): object {
  const inner = () => randomJsonSchema(chance, depth + 1)
  const count = () => chance.between(0, 3)
  const flat = [
    () => ({ type: chance.pick(TYPES) }),
    () => ({ type: chance.shuffled(TYPES).slice(0, 2) }),
    () => ({ enum: chance.shuffled(SCALARS).slice(0, 3) }),
    () => ({ const: chance.pick(SCALARS) }),
    () => ({
      [chance.pick(['minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum'])]: chance.pick([
        1, 1.5, 2, 3,
      ]),
    }),
    () => ({ [chance.pick(['min', 'max']) + chance.pick(['Length', 'Items', 'Properties'])]: count() }),
    () => ({ multipleOf: chance.pick([1, 2, 4, 0.5]) }),
    () => ({ pattern: chance.pick(['^a', 'b$']) }),
    () => ({ required: chance.shuffled(NAMES).slice(0, count()) }),
    () => ({ uniqueItems: chance.happens(0.7) }),
    () => ({ additionalProperties: false }),
    () => ({ dependencies: { a: [chance.pick(NAMES)] } }),
  ]
  const nested = [
    () => ({
      properties: Object.fromEntries(
        chance
          .shuffled(NAMES)
          .slice(0, count())
          .map(name => [name, inner()]),
      ),
    }),
    () => ({ properties: { a: { $ref: '#' } } }),
    () => ({ patternProperties: { [chance.pick(['^x', '1$', '^a'])]: inner() } }),
    () => ({ [chance.pick(['additionalProperties', 'items', 'not', 'contains', 'propertyNames'])]: inner() }),
    () => ({ items: [inner(), inner()], additionalItems: inner() }),
    () => ({ [chance.pick(['anyOf', 'allOf'])]: [inner(), inner()] }),
    () => Object.fromEntries(['if', 'then'].map(name => [name, inner()])),
  ]
  return chance.pick(depth < 2 && chance.happens(0.45) ? nested : flat)()
}

/** Returns a schema of draft 7, without the two things for which the check makes an exception: defaults and `oneOf`. */
export function randomJsonSchema(chance: Chance, depth = 0): any {
  if (depth > 0 && chance.happens(0.1)) return chance.happens(0.5)
  return Object.assign({}, ...Array.from({ length: chance.between(1, 4) }, () => keyword(chance, depth)))
}

/** Returns a copy in which one schema has a keyword more or less. */
export function evolvedJsonSchema(chance: Chance, original: any): any {
  const schema = structuredClone(original)
  let one = schema
  while (chance.happens(0.5)) {
    const inner = [
      ...Object.values(one.properties ?? {}),
      ...[one.items, one.anyOf, one.allOf, one.not].flat(),
    ]
    one = chance.shuffled(inner).find((node: any) => typeof node === 'object' && !node.$ref) ?? one
  }
  if (chance.happens(0.4)) delete one[chance.pick(Object.keys(one))]
  else Object.assign(one, keyword(chance, 1))
  return schema
}

export function randomValue(chance: Chance, depth = 0): unknown {
  const kind = depth > 2 ? 'scalar' : chance.pick(['scalar', 'array', 'object'])
  if (kind === 'scalar') return chance.pick(SCALARS)
  const names = chance.shuffled([...NAMES, 'x', 'z1', 'z']).slice(0, chance.between(0, 4))
  const entries = names.map(name => [name, randomValue(chance, depth + chance.between(1, 2))] as const)
  return kind === 'array' ? entries.map(([, value]) => value) : Object.fromEntries(entries)
}
