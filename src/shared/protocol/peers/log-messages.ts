// About the logs of partitions.

import type { Caller } from '../../security/caller.ts'
import { fetch } from '../kafka/apis/fetch.ts'
import { i32, i64, uuid } from '../kafka/fields.ts'
import { LENGTH_BYTES } from '../kafka/headers.ts'
import { MalformedMessage } from '../kafka/wire-reader.ts'
import { binaryMessage, fromJson, kafkaMessage, type PeerMessage } from './message.ts'

/** Asks a replica how far it is compacted. */
export const compactedEnd = binaryMessage({
  name: 'compacted',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, partition: i32, partitionEpoch: i32 },
  response: { end: i64 },
})

/**
 * Reads records from any replica, whether it leads or not. If the request names their leader epoch, it gets uncommitted ones too: the
 * sender can tell by the epoch whether they are the same as its own. Releases before 0.3 give committed ones only.
 */
export const readReplica = kafkaMessage({ name: 'committed', version: 17, isIdempotent: true, api: fetch })

const RAW = { encode: (parts: readonly Buffer[]) => parts, decode: (body: Buffer) => [body] }

/** Any request of Kafka's protocol, with its header, in the name of the cluster. Whether it may be repeated depends on its content. */
export const forwardKafka: PeerMessage<readonly Buffer[], readonly Buffer[]> = {
  name: 'kafka',
  version: 0,
  isIdempotent: false,
  request: RAW,
  response: RAW,
  needsNoLocalEncoding: true,
}

/** The same in the name of a caller, whose JSON comes first, behind its length. */
export const forwardKafkaAs: PeerMessage<
  { readonly caller: Caller; readonly request: Buffer },
  readonly Buffer[]
> = {
  ...forwardKafka,
  name: 'kafka-for',
  request: {
    encode({ caller, request }) {
      const json = JSON.stringify(caller)
      const head = Buffer.allocUnsafe(LENGTH_BYTES + Buffer.byteLength(json))
      head.writeUInt32BE(head.write(json, LENGTH_BYTES))
      return [head, request]
    },
    decode(body) {
      const end = LENGTH_BYTES + (body.length < LENGTH_BYTES ? 0 : body.readUInt32BE())
      const caller = fromJson(body.subarray(LENGTH_BYTES, end)) as Caller | null
      if (typeof caller?.principal !== 'string') throw new MalformedMessage('it names no caller')
      return { caller, request: body.subarray(end) }
    },
  },
}
