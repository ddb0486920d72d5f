import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faults, parsed } from './parsed.ts'

const record = (...fields: object[]) => ({ type: 'record', name: 'Order', fields })
const avro = (schema: unknown, imports = {}) => parsed('AVRO', schema, imports)
const through = (schema: unknown, json: string) => avro(schema).decode(avro(schema).encode(json))

test('spelling does not make another schema, and docs and defaults do', () => {
  const inner = { type: 'enum', name: 'State', symbols: ['A'] }
  const first = {
    ...record({ name: 'a', type: 'string' }, { name: 's', type: inner }),
    namespace: 'shop',
    x: 1,
    y: 2,
  }
  const same = `\ufeff// orders\r\n{ "y": 2, "x": 1, "name": "shop.Order", /* all */ "type": "record",\r\n "fields": [
    { "type": { "type": "string" }, "name": "a" },
    { "name": "s", "type": { "type": "enum", "namespace": "shop", "name": "State", "symbols": ["A"] } } ] }`
  assert.equal(avro(same).identity(false), avro(first).identity(false))
  assert.notEqual(avro({ ...first, doc: '// d' }).identity(false), avro(first).identity(false))
  assert.match(avro({ ...first, doc: '// d' }).text(false), /"doc":"\/\/ d"/)
})

test('a default keeps all its digits, and the type of a reference stays a name', () => {
  const text =
    '{"type":"record","name":"R","fields":[{"name":"n","type":"long","default":9223372036854775807},{"name":"m","type":"a.Money"}]}'
  const schema = avro(text, { 'a.Money': { type: 'fixed', name: 'a.Money', size: 1 } })
  assert.equal(schema.text(false), text)
  assert.equal(schema.decode(schema.encode('{"m":"AQ=="}')), '{"n":"9223372036854775807","m":"AQ=="}')
})

test('a schema that is wrong is refused with its place', () => {
  const cases: [unknown, RegExp][] = [
    ['{"type":"record",\n"name":"R",\n}', /not valid JSON: line 2: no comma stands before }/],
    [record({ name: 'a', type: 'strng' }), /^Order\.a: the type "strng" is unknown; expected one of null,/],
    [record({ name: 7, type: 'int' }), /^Order: the name of a field is 7/],
    [record({ name: 'a', type: 'int' }, { name: 'a', type: 'int' }), /the field a stands twice/],
    [record({ name: 'a', type: ['int', ['null']] }), /may not contain a union/],
    [record({ name: 'a', type: record() }), /Order is defined twice/],
    [`${'['.repeat(10_000)}${']'.repeat(10_000)}`, /nested deeper than 100 levels/],
    [' ', /the schema is empty/],
  ]
  for (const [schema, message] of cases)
    assert.throws(() => avro(schema), { code: 'INVALID_SCHEMA', message })
})

test('a new field needs a default that fits its type', () => {
  const added = (field: object) => faults('AVRO', record(), record({ name: 'n', ...field }))
  assert.deepEqual(added({ type: ['null', 'int'], default: null }), [])
  assert.deepEqual(added({ type: ['null', 'int'] }), [
    'Order.n: the old lacks this field, and in the new it has no default',
  ])
  assert.deepEqual(added({ type: 'int', default: null }), [
    'Order.n: the old lacks this field, and its default null is no int',
  ])
})

test('a fault inside a union or an array has its whole path', () => {
  const item = (...fields: object[]) =>
    record({
      name: 'items',
      type: { type: 'array', items: ['null', { type: 'record', name: 'Item', fields }] },
    })
  assert.match(faults('AVRO', item(), item({ name: 'sku', type: 'string' }))[0]!, /^Order\.items\[\]\.sku: /)
  const state = (...symbols: string[]) =>
    item({ name: 'state', type: { type: 'enum', name: 'State', symbols } })
  assert.match(
    faults('AVRO', state('A', 'B'), state('A'))[0]!,
    /^Order\.items\[\]\.state: the old may write \["B"\]/,
  )
})

test('a decimal cannot change its scale', () => {
  const decimal = (scale: number) =>
    record({ name: 'd', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale } })
  assert.deepEqual(faults('AVRO', decimal(2), decimal(3)), [
    'Order.d: the new has a decimal of scale 3, and the old writes one of scale 2',
  ])
})

test('longs, decimals and times are exact', () => {
  const schema = record(
    { name: 'n', type: 'long' },
    {
      name: 'd',
      type: { type: 'fixed', name: 'D', size: 12, logicalType: 'decimal', precision: 25, scale: 2 },
    },
    { name: 't', type: { type: 'long', logicalType: 'timestamp-nanos' } },
    { name: 'f', type: 'float' },
  )
  assert.equal(
    through(
      schema,
      '{"n":9223372036854775807,"d":-12345678901234567890.1,"t":"1969-12-31T23:00:00.000000001-00:30","f":0.1}',
    ),
    '{"n":"9223372036854775807","d":"-12345678901234567890.10","t":"1969-12-31T23:30:00.000000001Z","f":0.1}',
  )
})

test('a value that does not fit is refused by its field, and nothing is rounded or dropped', () => {
  const schema = record(
    {
      name: 'items',
      type: {
        type: 'array',
        items: ['null', { type: 'record', name: 'Item', fields: [{ name: 'n', type: 'int' }] }],
      },
    },
    { name: 'price', type: ['null', { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 }] },
    { name: 'day', type: ['null', { type: 'int', logicalType: 'date' }] },
  )
  const cases: [string, RegExp][] = [
    ['{"items":[null,{"n":"7"}]}', /^items\[1\]\.n is "7"; expected int$/],
    ['{"items":[{"n":2147483648}]}', /^items\[0\]\.n is 2147483648/],
    ['{"items":[],"prize":1}', /^prize is not a field of Order/],
    [
      '{"items":[],"price":1.005}',
      /^price is 1.005; expected null, or a decimal of at most 4 digits, 2 after/,
    ],
    ['{"items":[],"day":"2030-02-30"}', /^day is "2030-02-30"/],
    ['{}', /^items is missing, and has no default/],
    ['items', /not valid JSON/],
  ]
  for (const [json, message] of cases)
    assert.throws(() => avro(schema).encode(json), { code: 'SCHEMA_MISMATCH', message })
  assert.equal(through(schema, '{"items":[{"Item":{"n":1}}]}'), '{"items":[{"n":1}],"price":null,"day":null}')
})

test('five bytes that claim a billion items are refused', () => {
  const billion = Buffer.of(0x80, 0xa8, 0xd6, 0xb9, 0x07)
  for (const items of ['null', record()])
    assert.throws(() => avro({ type: 'array', items }).decode(billion), {
      message: /more than \d+ characters/,
    })
  assert.throws(() => avro({ type: 'array', items: 'int' }).decode(billion), {
    message: /ends inside a number/,
  })
  assert.throws(() => avro(record({ name: 'self', type: 'Order' })).decode(Buffer.of()), {
    message: /nested deeper/,
  })
})

test('a field named __proto__ is an ordinary one', () => {
  const schema = record(
    { name: '__proto__', type: { type: 'map', values: 'int' } },
    { name: 'constructor', type: 'int', default: 1 },
  )
  assert.equal(
    through(schema, '{"__proto__":{"__proto__":2}}'),
    '{"__proto__":{"__proto__":2},"constructor":1}',
  )
})

test('plain bytes have no length, as serializers write them', () => {
  assert.deepEqual([...avro('"bytes"').encode('"AQID"')], [1, 2, 3])
  assert.equal(avro('"bytes"').decode(Buffer.of(1, 2, 3)), '"AQID"')
})

test('bytes behind a value are a mismatch', () => {
  assert.equal(avro('"int"').decode(Buffer.of(2)), '1')
  assert.throws(() => avro('"int"').decode(Buffer.of(2, 0, 0)), /the value ends at byte 1, and 2 more follow/)
})

test('invalid names and defaults are flaws: such a schema is still read', () => {
  const field = (type: unknown, value: unknown) => record({ name: 'a', type, default: value })
  const inner = { type: 'record', name: 'Inner', fields: [{ name: 'n', type: 'int' }] }
  const flawed: [object, RegExp][] = [
    [record({ name: 'a-b', type: 'int' }), /^Order: the name of a field is "a-b"/],
    [{ ...record(), namespace: 'my-shop.v1' }, /the namespace is "my-shop.v1"; expected letters/],
    [{ ...record(), name: 'shop.1st.Order' }, /the namespace is "shop.1st"/],
    [{ type: 'enum', name: 'E', symbols: ['a b'] }, /a symbol is "a b"/],
    [field('string', null), /^Order\.a: the default is null; expected a value of string\. To allow null/],
    [field('int', 2 ** 31), /the default is 2147483648/],
    [field('long', '1'), /the default is "1"/],
    [field(['null', 'int'], 'none'), /expected a value of \[null, int\]/],
    [field({ type: 'array', items: 'int' }, [1.5]), /the default is \[1.5\]/],
    [field(inner, {}), /the default is {}/],
  ]
  for (const [schema, message] of flawed) assert.match(avro(schema).flaws().join(), message)
  const takenByJava = [
    field(['null', 'int'], 1),
    field('double', 'NaN'),
    field('float', '0.5'),
    field({ type: 'fixed', name: 'F', size: 8 }, '0'),
    field(inner, { n: 1, other: 2 }),
    { ...record(), namespace: '' },
  ]
  for (const schema of takenByJava) assert.deepEqual(avro(schema).flaws(), [], JSON.stringify(schema))
  assert.equal(through(record({ name: 'a"b', type: 'int' }), '{"a\\"b":1}'), '{"a\\"b":1}')
  assert.deepEqual(avro('"Order"', { Order: field('string', null) }).flaws(), [])
})

test('encoding: a number keeps its meaning, or is refused', () => {
  const decimal = { type: 'bytes', logicalType: 'decimal', precision: 30, scale: 8 }
  assert.equal(through(['double', 'long'], '9007199254740993'), '"9007199254740993"')
  assert.equal(through(['float', decimal], '16777217'), '"16777217.00000000"')
  assert.equal(
    through({ type: 'array', items: decimal }, '[0.0000001,1e21]'),
    '["0.00000010","1000000000000000000000.00000000"]',
  )
  for (const [type, json] of [
    ['"float"', '1e39'],
    ['"float"', '1e-50'],
    ['"double"', '1e400'],
    ['"double"', '1e-400'],
  ])
    assert.throws(() => avro(type).encode(json!), { code: 'SCHEMA_MISMATCH' }, json)
})

test('encoding: refuses a map key that is not Unicode, and an object that fits two branches', () => {
  const map = { type: 'map', values: 'string' }
  assert.throws(() => avro(map).encode('{"\\ud800":"a"}'), /key is "\\ud800"; expected string/)
  assert.throws(() => avro(['string', map]).encode('{"string":"a"}'), /fits the branches string and map/)
  assert.equal(through(['string', map], '{"map":{"string":"a"}}'), '{"string":"a"}')
})

test('the spelling of an exponent does not make another schema', () => {
  const withDefault = (text: string) =>
    avro(`{"type":"record","name":"R","fields":[{"name":"d","type":"double","default":${text}}]}`)
  assert.equal(
    withDefault('1.7976931348623157E308').identity(false),
    withDefault('1.7976931348623157e+308').identity(false),
  )
})

test('in a union with a decimal, a float stays one, and a number that it would round does not become one', () => {
  const union = [{ type: 'bytes', logicalType: 'decimal', precision: 30, scale: 4 }, 'float']
  assert.deepEqual(
    ['431.125', '431.1', '"431.125"'].map(json => through(union, json)),
    ['431.125', '"431.1000"', '"431.1250"'],
  )
})
