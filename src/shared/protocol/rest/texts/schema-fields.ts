/** JSON Schema, as far as its documentation reads it. */
export type DocumentedSchema = {
  readonly type?: string
  readonly description?: string
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly DocumentedSchema[]
  readonly minimum?: number
  readonly maximum?: number
  readonly items?: DocumentedSchema
  readonly properties?: Readonly<Record<string, DocumentedSchema>>
  readonly patternProperties?: Readonly<Record<string, DocumentedSchema>>
  readonly required?: readonly string[] | undefined
  /** Of a text that is lines of JSON: the schema of one line. */
  readonly contentSchema?: DocumentedSchema
}

/** One row in the table of a request or a response. */
export type Field = {
  /** Such as `jobs[].record.key`. `*` stands for any key of a map. */
  readonly path: string
  readonly type: string
  readonly isOptional: boolean
  readonly description: string
}

/** A maximum from here on is that of the number's type, and tells a reader nothing. */
const UNBOUNDED = 2 ** 31 - 1

/** Returns the fields of a schema, each followed by those inside it. */
export function fieldsOf(schema: DocumentedSchema, path = ''): Field[] {
  if (schema.contentSchema !== undefined) return fieldsOf(schema.contentSchema, path)
  if (schema.anyOf !== undefined) return isInline(schema) ? [] : fieldsOfUnion(schema.anyOf, path)
  if (schema.items !== undefined) return fieldsOf(schema.items, `${path}[]`)
  const inside = (name: string): string => (path === '' ? name : `${path}.${name}`)
  const value = valueOfMap(schema)
  if (value !== undefined) return fieldsOf(value, inside('*'))
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => [
    {
      path: inside(name),
      type: typeOf(field),
      isOptional: schema.required?.includes(name) !== true,
      description: descriptionOf(field),
    },
    ...fieldsOf(field, inside(name)),
  ])
}

/** A field that only some of the alternatives have is optional. */
function fieldsOfUnion(alternatives: readonly DocumentedSchema[], path: string): Field[] {
  const lists = alternatives.map(one => fieldsOf(one, path)).filter(fields => fields.length > 0)
  return Array.from(Map.groupBy(lists.flat(), field => field.path).values(), same => {
    const parent = same[0]!.path.replace(/(\[\])*\.?[^.]*$/, '')
    const withParent = lists.filter(fields => fields.some(field => field.path === parent))
    return {
      path: same[0]!.path,
      type: distinct(same.map(field => field.type)).join(' or '),
      isOptional: same.length < (withParent.length || lists.length) || same.some(field => field.isOptional),
      description: distinct(same.map(field => field.description)).join('; or '),
    }
  })
}

/** Returns a type in words, with the values of an enum and the range of a number. */
export function typeOf(schema: DocumentedSchema): string {
  if (schema.const !== undefined) return JSON.stringify(schema.const)
  if (schema.enum !== undefined) return schema.enum.map(value => JSON.stringify(value)).join(' or ')
  if (schema.anyOf !== undefined)
    return distinct(schema.anyOf.map(isInline(schema) ? inlineTypeOf : typeOf)).join(' or ')
  if (schema.items !== undefined) return `array of ${bracketed(typeOf(schema.items))}`
  const value = valueOfMap(schema)
  if (value !== undefined) return `map of ${bracketed(typeOf(value))}`
  const { type = 'any', minimum, maximum = UNBOUNDED } = schema
  return minimum !== undefined && maximum < UNBOUNDED ? `${type} ${minimum} to ${maximum}` : type
}

/** A nullable field, and an array, may have their description on the schema inside. */
export function descriptionOf({ description, anyOf = [], items }: DocumentedSchema): string {
  return description ?? distinct((items === undefined ? anyOf : [items]).map(descriptionOf)).join('; or ')
}

/** True for a text that may be a small object instead, as `{ base64 }`. Rows for that object would bury the others. */
function isInline({ anyOf = [] }: DocumentedSchema): boolean {
  return (
    anyOf.some(({ type }) => type === 'string') &&
    anyOf.every(one => one.items === undefined && fieldsOf(one).length <= 1)
  )
}

function inlineTypeOf(schema: DocumentedSchema): string {
  const [field] = fieldsOf(schema)
  return field === undefined ? typeOf(schema) : `{ ${field.path}: ${field.type} }`
}

function valueOfMap({ patternProperties = {} }: DocumentedSchema): DocumentedSchema | undefined {
  return Object.values(patternProperties)[0]
}

function bracketed(type: string): string {
  return type.includes(' or ') ? `(${type})` : type
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)].filter(text => text !== '')
}
