// What a storage node knows of a partition after a restore or a recovery, beyond the end of its replica.

import { closed, Id, Nullable, Text } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'

const Offset = Type.Integer({ minimum: 0 })
const PartitionName = { topic: Text(249), partition: Id }

export const LogEndFields = {
  end: Offset,
  epoch: Nullable(Type.Integer({ description: 'the leader epoch of the last record; null: not known' })),
}
const LogEnd = Type.Object(LogEndFields)
export type LogEnd = Static<typeof LogEnd>

const DeletedLog = Type.Object(
  {
    start: Offset,
    ...LogEndFields,
    epochStart: Type.Integer({ description: 'the first offset of that epoch' }),
    inSyncFrom: Type.Record(Type.String(), Offset, {
      description: 'by broker id: the offset since which that replica had been in sync without a break',
    }),
  },
  { description: 'the committed records of a log that this node has deleted' },
)
export type DeletedLog = Static<typeof DeletedLog>

const LogTrace = Type.Object({
  ...PartitionName,
  kept: Type.Optional(Type.Object(LogEndFields, { description: 'a kept log, which belongs to no replica' })),
  deleted: Type.Optional(DeletedLog),
  wasReplica: Type.Optional(
    Type.Boolean({ description: "by the disk's own metadata, where the recovered one differs" }),
  ),
  search: Type.Optional(
    Type.Object(
      {
        end: Type.Integer({ description: 'the offset that was looked for' }),
        fault: Nullable(Type.String({ description: 'null: the log has all that the bucket has of it' })),
      },
      { description: 'the last search in the bucket for records behind the end of the log' },
    ),
  ),
})
export type LogTrace = Static<typeof LogTrace>

export const LogTraces = Type.Object(
  {
    recoveredAt: Nullable(
      Type.Number({
        description: 'of the metadata that all its logs follow; null: they are about to follow it',
      }),
    ),
    isBlank: Type.Boolean({ description: 'true: its data directory was empty at that recovery' }),
    partitions: Type.Array(LogTrace),
  },
  { description: 'a broker that keeps no records leaves it out' },
)
export type LogTraces = Static<typeof LogTraces>

export const SEARCHES_MAX = 1_000
export const BucketSearchBody = Type.Object(
  {
    partitions: Type.Array(Type.Object({ ...PartitionName, end: Offset }, closed), {
      maxItems: SEARCHES_MAX,
    }),
  },
  closed,
)

/**
 * True if a log has records that the other lacks: its last record is of a later leader epoch, or it is longer (KIP-966, unclean
 * recovery). A log that began at its leader's log start offset knows no epoch, and goes by its end.
 */
export function goesFurther(one: LogEnd, other: LogEnd): boolean {
  return one.epoch === null || other.epoch === null || one.epoch === other.epoch
    ? one.end > other.end
    : one.epoch > other.epoch
}
