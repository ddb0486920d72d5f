import type { JsonObject } from '../exact-json.ts'
import { JSON_TYPES } from './keywords.ts'

/** The address of the meta-schema of a draft, or of one of its vocabularies. */
export const META_SCHEMA =
  /^https?:\/\/json-schema\.org\/(?:draft-0[467]\/schema|draft\/(?:2019-09|2020-12)\/(?:schema|meta\/[a-z-]+)|schema)(?=#|$)/

/**
 * Returns a schema that stands for every meta-schema. It has the names that a `$ref` may point to in any draft, and takes what
 * any draft takes. Each call makes new objects, since a document changes its nodes.
 */
export function metaSchema(): JsonObject {
  const schema = { $ref: '#' }
  const schemas = { type: 'array', items: schema }
  const count = { type: 'integer', minimum: 0 }
  const names = { type: 'array', items: { type: 'string' } }
  const type = { enum: JSON_TYPES }
  const each = (form: object, words: string): JsonObject =>
    Object.fromEntries(words.split(' ').map(word => [word, form]))
  const definitions = {
    ...each(count, 'positiveInteger positiveIntegerDefault0 nonNegativeInteger nonNegativeIntegerDefault0'),
    ...each({ type: 'string' }, 'anchorString uriString uriReferenceString'),
    schemaArray: schemas,
    simpleTypes: type,
    stringArray: names,
  }
  const properties = {
    ...each({ type: 'string' }, 'id $id $schema $ref $anchor $comment title description pattern format'),
    ...each({ type: 'string' }, 'contentMediaType contentEncoding'),
    ...each({ type: 'number' }, 'minimum maximum multipleOf'),
    ...each({ type: ['number', 'boolean'] }, 'exclusiveMinimum exclusiveMaximum'),
    ...each({ type: 'boolean' }, 'uniqueItems readOnly writeOnly deprecated'),
    ...each({ type: 'array' }, 'enum examples'),
    ...each({}, 'const default'),
    ...each(
      count,
      'minLength maxLength minItems maxItems minContains maxContains minProperties maxProperties',
    ),
    ...each(schema, 'additionalItems additionalProperties contains propertyNames not if then else'),
    ...each(schema, 'unevaluatedItems unevaluatedProperties'),
    ...each(schemas, 'allOf anyOf oneOf prefixItems'),
    ...each(
      { type: 'object', additionalProperties: schema },
      'properties patternProperties dependentSchemas definitions $defs',
    ),
    dependencies: { type: 'object', additionalProperties: { anyOf: [schema, names] } },
    dependentRequired: { type: 'object', additionalProperties: names },
    items: { anyOf: [schema, schemas] },
    required: names,
    type: { anyOf: [type, { type: 'array', items: type }] },
  }
  return JSON.parse(
    JSON.stringify({ type: ['object', 'boolean'], properties, definitions, $defs: definitions }),
  )
}
