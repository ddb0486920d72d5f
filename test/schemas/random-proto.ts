import type { Chance } from '../harness/chance.ts'

const SCALARS =
  'double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes'.split(
    ' ',
  )
const DEFAULTS: Record<string, string[]> = {
  double: ['1.5', '-inf', 'nan', '3'],
  float: ['0.25', 'inf'],
  int32: ['-7', '0x1F', '017'],
  uint64: ['18446744073709551615'],
  sint64: ['-9223372036854775808'],
  bool: ['true'],
  string: ['"a\\"\\n\\u00e4" \'b\'', '"ä"'],
  bytes: ['"\\001\\xffz\\\\"'],
}

/** What random files may import. */
export const PROTO_IMPORTS = {
  'shared.proto': `syntax = "proto2"; package p; import "google/protobuf/descriptor.proto";
    message Shared { optional int32 n = 1; repeated string tags = 2; optional Shared inner = 3; }
    extend google.protobuf.FieldOptions { optional Shared rule = 50000; optional int32 weight = 50001; }
    extend google.protobuf.MessageOptions { repeated string label = 50000; }`,
}

/** Returns a `.proto` file with much of the language. A few names and numbers collide, so that some files are wrong. */
export function randomProto(chance: Chance): string {
  const syntax = chance.pick(['proto2', 'proto3', 'proto3', 'editions'])
  const some = (most: number, make: () => string): string[] =>
    Array.from({ length: chance.between(0, most) }, make)
  const maybe = (probability: number, text: string): string => (chance.happens(probability) ? text : '')
  let count = 0
  const unique = (prefix: string): string => `${prefix}${chance.happens(0.004) ? count : ++count}`
  const types = ['p.Shared', '.p.Shared', 'google.protobuf.Timestamp']

  function options(type: string, label: string): string {
    const all = [
      maybe(0.1, 'deprecated = true'),
      maybe(0.1, `json_name = "j${count}"`),
      maybe(0.1, '(p.weight) = -3'),
      chance.happens(0.15) &&
        chance.pick([
          '(p.rule) = { n: 1 tags: ["a", "b"] inner { n: 2 } }',
          '(p.rule).n = 4, (.p.rule).inner.n = 5',
        ]),
      syntax !== 'editions' && label === 'repeated ' && type === 'int32' && `packed = ${chance.happens(0.5)}`,
      syntax !== 'proto3' &&
        label !== 'repeated ' &&
        type in DEFAULTS &&
        `default = ${chance.pick(DEFAULTS[type]!)}`,
    ].filter(Boolean)
    return all.length === 0 ? '' : ` [${all.join(', ')}]`
  }

  function field(labels: readonly string[], visible: readonly string[]): string {
    const [label, type] = [chance.pick(labels), chance.pick(chance.happens(0.6) ? SCALARS : visible)]
    return `${label}${type} ${unique(chance.pick(['f_', 'some_name', 'camelCase']))} = ${count}${options(type, label)};`
  }

  function enumeration(name: string): string {
    const values = some(
      2,
      () => `${unique('V')} = ${chance.pick([-count, count])}${maybe(0.2, ' [deprecated = true]')};`,
    )
    return `enum ${name} { ${unique('V')} = ${chance.happens(0.02) ? 1 : 0}; ${values.join(' ')} ${maybe(0.2, 'reserved 9000, 9002 to max;')} }`
  }

  function message(name: string, depth: number, outer: readonly string[]): string {
    const labels = {
      proto2: ['optional ', 'required ', 'repeated '],
      proto3: ['', 'optional ', 'repeated '],
    }[syntax] ?? ['', 'repeated ']
    const visible = [...outer, name]
    const members = some(6, () => {
      const kind = chance.pick(['field', 'field', 'field', 'map', 'oneof', 'enum', 'message', 'group'])
      if (kind === 'map')
        return `map<${chance.pick(['string', 'int64', 'bool'])}, ${chance.pick([...visible, 'bytes'])}> ${unique('a_map')} = ${count};`
      if (kind === 'oneof')
        return `oneof ${unique('choice')} { ${[field([''], visible), ...some(2, () => field([''], visible))].join(' ')} }`
      if (kind === 'group' && syntax === 'proto2')
        return `repeated group ${unique('Group')} = ${count} { ${field(labels, visible)} }`
      if (kind === 'field' || kind === 'group' || depth > 2) return field(labels, visible)
      // Names repeat at each depth, so that inner ones hide outer ones.
      const inner = visible.includes(`${name}.Inner`) ? unique('Other') : 'Inner'
      const text = kind === 'enum' ? enumeration(inner) : message(inner, depth + 1, visible)
      visible.push(inner, `${name}.${inner}`)
      return text
    })
    const rest = [
      maybe(0.15, 'option (p.label) = "x"; option (p.label) = "y";'),
      maybe(0.15, `reserved 5000, ${chance.happens(0.1) ? 1 : 6000} to 7000;`),
      maybe(0.1, syntax === 'editions' ? 'reserved old;' : 'reserved "old", "older";'),
      maybe(
        syntax === 'proto3' ? 0 : 0.1,
        `extensions 100000 to max; extend ${name} { repeated int32 ${unique('e')} = ${100_000 + count}; }`,
      ),
    ]
    return `// about ${name}\nmessage ${name} {\n${[...members, ...rest].join(' /* ; */\n')}\n}`
  }

  return [
    syntax === 'editions' ? 'edition = "2023";' : `syntax = "${syntax}";`,
    maybe(0.7, `package ${chance.pick(['p', 'p.q', 'other'])};`),
    `import ${maybe(0.2, 'public ')}"shared.proto"; import "google/protobuf/timestamp.proto";`,
    maybe(0.3, 'option java_package = "org.example"; option optimize_for = SPEED;'),
    maybe(syntax === 'editions' ? 0.3 : 0, 'option features.repeated_field_encoding = EXPANDED;'),
    message('First', 0, types),
    maybe(0.3, enumeration('Top')),
    ...some(2, () => message(unique('M'), 0, [...types, 'First'])),
    maybe(
      0.2,
      'service S { rpc Do(First) returns (stream p.Shared); rpc Again(stream First) returns (First) { option deprecated = true; } }',
    ),
  ].join('\n')
}
