// How a message between storage nodes is declared. `messages.ts` has all of them.
//
// A session carries only the name of a message and its body, and in a rolling upgrade the other node may be of another release.
// So a message can grow only by tagged fields, or by optional ones in JSON. Any other change is a new message, which is sent
// from the level that `since` names. `test/releases/` records the fields of each release.

import { DmqError, type ErrorCode } from 'dmq-wire/base/errors'
import Type, { type Static, type TSchema } from 'typebox'
import { Check } from 'typebox/value'
import {
  type AnyApi,
  type AnyMessages,
  messages,
  type RequestOf,
  type ResponseOf,
} from '../kafka/apis/api.ts'
import type { Fields, Message } from '../kafka/fields.ts'
import { MalformedMessage, WireReader } from '../kafka/wire-reader.ts'
import { WireWriter } from '../kafka/wire-writer.ts'

type Declaration = {
  /** On the wire. */
  readonly name: string
  /** Of its fields. For an API of Kafka it is Kafka's version. */
  readonly version: number
  /** The level of `metadata.version` from which on all nodes know it. It is not sent before. Left out: it may always be sent. */
  readonly since?: number
  /** Whether a request that got no response may be sent again: to carry it out twice does no harm. */
  readonly isIdempotent: boolean
}

/** `decode` throws a `MalformedMessage`. */
type BodyCodec<T> = { encode(value: T): readonly Buffer[]; decode(body: Buffer): T }

export type PeerMessage<Request, Response> = Declaration & {
  readonly request: BodyCodec<Request>
  /** `decode` throws the `DmqError` that the other node has sent in place of a response. */
  readonly response: BodyCodec<Response>
  /** Left out: the response has fields for its errors, and its handler throws none. */
  readonly encodeError?: (error: DmqError) => readonly Buffer[]
  /** True: a node that asks itself passes the objects as they are. */
  readonly needsNoLocalEncoding: boolean
  /** What it is made of, for the record of a release. Kafka's APIs and raw bytes have nothing here. */
  readonly shape?: { readonly fields: Record<Side, Fields> } | { readonly schemas: Record<Side, TSchema> }
}

type Side = 'request' | 'response'
export type RequestIn<M> = M extends PeerMessage<infer Request, infer _> ? Request : never
export type ResponseIn<M> = M extends PeerMessage<infer _, infer Response> ? Response : never

/** A message in the binary encoding of Kafka's protocol. For all that is frequent, or carries records. */
export function binaryMessage<Request extends Fields, Response extends Fields>({
  request,
  response,
  ...declaration
}: Declaration & { readonly request: Request; readonly response: Response }): PeerMessage<
  Message<Request>,
  Message<Response>
> {
  return {
    ...declaration,
    ...binaryCodecs(messages({ flexible: 0, request, response }), declaration.version),
    needsNoLocalEncoding: true,
    shape: { fields: { request, response } },
  }
}

/** One version of an API of Kafka, without its headers. */
export function kafkaMessage<A extends AnyApi>({
  api,
  ...declaration
}: Declaration & { readonly api: A }): PeerMessage<RequestOf<A>, ResponseOf<A>> {
  // Only decoding fills in the fields that this version lacks.
  return { ...declaration, ...binaryCodecs(api, declaration.version), needsNoLocalEncoding: false }
}

function binaryCodecs<A extends AnyMessages>(api: A, version: number) {
  const codecOf = <T>(side: Side): BodyCodec<T> => ({
    encode(value) {
      const writer = new WireWriter()
      api[side](version).write(writer, value as never)
      return writer.finish()
    },
    decode: body => api[side](version).read(new WireReader(body)) as T,
  })
  return { request: codecOf<RequestOf<A>>('request'), response: codecOf<ResponseOf<A>>('response') }
}

const Failure = Type.Object({
  code: Type.String(),
  message: Type.String(),
  details: Type.Optional(Type.Unknown()),
})

/** How a response or an error is wrapped. Each message keeps the form in which the last release sends it. */
const ENVELOPES = {
  flat: {
    field: 'response',
    wrapError: (error: object) => error,
    errorIn: (body: Record<string, unknown>) => body,
  },
  nested: {
    field: 'answer',
    wrapError: (error: object) => ({ error }),
    errorIn: (body: Record<string, unknown>) => body.error,
  },
}

/** JSON leaves out a field that is undefined. */
type MayBeUndefined<T> = { [Key in keyof T]: T[Key] | (undefined extends T[Key] ? undefined : never) }

/** A message in JSON, which both ends check against its schemas. For what is rare, and ends up as JSON anyway. */
export function jsonMessage<Request extends TSchema, Response extends TSchema>({
  request,
  response,
  envelope = 'flat',
  ...declaration
}: Declaration & {
  readonly request: Request
  readonly response: Response
  readonly envelope?: keyof typeof ENVELOPES
}): PeerMessage<MayBeUndefined<Static<Request>>, Static<Response>> {
  const { field, wrapError, errorIn } = ENVELOPES[envelope]
  const checked = <T extends TSchema>(schema: T, value: unknown): Static<T> => {
    if (Check(schema, value)) return value
    throw new MalformedMessage(`the JSON of ${declaration.name} does not have its fields`)
  }
  return {
    ...declaration,
    request: {
      encode: toJson,
      decode: body => checked(request, fromJson(body)) as MayBeUndefined<Static<Request>>,
    },
    response: {
      encode: value => toJson({ [field]: value }),
      decode(bytes) {
        const body = checked(Type.Record(Type.String(), Type.Unknown()), fromJson(bytes))
        if (field in body) return checked(response, body[field])
        const { code, message, details } = checked(Failure, errorIn(body))
        throw new DmqError(code as ErrorCode, message, details as DmqError['details'])
      },
    },
    encodeError: ({ code, message, details }) => toJson(wrapError({ code, message, details })),
    needsNoLocalEncoding: false,
    shape: { schemas: { request, response } },
  }
}

function toJson(value: unknown): Buffer[] {
  return [Buffer.from(JSON.stringify(value))]
}

export function fromJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString())
  } catch {
    throw new MalformedMessage('it is not JSON')
  }
}
