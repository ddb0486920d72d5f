import { type Affected, topicCount } from '../../shared/metadata/affected.ts'
import type { BrokerStatus } from '../../shared/metadata/broker.ts'
import { type Change, changedCount, changedRowsOf } from '../../shared/metadata/change.ts'
import type { Command } from '../../shared/metadata/command.ts'
import type { Moment } from '../../shared/metadata/decision.ts'
import { keyAsGiven } from '../../shared/metadata/idempotency.ts'
import type { Image } from '../../shared/metadata/image.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import { sentence } from './sentence.ts'

/** A partition as it was before and after a command. */
export type PartitionChange = {
  readonly topic: string
  readonly before: Partition
  readonly after: Partition
}

/** Change of a broker's status: null before it registered, and after it was removed. */
export type StatusChange = {
  readonly brokerId: number
  readonly before: BrokerStatus | null
  readonly after: BrokerStatus | null
  readonly reason: string
}

/** Effect of one command. Lists have only the first items. The others are only counted. */
export type HistoryEntry = {
  readonly version: number
  readonly time: number
  readonly commandType: string
  /** A sentence for people. */
  readonly text: string
  /** Operation, or duty of the controller, that the command came from. Null: nobody said. */
  readonly by: string | null
  /** The principal that asked for it. Absent: nobody who had logged in. */
  readonly who?: string
  readonly idempotencyKey: string | null
  readonly topics: readonly string[]
  readonly topicCount: number
  readonly brokers: readonly number[]
  readonly statuses: readonly StatusChange[]
  readonly partitions: readonly PartitionChange[]
  readonly partitionCount: number
}

/** The detail of one entry is bounded, so that the loss of a large broker costs no more than this. */
export const TOPICS_KEPT = 1_000
export const PARTITIONS_KEPT = 1_000

/** Returns the entry of a command. `image` is still as it was before the changes. `affected`: all topics and brokers that they are about. */
export function entryOf(
  image: Image,
  command: Command,
  changes: readonly Change[],
  affected: Affected,
  { version, time }: Moment,
): HistoryEntry {
  const { partitions, partitionCount } = partitionChanges(image, changes)
  const statuses = statusChanges(image, changes, command)
  const { topics, brokers } = affected

  return {
    version,
    time,
    commandType: command.type,
    text: sentence(command, { image, changes, partitions, partitionCount, statuses }),
    by: command.by ?? null,
    ...(command.who === undefined ? {} : { who: command.who }),
    idempotencyKey: command.idempotency === undefined ? null : keyAsGiven(command.idempotency.key),
    topics: topics.length > TOPICS_KEPT ? topics.slice(0, TOPICS_KEPT) : topics,
    topicCount: topicCount(affected),
    brokers,
    statuses,
    partitions,
    partitionCount,
  }
}

/** Returns a placeholder for a command whose entry could not be made. Only a bug leads here. */
export function untold(
  { type: commandType, by }: Command,
  affected: Affected,
  moment: Moment,
  why: string,
): HistoryEntry {
  return {
    ...moment,
    commandType,
    text: `${commandType}, of which nothing can be told: ${why}`,
    by: by ?? null,
    idempotencyKey: null,
    topics: affected.topics.slice(0, TOPICS_KEPT),
    topicCount: topicCount(affected),
    brokers: affected.brokers,
    statuses: [],
    partitions: [],
    partitionCount: 0,
  }
}

function partitionChanges(
  image: Image,
  changes: readonly Change[],
): { partitions: PartitionChange[]; partitionCount: number } {
  const partitions: PartitionChange[] = []
  for (const [row, after] of changedRowsOf(changes, each => image.partition(each))) {
    if (partitions.length === PARTITIONS_KEPT) break
    const before = image.partition(row)
    partitions.push({ topic: image.topicById(before.topicId)!.name, before, after })
  }
  return { partitions, partitionCount: changedCount(changes) }
}

/** Returns the changes of status. A new registration is one, too; a process that registers again with the same epoch makes none. */
function statusChanges(image: Image, changes: readonly Change[], command: Command): StatusChange[] {
  const statuses: StatusChange[] = []
  for (const change of changes) {
    if (change.kind !== 'brokerSet' && change.kind !== 'brokerRemoved') continue
    const brokerId = change.kind === 'brokerSet' ? change.broker.brokerId : change.brokerId
    const broker = change.kind === 'brokerSet' ? change.broker : null
    const was = image.broker(brokerId)
    if (was?.status === broker?.status && was?.brokerEpoch === broker?.brokerEpoch) continue
    const reason = broker?.statusReason ?? `${command.by ?? 'it'} removed it`
    statuses.push({ brokerId, before: was?.status ?? null, after: broker?.status ?? null, reason })
  }
  return statuses
}
