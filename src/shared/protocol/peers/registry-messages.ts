// Between the schema registries of storage nodes.

import { Nullable } from 'dmq-wire/rest/fields'
import Type from 'typebox'
import type { PeerMessage, RequestIn } from './message.ts'
import { jsonMessage } from './message.ts'

/** Reads the topic at its leader. */
export const readSchemas = jsonMessage({
  name: 'schemas-read',
  version: 0,
  isIdempotent: true,
  envelope: 'nested',
  request: Type.Object({
    topicId: Type.String(),
    offset: Type.Number(),
    waitMs: Type.Number({ description: 'how long to wait for records, unless it confirms' }),
    confirms: Type.Boolean({ description: 'the response must have all that any leader has committed' }),
  }),
  response: Type.Object({
    records: Type.Array(Type.Object({ key: Type.String(), value: Nullable(Type.String()) })),
    next: Type.Number({ description: 'the offset to read from afterwards' }),
    end: Type.Number(),
    deleteHorizon: Type.Number({ description: 'tombstones before it may be gone' }),
  }),
})

/** Asks for the leader epoch of the topic, once the node knows the topic. Null: it cannot tell. */
export const schemasEpoch = jsonMessage({
  name: 'schemas-epoch',
  version: 0,
  isIdempotent: true,
  envelope: 'nested',
  request: Type.Object({ topicId: Type.String() }),
  response: Nullable(Type.Integer()),
})

const change = jsonMessage({
  name: 'schemas-change',
  version: 0,
  isIdempotent: false,
  envelope: 'nested',
  request: Type.Object({
    name: Type.Enum(['register', 'deleteVersion', 'deleteSubject', 'setConfig', 'setMode', 'clear']),
    argument: Type.Unknown(),
  }),
  response: Type.Unknown(),
})

/**
 * Asks the leader for a change. The registry knows the argument and the result of each, and which may be repeated. A result may be
 * null, so it is wrapped: null alone means that there is no response.
 */
export const changeSchemas: PeerMessage<RequestIn<typeof change>, { readonly result: unknown }> = {
  ...change,
  response: {
    encode: ({ result }) => change.response.encode(result),
    decode: body => ({ result: change.response.decode(body) }),
  },
}
