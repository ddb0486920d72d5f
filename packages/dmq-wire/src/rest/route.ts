import type { Static, TSchema } from 'typebox'
import type { Needs } from './needs.ts'

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

export type Schemas = {
  readonly summary: string
  readonly description?: string
  readonly params?: TSchema
  readonly querystring?: TSchema
  readonly body?: TSchema
  /** Schemas by status; left out: 200 without a schema. */
  readonly response?: Readonly<Record<number, object>>
}

/** One operation of the REST contract. An endpoint binds a handler to it, and clients call it. */
export type Route = {
  /** Unique within its API; on a session it stands for method and path. */
  readonly name: string
  readonly method: Method
  /** Where its API begins, such as `/api/v1/metadata`. */
  readonly prefix: string
  /** Follows the prefix; `:name` stands for a parameter. */
  readonly path: string
  readonly needs: Needs
  readonly schema: Schemas
  /** Media type of a body that is sent as it is. Left out: JSON. */
  readonly bodyType?: string
  /** Left out: the usual limit. */
  readonly bodyBytesMax?: number
  /** The parameter that may be any text. If no path can hold it, it goes into the query: see `NameQuery`. */
  readonly nameInQuery?: string
  /**
   * What the audit log says of a call. `use`: it reads or writes records. Left out: it is a change, unless it is a GET, asks for no
   * rights, or only for those to describe.
   */
  readonly audit?: 'change' | 'use' | 'none'
  /**
   * To do it twice does no harm, so a client repeats it when the outcome is unknown. That holds for every GET.
   * The first request may also arrive after its repeat, and must not undo what was done since.
   */
  readonly isIdempotent?: true
  /**
   * A storage node may call it in the name of a Kafka client. A node that was taken over can name any user, so such a route
   * must give no token, and must not open the cluster.
   */
  readonly mayBePassedOn?: true
  /** It may be one of the changes of `makeChanges`, which answers with nothing but their outcomes. */
  readonly mayBeBatched?: true
  /** It belongs to the API of Confluent's Schema Registry, whose clients expect its media type and its errors. */
  readonly isOfRegistry?: true
}

/** Keeps the types that callers and handlers depend on. */
type Defined<Definition extends Omit<Route, 'prefix'>> = Omit<Route, 'schema'> & {
  readonly schema: Omit<Definition['schema'], 'summary' | 'description'> &
    Pick<Schemas, 'summary' | 'description'>
} & Pick<Definition, keyof Definition & ('bodyType' | 'mayBePassedOn')>

type ParamNamesIn<Path extends string> = Path extends `${string}/:${infer Rest}`
  ? Rest extends `${infer Name}/${infer Later}`
    ? Name | ParamNamesIn<`/${Later}`>
    : Rest
  : never

type ParamNamesOf<Schema> = Schema extends { readonly params: infer Params extends TSchema }
  ? keyof Static<Params>
  : never

/** Callers give the parameters of the schema, so a path with others is refused. That of a route which is copied was checked before. */
type WithPathOfItsParams<Definition extends Omit<Route, 'prefix'>> = string extends Definition['path']
  ? unknown
  : [ParamNamesIn<Definition['path']>, ParamNamesOf<Definition['schema']>] extends [
        ParamNamesOf<Definition['schema']>,
        ParamNamesIn<Definition['path']>,
      ]
    ? unknown
    : { readonly pathMustNameTheseParams: ParamNamesOf<Definition['schema']> }

/** Returns a function that defines the routes of one API. A field that no route has is an error of types. */
function routesUnder(prefix: string, shared: Pick<Route, 'isOfRegistry'> = {}) {
  return <const Definition extends Omit<Route, 'prefix'>>(
    definition: Definition &
      Record<Exclude<keyof Definition, keyof Route>, never> &
      WithPathOfItsParams<Definition>,
  ): Defined<Definition> => ({ ...definition, ...shared, prefix }) as Defined<Definition>
}

const METADATA = '/api/v1/metadata'
const STORAGE = '/api/v1/storage'

export const metadataRoute = routesUnder(METADATA)
export const raftRoute = routesUnder('/api/v1/raft')
export const storageRoute = routesUnder(STORAGE)
export const rootRoute = routesUnder('')
export const registryRoute = routesUnder('', { isOfRegistry: true })

export type Relayed<R extends Route = Route> = R & { readonly relayOf: Route }

/**
 * A storage node's route at metadata nodes, for a browser and the commands, which may reach only those. The storage node does the
 * work, and tells the audit log. `audit`: what the metadata node tells the audit log too.
 */
export function relayed<R extends Route>(route: R, audit: 'use' | 'none' = 'none'): Relayed<R> {
  return { ...route, prefix: METADATA, audit, relayOf: route }
}

/** A route of the controller at storage nodes, for the libraries, which may reach only those. The controller tells the audit log. */
export function passedOn<R extends Route & { readonly mayBePassedOn: true }>(
  { mayBePassedOn: _, ...route }: R,
  name = route.name,
): Omit<R, 'mayBePassedOn'> {
  return { ...route, prefix: STORAGE, audit: 'none', name }
}

type StaticOf<R extends Route, Part extends keyof Schemas> =
  R['schema'] extends Readonly<Record<Part, infer Schema extends TSchema>> ? Static<Schema> : unknown

export type ParamsOf<R extends Route> = StaticOf<R, 'params'>
export type QueryOf<R extends Route> = StaticOf<R, 'querystring'>
export type BodyOf<R extends Route> = StaticOf<R, 'body'>

/** The body of an answer of success. Null: it has none. Unknown: it is no JSON, or has no schema. */
export type AnswerOf<R extends Route> = R['schema'] extends { readonly response: infer Response }
  ? {
      [Status in keyof Response & (200 | 201 | 202 | 204)]: Status extends 204
        ? null
        : Response[Status] extends TSchema
          ? Static<Response[Status]>
          : unknown
    }[keyof Response & (200 | 201 | 202 | 204)]
  : unknown

/** A value that is only written as JSON: it may be read-only, and an optional field may be undefined. */
export type Sendable<T> = T extends readonly (infer Item)[]
  ? readonly Sendable<Item>[]
  : T extends object
    ? { readonly [Key in keyof T]: Sendable<T[Key]> | (undefined extends T[Key] ? undefined : never) }
    : T

/** Returns the parameters in a path that follows the prefix, still encoded. Null: it is not the route's path. */
export function paramsIn(route: Route, path: string): Record<string, string> | null {
  const expected = route.path.split('/')
  const given = path.split('/')
  if (expected.length !== given.length) return null
  const params: Record<string, string> = {}
  for (const [i, segment] of expected.entries()) {
    if (segment.startsWith(':')) params[segment.slice(1)] = given[i]!
    else if (segment !== given[i]) return null
  }
  return params
}
