import type {
  ConsumerMemberValue,
  GroupRecord,
  HoldingValue,
} from '../../../shared/protocol/kafka/group-records.ts'
import type { Change } from '../../groups/consumer/changes.ts'
import {
  type ConsumerDetails,
  type Holding,
  NEW_HOLDING,
  NO_DETAILS,
} from '../../groups/consumer/consumer-member.ts'
import type { StoredConsumerGroup, StoredConsumerMember } from '../../groups/consumer/messages.ts'
import { NO_PARTITIONS, type Partitions, partitionsOf } from '../../groups/consumer/partitions.ts'

/** State of a group in the log, if the coordinator assigns its partitions. */
export type WrittenConsumerGroup = StoredConsumerGroup & {
  epoch: number
  /** Start of the epoch, in epoch milliseconds. */
  since: number
  readonly members: Map<string, StoredConsumerMember>
}

export type ConsumerRecord = Exclude<GroupRecord, { kind: 'offset' | 'group' }>

type WireList = readonly { readonly topicId: string; readonly partitions: readonly number[] }[]

/** `since`: now, in epoch milliseconds. */
export function consumerRecord(
  group: string,
  { part, memberId, value }: Change,
  since: number,
): ConsumerRecord {
  const key = { group, memberId }
  if (part === 'group') return { kind: 'consumerGroup', key: { group }, value: value && { ...value, since } }
  if (part === 'member') return { kind: 'consumerMember', key, value: value && memberValueOf(value) }
  if (part === 'target')
    return { kind: 'target', key, value: value && { topicPartitions: wireListOf(value) } }
  return { kind: 'holding', key, value: value && holdingValueOf(value) }
}

/** Applies a record. Returns the group after it; null: nothing is left of it. */
export function applyConsumerRecord(
  record: ConsumerRecord,
  known: WrittenConsumerGroup | null,
): WrittenConsumerGroup | null {
  const group = known ?? { epoch: 0, since: 0, members: new Map() }
  if (record.kind === 'consumerGroup') return record.value && { ...group, ...record.value }
  const { memberId } = record.key
  if (record.value === null) group.members.delete(memberId)
  else group.members.set(memberId, { ...(group.members.get(memberId) ?? NOBODY), ...partOf(record) })
  return known === null && group.members.size === 0 ? null : group
}

/** Stands for the parts of a member that are not written. */
const NOBODY: StoredConsumerMember = { details: NO_DETAILS, target: NO_PARTITIONS, holding: NEW_HOLDING }

function partOf(record: Exclude<ConsumerRecord, { kind: 'consumerGroup' }>): Partial<StoredConsumerMember> {
  if (record.kind === 'consumerMember') return { details: detailsOf(record.value!) }
  if (record.kind === 'target') return { target: readList(record.value!.topicPartitions) }
  return { holding: holdingOf(record.value!) }
}

export function consumerRecordsOf(
  group: string,
  { epoch, since, members }: WrittenConsumerGroup,
): ConsumerRecord[] {
  const parts = Array.from(members, ([memberId, { details, target, holding }]): Change[] => [
    { part: 'member', memberId, value: details },
    { part: 'target', memberId, value: target },
    { part: 'holding', memberId, value: holding },
  ])
  const all: Change[] = [{ part: 'group', memberId: '', value: { epoch } }, ...parts.flat()]
  return all.map(change => consumerRecord(group, change, since))
}

/** Returns the records that delete the group, with all of its members. */
export function consumerTombstones(group: string, written: WrittenConsumerGroup | null): ConsumerRecord[] {
  return written === null
    ? []
    : consumerRecordsOf(group, written)
        .reverse()
        .map(record => ({ ...record, value: null }))
}

function memberValueOf({
  topicNames,
  pattern,
  assignor,
  classic,
  ...same
}: ConsumerDetails): ConsumerMemberValue {
  return {
    ...same,
    subscribedTopicNames: topicNames,
    subscribedTopicRegex: pattern,
    serverAssignor: assignor,
    classicMemberMetadata: classic && {
      sessionTimeoutMs: classic.sessionTimeoutMs,
      supportedProtocols: classic.protocols.map(({ name, metadata }) => ({
        name,
        metadata: Buffer.from(metadata),
      })),
    },
  }
}

function detailsOf(value: ConsumerMemberValue): ConsumerDetails {
  const { subscribedTopicNames, subscribedTopicRegex, serverAssignor, classicMemberMetadata, ...same } = value
  const classic = classicMemberMetadata && {
    sessionTimeoutMs: classicMemberMetadata.sessionTimeoutMs,
    protocols: classicMemberMetadata.supportedProtocols,
  }

  return {
    ...same,
    topicNames: subscribedTopicNames,
    pattern: subscribedTopicRegex,
    assignor: serverAssignor,
    classic,
  }
}

/** Kafka's `MemberState`. */
const STABLE = 0
const UNREVOKED_PARTITIONS = 1

function holdingValueOf({ epoch, previousEpoch, assigned, revoking }: Holding): HoldingValue {
  return {
    memberEpoch: epoch,
    previousMemberEpoch: previousEpoch,
    state: revoking.size > 0 ? UNREVOKED_PARTITIONS : STABLE,
    assignedPartitions: wireListOf(assigned),
    partitionsPendingRevocation: wireListOf(revoking),
  }
}

function holdingOf(value: HoldingValue): Holding {
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    assigned: readList(value.assignedPartitions),
    revoking: readList(value.partitionsPendingRevocation),
  }
}

export function wireListOf(partitions: Partitions): WireList {
  return Array.from(partitions, ([topicId, some]) => ({
    topicId,
    partitions: [...some].sort((a, b) => a - b),
  }))
}

export function readList(list: WireList): Partitions {
  return partitionsOf(list.map(({ topicId, partitions }) => [topicId, partitions]))
}
