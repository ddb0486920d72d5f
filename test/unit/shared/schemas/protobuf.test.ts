import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ProtobufSchema } from '../../../../src/shared/schemas/protobuf/protobuf-schema.ts'
import { faults, parsed } from './parsed.ts'

const file = (body: string) => `syntax = "proto3"; package shop; ${body}`
const proto = (body: string, imports = {}) => parsed('PROTOBUF', file(body), imports) as ProtobufSchema
const changed = (old: string, next: string) =>
  faults('PROTOBUF', file(`message M { ${old} }`), file(`message M { ${next} }`))

test('a file keeps its comments, and is the same schema as its descriptor', () => {
  const text = file(
    'import "google/protobuf/timestamp.proto";\r\n// An order\r\nmessage Order { google.protobuf.Timestamp at = 1; }',
  )
  const written = parsed('PROTOBUF', `\ufeff${text}`) as ProtobufSchema
  assert.equal(written.text(), text.replaceAll('\r', ''))
  assert.equal(parsed('PROTOBUF', text.replaceAll('\n', '')).identity(false), written.identity(false))
  const sent = parsed('PROTOBUF', written.serialized)
  assert.match(sent.text(false), /^message Order {\n {2}\.google\.protobuf\.Timestamp at = 1;\n}$/m)
  assert.equal(sent.identity(false), written.identity(false))
})

test('the order of fields counts unless normalized, and that of messages always', () => {
  const [first, second] = [
    proto('message A { int32 a = 1; int32 b = 2; }'),
    proto('message A { int32 b = 2; int32 a = 1; }'),
  ]
  assert.notEqual(first.identity(false), second.identity(false))
  assert.equal(first.identity(true), second.identity(true))
  assert.notEqual(
    proto('message A {} message B {}').identity(true),
    proto('message B {} message A {}').identity(true),
  )
})

test('an option that no import declares is taken, and tells schemas apart', () => {
  const tagged = (tag: string) =>
    proto(`message A { int32 a = 1 [(confluent.field_meta).tags = "${tag}", doc = "d"]; }`)
  assert.notEqual(tagged('PII').identity(false), tagged('PUBLIC').identity(false))
})

test('a file that is wrong is refused with its place', () => {
  const cases: [string, RegExp][] = [
    ['\n\nmessage A { int32 a = 1 }', /^line 3: found "}"; expected ";"/],
    ['message A { Money a = 1; }', /^shop\.A\.a: the type Money is unknown/],
    ['message A {} extend A { int32 a = 7; }', /^shop\.a: shop\.A has no extension range with 7/],
    ['import "http://example.invalid/a.proto";', /^the import "http:.*" is unknown; register that file/],
    ['message A { int32 a = 1; int32 b = 1; }', /^shop\.A: a and b have the same number, 1/],
    ['message A { required int32 a = 1; }', /"required" is not allowed in proto3/],
    ['option java_package = 5;', /^line 1: the option java_package cannot have this value/],
    ['message A {'.repeat(10_000), /nested deeper than 100 levels/],
    ['/* open', /cannot read/],
  ]
  for (const [body, message] of cases) assert.throws(() => proto(body), { code: 'INVALID_SCHEMA', message })
  const cycle = { 'a.proto': 'import "b.proto";', 'b.proto': 'import "a.proto";' }
  assert.throws(() => proto('import "a.proto";', cycle), { message: /leads back to itself/ })
})

test('changes that keep the wire format are compatible', () => {
  const cases = [
    ['int32 a = 1;', 'int32 renamed = 1; string b = 2;'],
    ['int32 a = 1; string b = 2;', 'bytes b = 2;'],
    ['bool a = 1;', 'enum E { Z = 0; } E a = 1;'],
    ['enum E { Z = 0; Y = 1; } E a = 1;', 'uint64 a = 1;'],
    ['string a = 1;', 'repeated string a = 1; message N {}'],
    ['int32 a = 1;', 'oneof o { int32 a = 1; int32 b = 2; }'],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'oneof renamed { int32 a = 1; int32 b = 2; }'],
    ['int32 a = 1;', 'optional int32 a = 1;'],
    ['map<int32, string> a = 1;', 'map<int64, bytes> renamed = 1;'],
  ]
  for (const [old, next] of cases) assert.deepEqual(changed(old!, next!), [], next)
})

test('other changes are named by their field', () => {
  const cases = [
    ['int32 a = 1;', 'sint32 a = 1;', 'shop.M.a (1): the new has sint32, and the old writes int32'],
    ['float a = 1;', 'fixed32 a = 1;', 'shop.M.a (1): the new has fixed32, and the old writes float'],
    [
      'repeated int32 a = 1;',
      'int32 a = 1;',
      'shop.M.a (1): the new has int32, and the old writes repeated int32',
    ],
    ['message N {}', '', 'shop.M.N: the new lacks this message of the old'],
    [
      'message N {} N a = 1;',
      'message N {} M a = 1;',
      'shop.M.a (1): the new has shop.M, and the old writes shop.M.N',
    ],
    [
      'oneof o { int32 a = 1; int32 b = 2; }',
      'oneof o { int32 a = 1; }',
      'shop.M.o: in the new this oneof lacks b (2) of the old',
    ],
    [
      'oneof o { int32 a = 1; int32 b = 2; }',
      'oneof renamed { int32 a = 1; }',
      'shop.M.renamed: in the new this oneof lacks b (2) of the old',
    ],
    [
      'int32 a = 1; int32 b = 2;',
      'oneof o { int32 a = 1; int32 b = 2; }',
      'shop.M.o: the old may write both a and b, and the new keeps one',
    ],
    [
      'oneof o { int32 a = 1; } int32 b = 2;',
      'oneof o { int32 a = 1; int32 b = 2; }',
      'shop.M.o: the old may write both a and b, and the new keeps one',
    ],
  ]
  for (const [old, next, fault] of cases) assert.deepEqual(changed(old!, next!), [fault])
  assert.deepEqual(faults('PROTOBUF', 'package a; message M {}', 'package b; message M {}'), [
    'package: the new has "b", and the old has "a"',
  ])
  assert.deepEqual(faults('PROTOBUF', 'message M {}', 'message M { required int32 a = 1; }'), [
    'M.a (1): it is required in the new, and not in the old',
  ])
})

test('a change inside a reference counts', () => {
  const order = (money: string) =>
    proto('import "m.proto"; message Order { Money sum = 1; }', {
      'm.proto': file(`message Money { ${money} cents = 1; }`),
    })
  assert.match(
    order('string').incompatibilities(order('int64'), { reader: 'a', writer: 'b' })[0]!,
    /^shop\.Money\.cents \(1\)/,
  )
})

test('a payload names its message by indexes, or by none', () => {
  const schema = proto(
    'message First { string name = 1; } message Second { map<string, int32> m = 1; message Inner { int64 n = 1; } }',
  )
  const inner = schema.encode('{"n":9223372036854775807}', 'Inner')
  assert.deepEqual([...inner.subarray(0, 3)], [4, 2, 2])
  assert.equal(schema.decode(inner), '{"n":"9223372036854775807"}')
  // Java does not count the entries of the map.
  assert.equal(schema.decode(Buffer.of(4, 2, 0, 8, 7)), '{"n":"7"}')
  assert.deepEqual([...schema.encode('{"name":"a"}')], [0, 10, 1, 97])
  assert.equal(schema.decode(Buffer.of(10, 1, 97)), '{"name":"a"}')
  assert.throws(() => schema.decode(Buffer.of(2, 18, 10, 1, 97)), {
    code: 'SCHEMA_MISMATCH',
    message: /name no message/,
  })
  assert.throws(() => schema.encode('{"nme":"a"}'), { message: /"nme" is unknown/ })
  assert.throws(() => schema.encode('{}', 'Third'), { message: /no message Third; it has \["shop.First"/ })
})

test('a field or a key named __proto__ is an ordinary one', () => {
  const schema = proto('message M { int32 __proto__ = 1; map<string, int32> m = 2; }')
  assert.equal(
    schema.decode(schema.encode('{"__proto__":1,"m":{"__proto__":2}}')),
    '{"__proto__":1,"m":{"__proto__":2}}',
  )
})

test("Confluent's tags are in the descriptor without the import, and in a package with the part confluent", () => {
  const META = 'import "confluent/meta.proto";'
  for (const head of [
    `package com.shop; ${META}`,
    `package io.confluent.shop; ${META}`,
    'package com.shop;',
  ]) {
    const text = `syntax = "proto3"; ${head} message A { option (confluent.message_meta).tags = "WHOLE"; string card = 1 [(confluent.field_meta) = { tags: "PRIVATE" }]; }`
    const written = parsed('PROTOBUF', text) as ProtobufSchema
    const sent = parsed('PROTOBUF', written.serialized) as ProtobufSchema
    assert.match(Buffer.from(written.serialized, 'base64').toString(), /PRIVATE.*WHOLE/s, head)
    assert.deepEqual([sent.serialized, sent.flaws(), written.flaws()], [written.serialized, [], []], head)
  }
})

test('an option that would be lost is a flaw, if it is one of Confluent or comes in a descriptor', () => {
  for (const option of [
    '(confluent.field_mta).tags',
    '(confluent.field_meta).tag',
    '(confluent.file_meta).tags',
  ])
    assert.match(
      proto(`message A { int32 a = 1 [${option} = "PII"]; }`).flaws().join(),
      /^line 1: the option \(confluent/,
    )
  const declared =
    'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { bool secret = 5000; }'
  const { serialized } = proto('import "o.proto"; message A { int32 a = 1 [(secret) = true]; }', {
    'o.proto': file(declared),
  })
  assert.deepEqual(parsed('PROTOBUF', serialized, { 'o.proto': file(declared) }).flaws(), [])
  assert.match(
    parsed('PROTOBUF', serialized, { 'o.proto': file('') })
      .flaws()
      .join(),
    /^shop\.A\.a has an option that no import declares/,
  )
})

const EVENT = `${['any', 'timestamp', 'duration', 'struct', 'field_mask', 'wrappers'].map(name => `import "google/protobuf/${name}.proto";`).join('')}
  message Event {
    optional string id = 1; google.protobuf.Any data = 2; google.protobuf.Timestamp at = 3; google.protobuf.Duration took = 4;
    google.protobuf.Value free = 5; google.protobuf.FieldMask mask = 6; optional float f = 7; google.protobuf.Int64Value n = 8;
  }`

test('decoding: a field without a JSON form is shown as it is, beside the others', () => {
  const field = (number: number, content: Buffer | string) =>
    Buffer.concat([Buffer.of((number << 3) | 2, content.length), Buffer.from(content)])
  const any = (url: string, bytes: Buffer) => field(2, Buffer.concat([field(1, url), field(2, bytes)]))
  const late = field(3, Buffer.from('0880d095ffbc31', 'hex'))
  const cases: [Buffer, object][] = [
    [any('t/shop.Order', Buffer.of(8, 1)), { data: { '@type': 't/shop.Order', '@bytes': 'CAE=' } }],
    [any('t/shop.Event', Buffer.of(10)), { data: { '@type': 't/shop.Event', '@bytes': 'Cg==' } }],
    [
      any('t/shop.Event', late),
      { data: { '@type': 't/shop.Event', at: { seconds: '1700000000000', nanos: 0 } } },
    ],
    [field(5, ''), { free: {} }],
    [field(6, field(1, 'aB')), { mask: { paths: ['aB'] } }],
    [field(15, 'x'), { '@unknown': [15] }],
  ]
  for (const [bytes, rest] of cases)
    assert.deepEqual(JSON.parse(proto(EVENT).decode(Buffer.concat([Buffer.of(0), field(1, 'a'), bytes]))), {
      id: 'a',
      ...rest,
    })
  const old = parsed(
    'PROTOBUF',
    'message M { required int32 a = 1; extensions 2 to 3; } extend M { repeated int64 more = 2; }',
  )
  assert.equal(old.decode(Buffer.of(0, 16, 7)), '{"[more]":["7"]}')
})

test('encoding: a value keeps its meaning, or is refused by its field', () => {
  const schema = proto(EVENT)
  const json =
    '{"data":{"value":"1.500s","@type":"type.googleapis.com/google.protobuf.Duration"},"at":"2030-01-31T12:00:00.500Z","free":{"a":[1.5,null]},"f":0.1,"n":"9007199254740993"}'
  assert.equal(schema.decode(schema.encode(json)), json)
  assert.equal(schema.decode(schema.encode('{"n":9007199254740993.0}')), '{"n":"9007199254740993"}')
  const refused: [string, RegExp][] = [
    ['{"at":"2030-02-30T00:00:00Z"}', /^at is "2030-02-30T00:00:00Z"; expected a time/],
    ['{"took":"5sec"}', /^took is "5sec"; expected seconds/],
    [
      '{"free":{"a":9007199254740993}}',
      /^free\.a is 9007199254740993; expected a string, or a number that a double/,
    ],
    ['{"id":9007199254740993}', /^id is 9007199254740993/],
    ['{"f":1e-50}', /^f is 1e-50; expected a number in the range of a float/],
    ['{"n":9007199254740993.5}', /^n is 9007199254740993.5; expected an integer/],
  ]
  for (const [json, message] of refused)
    assert.throws(() => schema.encode(json), { code: 'SCHEMA_MISMATCH', message })
})

test('a map of an enum that does not begin with 0 is a flaw: such a schema is still read', () => {
  const flawsOf = (first: number) =>
    parsed(
      'PROTOBUF',
      `syntax = "proto2"; enum E { V = ${first}; } message A { map<int32, E> m = 1; optional E e = 2; }`,
    ).flaws()
  assert.deepEqual(flawsOf(0), [])
  assert.deepEqual(flawsOf(1), ['A.MEntry: the values of a map are of E, whose first value is 1; expected 0'])
})
