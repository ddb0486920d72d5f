// Batches and requests that many tests, and many cases of the referee, send.

import { gzipSync, zstdCompressSync } from 'node:zlib'
import { LATEST } from '../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import {
  checksumOf,
  type InTransaction,
  TRANSACTIONAL,
} from '../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, type NewRecord } from '../../../src/shared/protocol/kafka/records.ts'

export type Topic = { readonly name: string; readonly topicId: string }

export const TIME = 1_700_000_000_000
export const HOUR_MS = 3_600_000
export const TIMEOUT_MS = 60_000
export const NO_TOPIC: Topic = { name: 'no-such-topic', topicId: '12345678-1234-4234-8234-123456789012' }
export const CODECS = { none: 0, gzip: 1, zstd: 4 } as const

export function record(value: string | null, key: string | null = 'k', timestamp = TIME): NewRecord {
  return {
    key: key === null ? null : Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
    timestamp,
  }
}

type Form = {
  readonly codec?: number
  readonly producer?: InTransaction
  readonly sequence?: number
  readonly isTransactional?: boolean
}

export function batch(
  records: number | readonly NewRecord[],
  { codec = 0, producer, sequence = 0, isTransactional }: Form = {},
): Buffer {
  const list =
    typeof records === 'number'
      ? Array.from({ length: records }, (_, i) => record(`v${i}`, `k${i}`, TIME + i))
      : records
  const numbers = producer === undefined ? {} : { producer, baseSequence: sequence }
  const plain = batchWith(list, {
    timestamp: TIME,
    attributes: codec | (isTransactional ? TRANSACTIONAL : 0),
    ...numbers,
  })
  const pack = { [CODECS.gzip]: gzipSync, [CODECS.zstd]: zstdCompressSync }[codec]
  return pack === undefined ? plain : sealed(Buffer.concat([plain.subarray(0, 61), pack(plain.subarray(61))]))
}

/** Gives a batch whose bytes were changed its length and its checksum. */
export function sealed(bytes: Buffer, change: (bytes: Buffer) => unknown = () => {}): Buffer {
  bytes.writeInt32BE(bytes.length - 12, 8)
  change(bytes)
  bytes.writeUInt32BE(checksumOf(bytes), 17)
  return bytes
}

export function produceRequest(
  topic: Topic,
  records: Buffer | null,
  more: { index?: number; acks?: number; transactionalId?: string | null } = {},
) {
  const { index = 0, acks = -1, transactionalId = null } = more
  return {
    transactionalId,
    acks,
    timeoutMs: TIMEOUT_MS,
    topics: [{ ...topic, partitions: [{ index, records }] }],
  }
}

export function fetchRequest(topic: Topic, wanted: object = {}, more: object = {}) {
  return {
    maxBytes: 1 << 20,
    topics: [{ ...topic, partitions: [{ partitionMaxBytes: 1 << 20, ...wanted }] }],
    ...more,
  }
}

export function offsetRequest({ name }: Topic, timestamp = LATEST, wanted: object = {}, isolationLevel = 0) {
  return {
    replicaId: -1,
    isolationLevel,
    timeoutMs: TIMEOUT_MS,
    topics: [{ name, partitions: [{ timestamp, ...wanted }] }],
  }
}

export function commitTopics(topic: Topic, committedOffset: number, more: object = {}) {
  return [{ ...topic, partitions: [{ committedOffset, ...more }] }]
}

/** Asks for offsets in the form of any version. `topic` null: for all. */
export function offsetFetchRequest(
  groupId: string,
  topic: Topic | null,
  partitionIndexes = [0],
  more: object = {},
) {
  const topics = topic && [{ ...topic, partitionIndexes }]
  return { groupId, topics, groups: [{ groupId, topics, ...more }], ...more }
}

/** A heartbeat that tells of no change. */
export function beat(groupId: string, memberId: string, memberEpoch: number, more: object = {}) {
  const unchanged = {
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    subscribedTopicNames: null,
    serverAssignor: null,
    topicPartitions: null,
  }
  return { groupId, memberId, memberEpoch, ...unchanged, ...more }
}

export function joining(groupId: string, memberId: string, topics: readonly Topic[], more: object = {}) {
  const wishes = {
    rebalanceTimeoutMs: TIMEOUT_MS,
    subscribedTopicNames: topics.map(({ name }) => name),
    topicPartitions: [],
    serverAssignor: 'range',
  }
  return beat(groupId, memberId, 0, { ...wishes, ...more })
}
