import type { Schemas } from 'dmq-wire/rest/route'
import { type RouteAddress, subjectOf } from './route-subjects.ts'
import { type DocumentedSchema, descriptionOf, type Field, fieldsOf, typeOf } from './schema-fields.ts'

/** What `/docs` and the manual say about a route. All of it is plain text. */
export type RouteReference = {
  readonly subject: string
  readonly method: string
  /** With `{name}` for a parameter, as in OpenAPI. */
  readonly path: string
  readonly summary: string
  readonly description: string
  readonly parts: readonly Part[]
}

/** The parameters of the path or of the query, the body, or one response. */
export type Part = { readonly title: string; readonly note: string; readonly fields: readonly Field[] }

/** A response that is not JSON has its schema under its media type. */
type Response = DocumentedSchema & {
  readonly content?: Readonly<Record<string, { schema: DocumentedSchema }>>
}

export function referenceOf(address: RouteAddress, schemas: Schemas, bodyType?: string): RouteReference {
  const { summary, description = '', params, querystring, body, response = { 200: {} } } = schemas
  return {
    subject: subjectOf(address),
    method: address.method,
    path: address.url.replaceAll(/:(\w+)/g, '{$1}'),
    summary,
    description,
    parts: [
      ...(params === undefined ? [] : [partOf('Path parameters', params)]),
      ...(querystring === undefined ? [] : [partOf('Query parameters', querystring)]),
      ...(body === undefined ? [] : [partOf('Request body', body, bodyType)]),
      ...Object.entries(response).map(([status, one]) => responseOf(status, one)),
    ],
  }
}

function responseOf(status: string, response: Response): Part {
  const [mediaType, content] = Object.entries(response.content ?? {})[0] ?? []
  return partOf(`Response ${status}`, { ...response, ...content?.schema }, mediaType)
}

function partOf(title: string, schema: DocumentedSchema, mediaType?: string): Part {
  const type = mediaType ?? typeOf(schema)
  const notes = [['object', 'null', 'any'].includes(type) ? '' : type, descriptionOf(schema)]
  return { title, note: notes.filter(note => note !== '').join('; '), fields: fieldsOf(schema) }
}

/** Orders routes by their paths without the prefix, so that those of one resource stand together. */
export function byPath(a: RouteReference, b: RouteReference): number {
  const keyOf = ({ path, method }: RouteReference): string =>
    `${path.replace(/^\/api\/v1\/\w+/, '')} ${['GET', 'POST', 'PUT', 'PATCH', 'DELETE'].indexOf(method)} ${path}`
  return keyOf(a) < keyOf(b) ? -1 : 1
}
