// About the logs of partitions.

import type { Caller } from 'dmq-wire/security/caller'
import { QUEUES_SUBSCRIBE } from '../../metadata/features.ts'
import { fetch } from '../kafka/apis/fetch.ts'
import { bool, i32, i64, list, struct, text, uuid } from '../kafka/fields.ts'
import { LENGTH_BYTES } from '../kafka/headers.ts'
import { MalformedMessage } from '../kafka/wire-reader.ts'
import { binaryMessage, fromJson, kafkaMessage, type PeerMessage } from './message.ts'

/** Tells a replica of a queue's log that a purge has left much to free before an offset. */
export const compactSoon = binaryMessage({
  name: 'compact-soon',
  version: 0,
  since: QUEUES_SUBSCRIBE,
  isIdempotent: true,
  request: { topicId: uuid, end: i64 },
  response: {},
})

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
 * sender can tell by the epoch whether they are the same as its own.
 */
export const readReplica = kafkaMessage({ name: 'committed', version: 17, isIdempotent: true, api: fetch })

/** Asks a replica to upload again what it has of offsets that the bucket has lost. It is repeated until the replica is done. */
export const reupload = binaryMessage({
  name: 'reupload',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, partition: i32, ranges: list(struct({ from: i64, to: i64 })) },
  response: { isDone: bool, fault: text.nullable() },
})

/** Asks a leader what its readers have met in the bucket just now. Kafka's protocol has only one error code for all of that. */
export const bucketTrouble = binaryMessage({
  name: 'bucket-trouble',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, partition: i32 },
  response: { isLoading: bool, isLost: bool, cause: text.nullable() },
})

const RAW = { encode: (parts: readonly Buffer[]) => parts, decode: (body: Buffer) => [body] }

/**
 * Any request of Kafka's protocol, with its header, in the name of a caller. The caller's JSON comes first, behind its length.
 * Whether it may be repeated depends on its content.
 */
export const forwardKafkaAs: PeerMessage<
  { readonly caller: Caller; readonly request: Buffer },
  readonly Buffer[]
> = {
  name: 'kafka-for',
  version: 0,
  isIdempotent: false,
  needsNoLocalEncoding: true,
  response: RAW,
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
