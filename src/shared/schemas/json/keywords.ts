import { isObject, type JsonObject } from '../exact-json.ts'
import { invalidSchema, quoted } from '../schema.ts'

export const JSON_TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object'] as const
export type JsonType = (typeof JSON_TYPES)[number]

/** The form of a keyword's value. `inner` returns the schemas in it, by the step to each. */
type Form = {
  readonly expected: string
  readonly fits: (value: unknown) => boolean
  readonly inner?: (value: unknown) => [string, unknown][]
}

const isText = (value: unknown): boolean => typeof value === 'string'
const isTexts = (value: unknown): boolean => Array.isArray(value) && value.every(isText)
const isNumber = (value: unknown): boolean => typeof value === 'number'
const isType = (value: unknown): boolean => JSON_TYPES.includes(value as JsonType)
const entries = (value: unknown): [string, unknown][] =>
  Object.entries(value as object).map(([key, inner]) => [`/${key}`, inner])

const SCHEMA: Form = { expected: 'a schema', fits: () => true, inner: value => [['', value]] }
const SCHEMA_LIST: Form = { expected: 'a list of schemas', fits: Array.isArray, inner: entries }
const SCHEMA_MAP: Form = { expected: 'an object of schemas', fits: isObject, inner: entries }
const TEXT: Form = { expected: 'a string', fits: isText }
const NUMBER: Form = { expected: 'a number', fits: isNumber }
const COUNT: Form = {
  expected: 'an integer of 0 or more',
  fits: value => Number.isInteger(value) && (value as number) >= 0,
}
/** In draft 4 it is a flag of `minimum` or `maximum`. */
const EXCLUSIVE: Form = { expected: 'a number', fits: value => isNumber(value) || typeof value === 'boolean' }

/** The keywords that decide which values fit. All others are annotations. */
export const KEYWORDS: ReadonlyMap<string, Form> = new Map<string, Form>([
  ...named(SCHEMA, 'additionalItems additionalProperties contains propertyNames not if then else'),
  ...named(SCHEMA, 'unevaluatedItems unevaluatedProperties'),
  ...named(SCHEMA_LIST, 'allOf anyOf oneOf prefixItems'),
  ...named(SCHEMA_MAP, 'properties patternProperties dependentSchemas'),
  ...named(TEXT, '$ref $recursiveRef $dynamicRef pattern'),
  ...named(NUMBER, 'minimum maximum'),
  ...named(EXCLUSIVE, 'exclusiveMinimum exclusiveMaximum'),
  ...named(
    COUNT,
    'minLength maxLength minItems maxItems minContains maxContains minProperties maxProperties',
  ),
  ['multipleOf', { expected: 'a number above 0', fits: value => isNumber(value) && (value as number) > 0 }],
  ['uniqueItems', { expected: 'true or false', fits: value => typeof value === 'boolean' }],
  ['required', { expected: 'a list of names, in the object that has the properties', fits: isTexts }],
  ['enum', { expected: 'a list', fits: Array.isArray }],
  ['const', { expected: 'a value', fits: () => true }],
  [
    'type',
    {
      expected: `one of ${JSON_TYPES.join(', ')}, or a list of them`,
      fits: value => [value].flat().every(isType),
    },
  ],
  ['items', { ...SCHEMA, inner: value => (Array.isArray(value) ? entries(value) : [['', value]]) }],
  ['dependencies', { ...SCHEMA_MAP, inner: value => entries(value).filter(([, inner]) => !isTexts(inner)) }],
  [
    'dependentRequired',
    {
      expected: 'an object of lists of names',
      fits: value => isObject(value) && Object.values(value).every(isTexts),
    },
  ],
])

function named(form: Form, names: string): [string, Form][] {
  return names.split(' ').map(name => [name, form])
}

export function formOf(keyword: string): Form | undefined {
  return keyword === 'definitions' || keyword === '$defs' ? SCHEMA_MAP : KEYWORDS.get(keyword)
}

/** Returns the schemas directly inside a node that are objects. Keywords with a value of the wrong form have none. */
export function innerNodes(node: JsonObject): JsonObject[] {
  return Object.entries(node).flatMap(([keyword, value]) => {
    const form = KEYWORDS.get(keyword)
    return form?.fits(value) ? (form.inner?.(value) ?? []).map(([, inner]) => inner).filter(isObject) : []
  })
}

/** Throws if a keyword has a value of the wrong form. Returns all schemas that are objects. */
export function checkKeywords(node: unknown, path = '#', found: JsonObject[] = []): JsonObject[] {
  if (typeof node === 'boolean') return found
  if (!isObject(node))
    throw invalidSchema(`${path} is ${quoted(node)}; expected a schema: an object, true or false`)
  found.push(node)
  for (const [keyword, value] of Object.entries(node)) {
    const form = formOf(keyword)
    if (form === undefined) continue
    if (!form.fits(value))
      throw invalidSchema(`${path}/${keyword} is ${quoted(value)}; expected ${form.expected}`)
    for (const [step, inner] of form.inner?.(value) ?? [])
      checkKeywords(inner, `${path}/${keyword}${step}`, found)
  }
  return found
}
