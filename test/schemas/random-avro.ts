import type { Chance } from '../harness/chance.ts'

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
const LOGICAL = [
  { type: 'int', logicalType: 'date' },
  { type: 'long', logicalType: 'timestamp-micros' },
  { type: 'bytes', logicalType: 'decimal', precision: 30, scale: 4 },
]
const DEFAULTS = {
  null: null,
  boolean: true,
  int: 1,
  long: 2,
  float: 0.5,
  double: 1.5,
  bytes: '\u00ff',
  string: 's',
} as any

/** Returns a schema with every kind of type, in several namespaces, and with records that contain themselves. */
export function randomAvro(chance: Chance): any {
  let names = 0
  const named = () => ({
    name: `N${names++}`,
    ...(chance.happens(0.3) && { namespace: chance.pick(['a', 'a.b', 'c']) }),
    ...(chance.happens(0.2) && { doc: 'ä "doc"' }),
  })

  function type(depth: number, records: string[], isBranch = false): any {
    const kind =
      depth > 3
        ? 'primitive'
        : chance.pick([
            'primitive',
            'primitive',
            'logical',
            'record',
            'enum',
            'fixed',
            'array',
            'map',
            'union',
          ])
    switch (kind) {
      case 'logical':
        return { ...chance.pick(LOGICAL) }
      case 'record':
        return record(depth + 1, records)
      case 'enum':
        return {
          type: 'enum',
          ...named(),
          symbols: ['A', 'B', 'C'].slice(0, chance.between(1, 3)),
          ...(chance.happens(0.3) && { default: 'A' }),
        }
      case 'fixed':
        return { type: 'fixed', ...named(), size: chance.between(1, 3) }
      case 'array':
        return { type: 'array', items: chance.happens(0.2) ? chance.pick(records) : type(depth + 1, records) }
      case 'map':
        return { type: 'map', values: type(depth + 1, records), ...(chance.happens(0.2) && { custom: [1] }) }
      case 'union': {
        if (isBranch) return 'string'
        const branches = [
          'null',
          ...Array.from({ length: chance.between(1, 3) }, () => type(depth + 1, records, true)),
        ]
        const unique = new Map(branches.map(branch => [branch.name ?? branch.type ?? branch, branch]))
        return chance.shuffled([...unique.values()])
      }
      default:
        return chance.pick(PRIMITIVES)
    }
  }

  function record(depth: number, outer: string[]): any {
    const head = { ...named(), namespace: chance.pick(['a', 'a.b']) }
    const records = [...outer, `${head.namespace}.${head.name}`]
    const fields = Array.from({ length: chance.between(0, 4) }, (_, i) =>
      field(chance, `f${names}_${i}`, type(depth, records)),
    )
    return { type: 'record', ...head, fields }
  }

  return record(0, [])
}

function field(chance: Chance, name: string, type: any): any {
  const first = [type].flat()[0]
  const hasDefault = typeof first === 'string' && first in DEFAULTS && chance.happens(0.5)
  return {
    name,
    type,
    ...(hasDefault && { default: DEFAULTS[first] }),
    ...(chance.happens(0.1) && { order: 'ignore' }),
  }
}

/** Returns a copy with a few changes such as people make. It may be no valid schema. */
export function evolvedAvro(chance: Chance, original: any): any {
  const schema = structuredClone(original)
  const objects: any[] = []
  JSON.stringify(schema, (_, value) => {
    if (value?.type !== undefined) objects.push(value)
    return value
  })
  for (let left = chance.between(1, 2); left > 0; left--) {
    const one = chance.pick(objects)
    const isField = 'name' in one && !['record', 'enum', 'fixed'].includes(one.type)
    if ('name' in one && chance.happens(0.25)) {
      if (chance.happens(0.6)) one.aliases = [one.name]
      one.name += 'x'
    } else if (one.fields && chance.happens(0.5))
      one.fields.push(field(chance, `new${left}`, chance.pick([...PRIMITIVES, ['null', 'int']])))
    else if (one.fields) one.fields.splice(chance.between(0, 3), 1)
    else if (one.symbols) one.symbols = chance.pick([['A'], ['A', 'B', 'C', 'D'], ['B', 'A']])
    else if (one.size) one.size += 1
    else if (isField) {
      delete one.default
      const other = chance.pick(PRIMITIVES)
      one.type = chance.pick([other, [...new Set([one.type, other].flat())], [one.type].flat()[0]])
    } else if (one.items) one.items = chance.pick(PRIMITIVES)
    else if (one.values) one.values = chance.pick(PRIMITIVES)
  }
  return schema
}
