import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ajv } from 'ajv'
import { METADATA } from '../../../../src/metadata-node/rest-api/metadata-api.ts'
import { faultIn, prepared, type Schema } from '../../../../src/shared/http/schema-fault.ts'
import { validatorFor } from '../../../../src/shared/http/validation.ts'
import { OPERATIONS } from '../../../../src/shared/rest/operations/operations.ts'
import { STORAGE } from '../../../../src/storage-node/rest-api/storage-api.ts'
import { type Operation, oddRequest, validRequest } from '../../../api/openapi.ts'
import fc from '../../../harness/fast-check.ts'

function fault(schema: object, data: unknown): string {
  const verdict = validatorFor(schema, 'body')(data)
  assert(verdict !== true, 'it is not valid')
  const { message, details } = verdict.error
  if (details !== undefined) assert.equal(`body ${details.field}: ${details.expected}`, message)
  return message
}

const schemaWith = (a: object) => ({ type: 'object', properties: { a } })

test('of a value that must be one of a few, all are told', () => {
  assert.equal(fault(schemaWith({ enum: ['x', 7, null] }), { a: 'y' }), 'body a: must be one of "x", 7, null')
  assert.equal(fault(schemaWith({ const: 'x' }), { a: 'y' }), 'body a: must be "x"')
  const union = { anyOf: [{ const: 'LEARNER' }, { const: 'VOTER' }] }
  assert.equal(fault(schemaWith(union), { a: 'y' }), 'body a: must be one of "LEARNER", "VOTER"')
})

test('what is wrong in another way is told as it is', () => {
  assert.equal(fault(schemaWith({ type: 'integer', minimum: 3 }), { a: 2 }), 'body a: must be >= 3')
  const union = { anyOf: [{ type: 'integer' }, { type: 'null' }] }
  assert.equal(fault(schemaWith(union), { a: 'x' }), 'body a: must be integer')
  const list = schemaWith({ type: 'array', items: { type: 'object', required: ['b'], properties: {} } })
  assert.equal(fault(list, { a: [{ b: 1 }, {}] }), 'body a.1: field "b" is missing')
  assert.equal(fault({ ...schemaWith({}), additionalProperties: false }, { b: 1 }), 'body: unknown field "b"')
})

test('a body with too many items or fields is refused before any is read', () => {
  const unread = { enumerable: true, get: () => assert.fail('it is read') }
  const list = Object.defineProperties([], { 0: unread, 1: unread })
  const items = { type: 'array', items: { type: 'integer' }, maxItems: 1 }
  assert.equal(fault(items, list), 'body: must NOT have more than 1 items')
  const fields = { type: 'object', patternProperties: { '^.*$': { type: 'integer' } }, maxProperties: 1 }
  const object = Object.defineProperties({}, { a: unread, b: unread })
  assert.equal(fault(fields, object), 'body: must NOT have more than 1 properties')
})

const schemas = [...METADATA, ...STORAGE, ...OPERATIONS].flatMap(({ name, schema }) =>
  [schema.params, schema.querystring, schema.body].flatMap(part =>
    part === undefined ? [] : { name, schema: part as Schema },
  ),
)

test('every schema of the endpoints means to us what it means to others', async () => {
  const ajv = new Ajv({ strict: false })
  for (const { name, schema } of schemas) {
    const isValid = ajv.compile(schema)
    const operation = { parameters: [], body: schema } as unknown as Operation
    const bodies = fc.oneof(validRequest(operation), oddRequest(operation)).map(({ body }) => body)
    const agrees = (body: unknown) =>
      assert.equal(faultIn(prepared(schema), body) === null, isValid(body), name)
    await fc.assert(fc.property(bodies, agrees), { numRuns: 200 })
  }
})

const KNOWN = [
  ...['type', 'enum', 'const', 'anyOf', 'description', 'minimum', 'exclusiveMinimum', 'maximum'],
  ...[
    'minLength',
    'maxLength',
    'pattern',
    'items',
    'minItems',
    'maxItems',
    'properties',
    'patternProperties',
  ],
  ...['propertyNames', 'required', 'additionalProperties', 'minProperties', 'maxProperties'],
]

test('no schema says what the check does not know', () => {
  const inside = ({ properties = {}, patternProperties = {}, items, anyOf = [] }: Schema): Schema[] => [
    ...[
      ...Object.values(properties),
      ...Object.values(patternProperties),
      ...(items ? [items] : []),
      ...anyOf,
    ],
  ]
  const check = (schema: Schema): void => {
    for (const keyword of Object.keys(schema)) assert(KNOWN.includes(keyword), keyword)
    inside(schema).forEach(check)
  }
  for (const { schema } of schemas) check(schema)
})
