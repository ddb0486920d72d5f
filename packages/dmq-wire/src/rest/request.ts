import type { AnswerOf, BodyOf, ParamsOf, QueryOf, Route, Sendable } from './route.ts'

/** Limit for one segment of a path, as it is sent. */
export const SEGMENT_LENGTH_MAX = 1_000

/** A part that the route has no schema for cannot be given. One whose fields are all optional may be left out. */
type Part<Name extends string, T, MayBeEmpty = true> = unknown extends T
  ? { readonly [_ in Name]?: never }
  : [MayBeEmpty, Record<never, never>] extends [true, T]
    ? { readonly [_ in Name]?: Sendable<T> }
    : { readonly [_ in Name]: Sendable<T> }

export type Parts<R extends Route> = Part<'params', ParamsOf<R>> &
  Part<'query', QueryOf<R>> &
  (R extends { readonly bodyType: string }
    ? { readonly body: string | Buffer }
    : Part<'body', BodyOf<R>, false>)

/** The arguments after a route: its parts, which may be left out if it requires none. */
export type PartsArgument<R extends Route> =
  Record<never, never> extends Parts<R> ? [parts?: Parts<R>] : [parts: Parts<R>]

type Fields = Readonly<Record<string, string | number | boolean | undefined>>
type AnyParts = { readonly params?: Fields; readonly query?: Fields; readonly body?: unknown }

/** A call of a route, ready to be sent to any node. */
export type RestRequest<R extends Route = Route> = {
  readonly route: R
  /** Follows the route's prefix, and has the query. */
  readonly path: string
  readonly body?: string | Buffer
  /** Set if `body` has raw values behind its JSON. It returns the body for whoever takes only JSON. */
  readonly asJson?: () => string
  /** How many changes of jobs `body` has. */
  readonly changes?: number

  readonly headers?: Readonly<Record<string, string>>
  /** To send it twice does no harm. A caller that knows more than the route, such as one with a ticket, may set this. */
  readonly isIdempotent: boolean
}

/** The answer of a node, whatever its status. `body`: parsed JSON, other text, or null. */
export type RestAnswer<Body = unknown> = {
  readonly status: number
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  readonly body: Body
}

export type Success<R extends Route> = RestAnswer<AnswerOf<R>>

export function requestOf<R extends Route>(route: R, ...[parts]: PartsArgument<R>): RestRequest<R> {
  const { params = {}, query = {}, body } = (parts ?? {}) as AnyParts
  const request = { route, path: pathOf(route, params, query), isIdempotent: isIdempotent(route) }
  if (body === undefined) return request
  return { ...request, body: route.bodyType === undefined ? JSON.stringify(body) : (body as string | Buffer) }
}

/** For a route without parameters, whose body is JSON text already. */
export function requestWithText<R extends Route>(route: R, json: string): RestRequest<R> {
  return { route, path: route.path, body: json, isIdempotent: isIdempotent(route) }
}

function isIdempotent(route: Route): boolean {
  return route.method === 'GET' || route.isIdempotent === true
}

/** Returns the whole path of a request, with its query. */
export function targetOf({ route, path }: Pick<RestRequest, 'route' | 'path'>): string {
  return `${route.prefix}${path}`
}

function pathOf({ path, nameInQuery }: Route, params: Fields, query: Fields): string {
  const name = nameInQuery === undefined ? null : String(params[nameInQuery])
  if (name !== null && !fitsPath(name))
    return filled(path, { ...params, [nameInQuery!]: '-' }, { ...query, name })
  return filled(path, params, query)
}

function filled(path: string, params: Fields, query: Fields): string {
  const segments = path.split('/').map(one => (one.startsWith(':') ? encoded(params[one.slice(1)]) : one))
  const given = Object.entries(query).filter(([, value]) => value !== undefined)
  if (given.length === 0) return segments.join('/')
  const search = new URLSearchParams(
    given.map(([name, value]): [string, string] => [name, String(value)]),
  ).toString()
  // A list of offsets, with an item for each partition, must stay short.
  return `${segments.join('/')}${search && `?${search.replaceAll('%3A', ':').replaceAll('%2C', ',').replaceAll('%7E', '~')}`}`
}

function encoded(value: Fields[string]): string {
  return encodeURIComponent(String(value).toWellFormed())
}

/** A URL leaves out the segments `.` and `..`, and an empty one names another route. */
export function fitsPath(name: string): boolean {
  return !['', '.', '..'].includes(name) && encoded(name).length <= SEGMENT_LENGTH_MAX
}
