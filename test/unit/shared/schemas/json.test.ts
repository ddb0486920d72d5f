import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faults, parsed } from './parsed.ts'

const text = { type: 'string' }
const open = (properties: object, more = {}) => ({ type: 'object', properties, ...more })
const closed = (properties: object, more = {}) => open(properties, { additionalProperties: false, ...more })
const json = (schema: unknown, imports = {}) => parsed('JSON', schema, imports)

test('a property can be added to a closed object, and removed from an open one', () => {
  assert.deepEqual(faults('JSON', closed({}), closed({ a: text })), [])
  assert.deepEqual(faults('JSON', open({ a: text }), open({})), [])
  assert.deepEqual(faults('JSON', open({}), open({ a: text })), [
    '#/properties/a: the new restricts it, and the old allows any value there. A property can be added only to an object that has "additionalProperties": false',
  ])
  assert.deepEqual(faults('JSON', closed({ a: text }), closed({})), [
    '#/properties/a: the old allows it, and the new has "additionalProperties": false',
  ])
})

test('a new required property needs a default', () => {
  assert.deepEqual(
    faults('JSON', closed({}), closed({ a: { ...text, default: '' } }, { required: ['a'] })),
    [],
  )
  assert.match(
    faults('JSON', closed({}), closed({ a: text }, { required: ['a'] }))[0]!,
    /^#\/properties\/a: the new requires it/,
  )
})

test('looser is compatible, and stricter is named by its path', () => {
  const cases: [object, object, RegExp][] = [
    [{ type: 'integer', maximum: 5 }, { type: 'number', exclusiveMaximum: 6 }, /allows the type number/],
    [{ ...text, minLength: 2 }, { ...text, minLength: 1 }, /"minLength": 2, and the old allows more/],
    [{ enum: ['a'] }, { enum: ['a', 'b'] }, /the old allows \["b"\]/],
    [{ oneOf: [text] }, { oneOf: [text, { type: 'null' }] }, /allows the type null/],
    [{ ...text, pattern: 'a' }, text, /"pattern": "a"/],
    [{ not: text }, {}, /cannot tell what a change does/],
  ]
  for (const [strict, loose, fault] of cases) {
    const [narrow, wide] = [strict, loose].map(a => open({ list: { type: 'array', items: open({ a }) } }))
    assert.deepEqual(faults('JSON', narrow, wide), [])
    const found = faults('JSON', wide, narrow)[0]!
    assert.match(found, /^#\/properties\/list\/items\/properties\/a: /)
    assert.match(found, fault)
  }
})

test('recursive schemas are compared, and annotations do not count', () => {
  const tree = (value: object) => ({
    $ref: '#/definitions/node',
    definitions: { node: closed({ value, children: { items: { $ref: '#' } } }) },
  })
  assert.deepEqual(faults('JSON', tree({ type: 'integer' }), tree({ type: 'number', title: 'n' })), [])
  assert.match(
    faults('JSON', tree({ type: 'number' }), tree({ type: 'integer' }))[0]!,
    /^#\/properties\/value: /,
  )
})

test('a $ref leads to a reference by its name, with or without $id, and nothing is fetched', () => {
  const customer = {
    $id: 'https://example.invalid/c.json',
    definitions: { id: text },
    ...closed({ id: { $ref: '#/definitions/id' } }),
  }
  for (const head of [{}, { $id: 'https://example.invalid/shop/order.json' }]) {
    const order = json(
      { ...head, ...open({ c: { $ref: 'customer.json' }, id: { $ref: 'customer.json#/definitions/id' } }) },
      { 'customer.json': customer },
    )
    assert.equal(
      `${order.encode('{ "c": { "id": "a" }, "n": 12345678901234567890 }')}`,
      '{"c":{"id":"a"},"n":12345678901234567890}',
    )
    assert.throws(() => order.encode('{"c":{"id":1}}'), { code: 'SCHEMA_MISMATCH', message: /^c\.id: / })
    assert.throws(() => order.encode('{"c":{"x":1}}'), { message: /^c: .*"x"/ })
  }
  for (const $ref of ['https://example.invalid/a.json', 'file:///etc/hostname', '#/definitions/none'])
    assert.throws(() => json({ $ref }), {
      code: 'INVALID_SCHEMA',
      message: /leads nowhere. Nothing is fetched/,
    })
})

test('a schema that is wrong is refused with its place', () => {
  const cases: [unknown, RegExp][] = [
    [open({ a: { type: 'text' } }), /^#\/properties\/a\/type is "text"; expected one of null/],
    [open({ a: { required: true } }), /^#\/properties\/a\/required is true/],
    [open({ a: 'string' }), /^#\/properties\/a is "string"; expected a schema/],
    ['{\n// a comment\n}', /line 2: JSON has no comments/],
    [{ $ref: '#/definitions/a', definitions: { a: { $ref: '#' } } }, /leads back to itself/],
    [`${'{"not":'.repeat(10_000)}true${'}'.repeat(10_000)}`, /nested deeper than 100 levels/],
  ]
  for (const [schema, message] of cases)
    assert.throws(() => json(schema), { code: 'INVALID_SCHEMA', message })
})

test('a $ref may lead to a meta-schema, or into one', () => {
  const forms = [
    'http://json-schema.org/draft-07/schema#',
    'http://json-schema.org/draft-04/schema',
    'https://json-schema.org/draft/2020-12/schema',
  ]
  for (const $ref of forms) {
    const schema = open({
      form: { $ref },
      size: { $ref: 'http://json-schema.org/draft-07/schema#/definitions/nonNegativeInteger' },
    })
    json(schema).encode('{"form":{"properties":{"a":{"type":"string"}}},"size":1}')
    for (const value of ['{"form":{"properties":{"a":{"type":"text"}}}}', '{"size":-1}'])
      assert.throws(() => json(schema).encode(value), { code: 'SCHEMA_MISMATCH' })
    assert.deepEqual(faults('JSON', { ...schema, maxProperties: 2 }, schema), [])
  }
})

test('unevaluatedProperties closes an object, also one that is made of parts', () => {
  const $schema = 'https://json-schema.org/draft/2020-12/schema'
  const flat = (properties: object) => open(properties, { $schema, unevaluatedProperties: false })
  const composed = (properties: object) => ({
    ...flat({}),
    allOf: [{ $ref: '#/$defs/base' }],
    $defs: { base: open(properties) },
  })
  for (const make of [flat, composed]) {
    assert.deepEqual(faults('JSON', make({ a: text }), make({ a: text, b: text })), [])
    assert.match(faults('JSON', make({ a: text, b: text }), make({ a: text }))[0]!, /^#\/properties\/b: /)
    json(make({ a: text })).encode('{"a":""}')
    assert.throws(() => json(make({ a: text })).encode('{"b":""}'), { code: 'SCHEMA_MISMATCH' })
  }
  const conditional = (properties: object) => ({ ...flat({}), anyOf: [open(properties)] })
  assert.match(faults('JSON', conditional({ a: text }), conditional({}))[0]!, /cannot tell/)
  const tuple = (...prefixItems: object[]) => ({ $schema, prefixItems, unevaluatedItems: false })
  assert.deepEqual(faults('JSON', tuple(text), tuple(text, text)), [])
  assert.notDeepEqual(faults('JSON', tuple(text, text), tuple(text)), [])
})

test('a pattern may have the escapes and braces that Java and Python take', () => {
  const cases = [
    ['^[a-z\\_]+$', 'a_b', 'a-b'],
    ['^\\d{2}\\-\\:$', '12-:', '1-:'],
    ['^[\\w-.]+$', 'a-.', 'a b'],
    ['^{\\p{L}+}]$', '{é}]', '{1}]'],
  ] as const
  for (const [pattern, fitting, other] of cases) {
    json({ pattern }).encode(JSON.stringify(fitting))
    assert.throws(() => json({ pattern }).encode(JSON.stringify(other)), /does not match pattern/)
    json({ patternProperties: { [pattern]: true }, additionalProperties: false }).encode(
      JSON.stringify({ [fitting]: 1 }),
    )
  }
})

test('a number beyond the range of a double is written as it came', () => {
  assert.equal(`${json({}).encode('[1e400, 1e-400]')}`, '[1e400,1e-400]')
})

const DRAFTS = [
  undefined,
  'http://json-schema.org/draft-04/schema#',
  'http://json-schema.org/draft-06/schema#',
  'https://json-schema.org/draft/2019-09/schema',
  'https://json-schema.org/draft/2020-12/schema',
  'https://example.invalid/our-own-draft',
]

function assertChecks(schema: object, fits: string, refused: string, imports = {}) {
  const name = JSON.stringify(schema)
  assert.equal(`${json(schema, imports).encode(fits)}`, fits, name)
  assert.throws(() => json(schema, imports).encode(refused), { code: 'SCHEMA_MISMATCH' }, name)
}

test('a keyword counts whichever draft the schema names', () => {
  const cases: [object, string, string][] = [
    [{ prefixItems: [text] }, '["a",1]', '[1]'],
    [{ prefixItems: [text], items: false }, '["a"]', '["a","b"]'],
    [{ prefixItems: [text], additionalItems: false }, '["a",1]', '[1]'],
    [{ items: [text], additionalItems: false }, '["a"]', '["a","b"]'],
    [{ dependencies: { a: ['b'] } }, '{"a":1,"b":1}', '{"a":1}'],
    [{ dependentRequired: { a: ['b'] } }, '{"a":1,"b":1}', '{"a":1}'],
    [{ contains: text, minContains: 2 }, '["a","b"]', '["a",1]'],
    [{ const: 1 }, '1', '2'],
    [{ unevaluatedProperties: false }, '{}', '{"a":1}'],
    [{ exclusiveMaximum: 5 }, '4', '5'],
    [{ maximum: 5, exclusiveMaximum: true }, '4', '5'],
    [{ minimum: 5, exclusiveMinimum: false }, '5', '4'],
    [open({ l: { items: [text] }, a: { $ref: '#/properties/l/items/0' } }), '{"a":""}', '{"a":1}'],
    [
      open({ l: { prefixItems: [text] }, a: { $ref: '#/properties/l/prefixItems/0' } }),
      '{"a":""}',
      '{"a":1}',
    ],
  ]
  for (const $schema of DRAFTS)
    for (const [schema, fits, refused] of cases) assertChecks({ $schema, ...schema }, fits, refused)
})

test('keywords beside a $ref count from draft 2019-09 on', () => {
  const schema = { definitions: { text }, ...open({ a: { $ref: '#/definitions/text', maxLength: 1 } }) }
  const later = { $schema: 'https://json-schema.org/draft/2019-09/schema', ...schema }
  assertChecks(schema, '{"a":"long"}', '{"a":1}')
  assertChecks(later, '{"a":"a"}', '{"a":"long"}')
  assert.deepEqual(faults('JSON', later, schema), [])
  assert.match(faults('JSON', schema, later)[0]!, /"maxLength": 1/)
})

test('references may be of other drafts, and identifiers may repeat', () => {
  const $id = 'https://example.invalid/root.json'
  const both = open({ a: { $ref: 'a.json' }, b: { $ref: 'b.json' } })
  for (const $schema of DRAFTS) {
    const imports = { 'a.json': { $schema, $id, ...text }, 'b.json': { $id, type: 'null' } }
    assertChecks({ $id, ...both }, '{"a":"","b":null}', '{"b":""}', imports)
  }
  for (const anchored of [
    { definitions: { a: { id: '#x', ...text } } },
    { definitions: { a: { $id: '#x', ...text }, b: { $id: '#x' } } },
    { components: { a: { $id: '#x', ...text } } },
  ])
    assertChecks({ ...anchored, ...open({ a: { $ref: '#x' } }) }, '{"a":""}', '{"a":1}')
})

test('schemas under a keyword of no draft, as in OpenAPI, are read like all others', () => {
  const api = (A: object) => ({
    ...open({ a: { $ref: '#/components/schemas/A' } }),
    components: { schemas: { A } },
  })
  const positive = { type: 'number', minimum: 0, exclusiveMinimum: true }
  assertChecks(api(positive), '{"a":0.5}', '{"a":0}')
  assertChecks(api({ items: { prefixItems: [text], items: false } }), '{"a":[["x"]]}', '{"a":[[1]]}')
  assertChecks(api({ ...text, required: true }), '{"a":""}', '{"a":1}')
  assertChecks(api(open({ b: { $ref: 'gone.json' } })), '{"a":{}}', '{"a":{"b":1}}')
  assert.deepEqual(faults('JSON', api({ type: 'number', minimum: 0 }), api(positive)), [
    '#/properties/a: the new has "exclusiveMinimum": 0, and the old allows more',
  ])
  assert.throws(() => json(open({ a: { $ref: '#/properties' } })), { message: /leads nowhere/ })
})

test('the identifier of a root, and the name of a reference, may have a fragment', () => {
  for (const $id of ['#node', '#/definitions/Node', 'https://example.invalid/a.json#root'])
    assertChecks({ $id, ...open({ next: { $ref: $id } }) }, '{"next":{}}', '{"next":1}')
  const names = {
    '#/components/schemas/Name': text,
    'c.json#/definitions/100%': { definitions: { '100%': text } },
    'c.json#/definitions/name': { definitions: { name: text } },
    'c.json#/definitions/a%20b~1c': { definitions: { 'a b/c': text } },
  }
  for (const [$ref, imported] of Object.entries(names))
    assertChecks(open({ a: { $ref } }), '{"a":""}', '{"a":1}', { [$ref]: imported })
})

test('a $recursiveRef leads to the schema that extends its own, in every draft', () => {
  const tree = { $recursiveAnchor: true, ...open({ name: text, kids: { items: { $recursiveRef: '#' } } }) }
  for (const $schema of DRAFTS) {
    const extended = { $schema, $recursiveAnchor: true, allOf: [{ $ref: 'tree.json' }], required: ['name'] }
    assertChecks(extended, '{"name":"","kids":[{"name":""}]}', '{"name":"","kids":[{}]}', {
      'tree.json': tree,
    })
    const user = { $schema, ...open({ t: { $ref: 'tree.json' } }), required: ['t'] }
    assertChecks(user, '{"t":{"kids":[{}]}}', '{"t":{"kids":[{"name":1}]}}', { 'tree.json': tree })
  }
})

test('a host name may have two dashes in a row, and international formats are not checked', () => {
  assertChecks({ format: 'hostname' }, '"db--1.internal"', '"-db.internal"')
  assertChecks({ ...text, format: 'iri' }, '"/path"', '1')
})
