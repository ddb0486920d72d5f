import {
  byVersion,
  type Codec,
  completed,
  type Fields,
  type Message,
  type Sketch,
  struct,
  text,
  uuid,
} from '../fields.ts'

/** An error as responses have it. `errorCode` is one of Kafka's, 0 where all is well. */
export type ApiError = { readonly errorCode: number; readonly errorMessage: string | null }

/** A request and its response, in each of their versions. */
export type Messages<Request extends Fields = Fields, Response extends Fields = Fields> = {
  readonly request: (version: number) => Codec<Message<Request>>
  readonly response: (version: number) => Codec<Message<Response>>
}

/** One API of Kafka's protocol: its number, the versions that are served, the messages of each, and how it is refused. */
export type Api<Request extends Fields = Fields, Response extends Fields = Fields> = Messages<
  Request,
  Response
> & {
  readonly key: number
  readonly name: string
  readonly versions: { readonly min: number; readonly max: number }
  /** The first flexible version. */
  readonly flexible: number
  readonly requestFields: Fields
  /** An answer in which every field has its default. */
  readonly blank: Message<Response>
  /** Returns the response that says: nothing of this request was done, because of this error. */
  refuse(request: Message<Request>, error: ApiError, version: number): Message<Response>
}

// biome-ignore lint/suspicious/noExplicitAny: each API has fields of its own.
export type AnyApi = Api<any, any>
// biome-ignore lint/suspicious/noExplicitAny: each request has fields of its own.
export type AnyMessages = Messages<any, any>

export type RequestOf<A> = A extends Messages<infer F, infer _> ? Message<F> : never
export type ResponseOf<A> = A extends Messages<infer _, infer F> ? Message<F> : never

/**
 * Returns what a refusal has beside the error of the whole response, if there is a field for that. All other fields get
 * their defaults.
 */
type Refuse<Request extends Fields, Response extends Fields> = (
  request: Message<Request>,
  error: ApiError,
  version: number,
) => Sketch<Message<Response>>

/** A response without an error code of its own must say where the error goes. */
type Refusing<Response extends Fields> = 'errorCode' extends keyof Response
  ? unknown
  : { readonly refuse: unknown }

type Definition<Request extends Fields, Response extends Fields> = Omit<
  Api,
  'requestFields' | 'blank' | 'request' | 'response' | 'versions' | 'refuse'
> & {
  /** The first and the last version that are served. */
  readonly versions: readonly [min: number, max: number]
  readonly request: Request
  readonly response: Response
  readonly refuse?: NoInfer<Refuse<Request, Response>>
}

/** Defines a request that is no API of Kafka, for nodes among themselves. */
export function messages<Request extends Fields, Response extends Fields>({
  flexible,
  request,
  response,
}: Pick<Definition<Request, Response>, 'flexible' | 'request' | 'response'>): Messages<Request, Response> {
  return { request: byVersion(request, flexible), response: byVersion(response, flexible) }
}

export function api<Request extends Fields, Response extends Fields>(
  definition: Definition<Request, Response> & NoInfer<Refusing<Response>>,
): Api<Request, Response> {
  const { key, name, flexible, refuse } = definition
  const response = struct(definition.response)
  const [min, max] = definition.versions
  return {
    key,
    name,
    flexible,
    versions: { min, max },
    requestFields: definition.request,
    blank: response.initial,
    ...messages<Request, Response>(definition),
    refuse: (request, error, version) =>
      completed(response, { ...error, ...(refuse?.(request, error, version) as object) } as never),
  }
}

type WithPartitions<P> = { readonly partitions: readonly P[] }

/** Returns the topics of a request with the same fields in each of their partitions, such as an error. */
export function inEachPartition<T extends WithPartitions<object>, F extends object>(
  topics: readonly T[],
  fields: F,
) {
  return topics.map(topic => ({
    ...(topic as Omit<T, 'partitions'>),
    partitions: topic.partitions.map(partition => ({ ...(partition as T['partitions'][number]), ...fields })),
  }))
}

/** The fields of a topic in an API that names topics up to some version, and gives their ids from then on. */
export function topicBy(idsFrom: number) {
  return { name: text.until(idsFrom - 1), topicId: uuid.since(idsFrom).omissible() }
}
