import { topicPartitions } from './apis/consumer-group-heartbeat.ts'
import {
  bytes,
  exactI64,
  type Fields,
  i8,
  i32,
  i64,
  list,
  type Message,
  optional,
  struct,
  text,
  uuid,
} from './fields.ts'
import { shareGroupValue, shareMemberValue, sharePartitionKey, sharePartitionValue } from './share-records.ts'
import { Versioned } from './versioned.ts'

/**
 * Keys and values in `__consumer_offsets`, as Kafka writes them. Each begins with its version; the version of the key says what the record is about.
 * Source: `OffsetCommitValue.json`, `GroupMetadataValue.json`, and `ConsumerGroup…Value.json` for groups of KIP-848.
 */
const offset = {
  offset: exactI64,
  leaderEpoch: i32.since(3).or(-1),
  metadata: text,
  commitTimestamp: i64,
  /** Time when the offset is forgotten; -1: as the broker is configured. Kafka has it in version 1 alone, which has no leader epoch. */
  expireTimestamp: i64.since(1).until(1).or(-1),
  topicId: uuid.tagged(0, 4),
  /** Like `expireTimestamp`, from version 4 on. Only DMQ writes it: Kafka skips tags that it does not know. */
  expiresAt: i64.or(-1).tagged(1_000, 4),
}

const group = {
  protocolType: text,
  generation: i32,
  protocol: text.nullable().or(null),
  leader: text.nullable().or(null),
  currentStateTimestamp: i64.since(2).or(-1),
  members: list(
    struct({
      memberId: text,
      groupInstanceId: text.since(3).nullable(3).or(null),
      clientId: text,
      clientHost: text,
      rebalanceTimeout: i32.since(1).or(-1),
      sessionTimeout: i32,
      subscription: bytes,
      assignment: bytes,
    }),
  ),
}

const consumerGroup = {
  epoch: i32,
  /** Start of the epoch, in epoch milliseconds. Only we write it: Kafka skips tags that it does not know. */
  since: i64.tagged(1_000, 0),
}

const consumerMember = {
  instanceId: text.nullable(),
  rackId: text.nullable(),
  clientId: text,
  clientHost: text,
  subscribedTopicNames: list(text),
  subscribedTopicRegex: text.nullable(),
  rebalanceTimeoutMs: i32,
  serverAssignor: text.nullable(),
  classicMemberMetadata: optional(
    struct({
      sessionTimeoutMs: i32,
      supportedProtocols: list(struct({ name: text, metadata: bytes })),
    }),
  ).tagged(0, 0),
}

const target = { topicPartitions }

const holding = {
  memberEpoch: i32,
  previousMemberEpoch: i32,
  state: i8,
  assignedPartitions: topicPartitions,
  partitionsPendingRevocation: topicPartitions,
}

const ofGroup = { group: text }
const ofMember = { group: text, memberId: text }

/**
 * Forms of the records: the version that their key has, then its fields; the version of the value that is written and the first flexible one, then
 * its fields.
 */
const FORMS = {
  offset: form(1, { group: text, topic: text, partition: i32 }, [4, 4], offset),
  group: form(2, ofGroup, [3, 4], group),
  consumerGroup: form(3, ofGroup, [0, 0], consumerGroup),
  consumerMember: form(5, ofMember, [0, 0], consumerMember),
  target: form(7, ofMember, [0, 0], target),
  holding: form(8, ofMember, [0, 0], holding),
  // Share groups have forms of their own. Kafka skips keys whose version it does not know.
  shareGroup: form(1_000, ofGroup, [0, 0], shareGroupValue),
  shareMember: form(1_001, ofMember, [0, 0], shareMemberValue),
  sharePartition: form(1_002, sharePartitionKey, [0, 0], sharePartitionValue),
}
/** Version of the key in offsets of the oldest releases. The fields are the same. */
const OLD_OFFSET_KEY = 0

function form<K extends Fields, V extends Fields>(
  keyVersion: number,
  key: K,
  [valueVersion, flexible]: readonly [written: number, flexible: number],
  value: V,
) {
  return { keyVersion, key: new Versioned(key), valueVersion, value: new Versioned(value, flexible) }
}

type Kind = keyof typeof FORMS
type KeyOf<K extends Kind> = ReturnType<(typeof FORMS)[K]['key']['read']>

export type OffsetValue = Message<typeof offset>
export type GroupValue = Message<typeof group>
export type ConsumerMemberValue = Message<typeof consumerMember>
export type HoldingValue = Message<typeof holding>

/** A record of the topic. `value` null: it deletes the earlier record with this key. */
export type AnyGroupRecord = {
  [K in Kind]: {
    readonly kind: K
    readonly key: KeyOf<K>
    readonly value: ReturnType<(typeof FORMS)[K]['value']['read']> | null
  }
}[Kind]
export type ShareRecord = Extract<AnyGroupRecord, { kind: `share${string}` }>
/** A record of a consumer group. */
export type GroupRecord = Exclude<AnyGroupRecord, ShareRecord>

export function isShareRecord(record: AnyGroupRecord): record is ShareRecord {
  return record.kind.startsWith('share')
}

type Written = { readonly key: Buffer; readonly value: Buffer | null }

/** The key of a share partition is one object for its whole life, and is written with each job. */
const writtenKeys = new WeakMap<object, Buffer>()

export function writeGroupRecord({ kind, key, value }: AnyGroupRecord): Written {
  const form = FORMS[kind]
  let keyBytes = kind === 'sharePartition' ? writtenKeys.get(key) : undefined
  if (keyBytes === undefined) {
    keyBytes = form.key.write(form.keyVersion, key as never)
    // A copy that is no part of a pool, all of which it would keep alive.
    if (kind === 'sharePartition') writtenKeys.set(key, Buffer.alloc(keyBytes.length, keyBytes))
  }
  return { key: keyBytes, value: value && form.value.write(form.valueVersion, value as never) }
}

/** Reads a record. Null: it is of another kind. */
export function readGroupRecord({ key, value }: Written): AnyGroupRecord | null {
  const version = key.readInt16BE(0)
  const kind = (Object.keys(FORMS) as Kind[]).find(
    each => FORMS[each].keyVersion === (version === OLD_OFFSET_KEY ? 1 : version),
  )
  if (kind === undefined) return null
  const forms = FORMS[kind]
  return { kind, key: forms.key.read(key), value: value && forms.value.read(value) } as AnyGroupRecord
}
