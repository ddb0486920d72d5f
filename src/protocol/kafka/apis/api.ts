import { byVersion, type Codec, type Fields, type Message, struct, text, uuid } from '../fields.ts'

/** One API of Kafka's protocol: its number, the versions that are served, and the messages of each. */
export type Api<Request extends Fields = Fields, Response extends Fields = Fields> = {
  readonly key: number
  readonly name: string
  readonly versions: { readonly min: number; readonly max: number }
  /** The first flexible version. */
  readonly flexible: number
  readonly requestFields: Fields
  /** An answer in which every field has its default. */
  readonly blank: Message<Response>
  readonly request: (version: number) => Codec<Message<Request>>
  readonly response: (version: number) => Codec<Message<Response>>
}

// biome-ignore lint/suspicious/noExplicitAny: each API has fields of its own.
export type AnyApi = Api<any, any>

export type RequestOf<A> = A extends Api<infer F, infer _> ? Message<F> : never
export type ResponseOf<A> = A extends Api<infer _, infer F> ? Message<F> : never

type Definition<Request extends Fields, Response extends Fields> = Omit<
  Api,
  'requestFields' | 'blank' | 'request' | 'response' | 'versions'
> & {
  /** The first and the last version that are served. */
  readonly versions: readonly [min: number, max: number]
  readonly request: Request
  readonly response: Response
}

export function api<Request extends Fields, Response extends Fields>(
  definition: Definition<Request, Response>,
): Api<Request, Response> {
  const { key, name, flexible } = definition
  const [min, max] = definition.versions
  return {
    key,
    name,
    flexible,
    versions: { min, max },
    requestFields: definition.request,
    blank: struct(definition.response).initial,
    request: byVersion(definition.request, flexible),
    response: byVersion(definition.response, flexible),
  }
}

/** The fields of a topic in an API that names topics up to some version, and gives their ids from then on. */
export function topicBy(idsFrom: number) {
  return { name: text.until(idsFrom - 1), topicId: uuid.since(idsFrom).omissible() }
}
