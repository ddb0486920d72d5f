import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { EndMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import {
  type AnyGroupRecord,
  type GroupRecord,
  type GroupValue,
  type OffsetValue,
  readGroupRecord,
  writeGroupRecord,
} from '../../../shared/protocol/kafka/group-records.ts'
import type { StoredGroup } from '../../groups/classic/messages.ts'
import { type CommittedOffset, Offsets, offsetFields } from '../../groups/offsets.ts'
import type { RecordCodec, Written } from '../runtime/coordinator-log.ts'
import type { PendingOffsets } from './pending-offsets.ts'
import {
  applyConsumerRecord,
  consumerRecordsOf,
  type WrittenConsumerGroup,
} from './stored-consumer-groups.ts'

export const GROUP_CODEC: RecordCodec<AnyGroupRecord> = { write: writeGroupRecord, read: readGroupRecord }

/** State of a group in the log. If `stored` and `consumer` are null, it has had no members, and only offsets were kept by its name. */
export type WrittenGroup = {
  /** The group, if it uses the classic protocol. */
  stored: StoredGroup | null
  /** The group, if the coordinator assigns its partitions. */
  consumer: WrittenConsumerGroup | null
  readonly offsets: Offsets
}

export function copyOf({ stored, consumer, offsets }: WrittenGroup): WrittenGroup {
  const copied = consumer && { ...consumer, members: new Map(consumer.members) }
  return { stored, consumer: copied, offsets: new Offsets(offsets) }
}

export function nothingWritten(): WrittenGroup {
  return { stored: null, consumer: null, offsets: new Offsets() }
}

/** Reads all groups, by their ids. `pending` gets everything that belongs to open transactions. */
export async function readGroups(
  log: AsyncIterable<Written<GroupRecord> | EndMarker>,
  pending: PendingOffsets,
): Promise<ReadonlyMap<string, WrittenGroup>> {
  const groups = new Map<string, WrittenGroup>()
  for await (const one of log) {
    if (!('records' in one)) {
      const records = pending.end(one)
      pending.settled(records)
      applyAll(records, groups)
    } else if (one.transaction === null) {
      for (const record of one.records)
        if (record.kind === 'offset')
          pending.writtenOutside(record, groups.get(record.key.group)?.offsets.get(record.key))
      applyAll(one.records, groups)
    } else pending.add(one.transaction, one.records)
  }
  return groups
}

function applyAll(records: readonly GroupRecord[], groups: Map<string, WrittenGroup>): void {
  for (const record of records) {
    const id = record.key.group
    const group = groups.get(id) ?? nothingWritten()
    applyRecord(record, group)
    if (isNothing(group)) groups.delete(id)
    else groups.set(id, group)
  }
}

export function isNothing({ stored, consumer, offsets }: WrittenGroup): boolean {
  return stored === null && consumer === null && offsets.isEmpty
}

export function applyRecord(record: GroupRecord, group: WrittenGroup): void {
  if (record.kind === 'group') group.stored = record.value && storedGroupOf(record.value)
  else if (record.kind !== 'offset') group.consumer = applyConsumerRecord(record, group.consumer)
  else if (record.value === null) group.offsets.delete(record.key)
  else group.offsets.set(record.key, committedOffsetOf(record.value))
}

/** Returns the records from which {@link readGroups} makes the group. */
export function recordsOf(id: string, { stored, consumer, offsets }: WrittenGroup): GroupRecord[] {
  return [
    ...(stored === null ? [] : [groupRecord(id, stored)]),
    ...(consumer === null ? [] : consumerRecordsOf(id, consumer)),
    ...Array.from(offsets, each => offsetRecord(id, each, each)),
  ]
}

/** `stored` null: the record deletes the group. */
export function groupRecord(id: string, stored: StoredGroup | null): GroupRecord {
  return { kind: 'group', key: { group: id }, value: stored && groupValueOf(stored) }
}

/** `committed` null: the record deletes the offset. */
export function offsetRecord(
  group: string,
  { topic, partition }: TopicPartition,
  committed: CommittedOffset | null,
): GroupRecord {
  return { kind: 'offset', key: { group, topic, partition }, value: committed && offsetValueOf(committed) }
}

function offsetValueOf(committed: CommittedOffset): OffsetValue {
  const { offset, exactOffset = offset, leaderEpoch, metadata, time, topicId, expiresAt = -1 } = committed
  const more = { commitTimestamp: time, expireTimestamp: -1, expiresAt, topicId: topicId ?? NO_UUID }
  return { offset: exactOffset, leaderEpoch, metadata, ...more }
}

function committedOffsetOf({ commitTimestamp: time, topicId, ...value }: OffsetValue): CommittedOffset {
  const { offset, leaderEpoch, metadata } = value
  const expiresAt = Math.max(value.expiresAt, value.expireTimestamp)
  return {
    ...offsetFields(offset),
    leaderEpoch,
    metadata,
    time,
    topicId: topicId === NO_UUID ? null : topicId,
    ...(expiresAt < 0 ? {} : { expiresAt }),
  }
}

function groupValueOf({ members, since, ...stored }: StoredGroup): GroupValue {
  return {
    ...stored,
    currentStateTimestamp: since,
    members: members.map(member => ({
      memberId: member.id,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: Buffer.from(member.subscription),
      assignment: Buffer.from(member.assignment),
    })),
  }
}

function storedGroupOf({ members, currentStateTimestamp, ...value }: GroupValue): StoredGroup {
  return {
    ...value,
    since: currentStateTimestamp,
    members: members.map(member => ({
      id: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeout,
      sessionTimeoutMs: member.sessionTimeout,
      subscription: member.subscription,
      assignment: member.assignment,
    })),
  }
}
