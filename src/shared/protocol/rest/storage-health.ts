import { type Static, Type } from 'typebox'
import { Check } from 'typebox/value'
import { ForeignNodeList } from './node-schemas.ts'

/** Partitions and topics that a report names, at most. */
export const NAMED_IN_HEALTH = 5

const Short = Type.String({ maxLength: 1_000 })
const Some = { maxItems: NAMED_IN_HEALTH }

export const CompactionDelaySchema = Type.Object({
  kind: Type.String({ description: 'failed, transaction, replicas or queue' }),
  reason: Short,
  since: Type.Number({ description: 'epoch milliseconds' }),
})
export type CompactionDelayView = Static<typeof CompactionDelaySchema>

/** The first few partitions of `count`, with the cause of the first. */
const PartitionsFault = Type.Object({
  count: Type.Integer(),
  partitions: Type.Array(Short, Some),
  reason: Short,
  since: Type.Number(),
})

/** What a storage node says of its records in each heartbeat, as `health.records`. All that is well is left out. */
const StorageHealth = Type.Object({
  fault: Type.Optional(Type.Object({ reason: Short, copies: Type.Boolean() })),
  filling: Type.Optional(
    Type.Object({
      fullInMs: Type.Number(),
      topics: Type.Array(Type.Object({ topic: Short, bytesPerSecond: Type.Number() }), Some),
    }),
  ),
  /** While the disk is nearly full: the topics that take most of it. `queue`: it has the jobs or the dead letters of that one. */
  largest: Type.Optional(
    Type.Array(Type.Object({ topic: Short, bytes: Type.Number(), queue: Type.Optional(Short) }), Some),
  ),
  /** Set from 30 days before a certificate of the node expires: that time. */
  certificateExpiresAt: Type.Optional(Type.Integer({ minimum: 0, maximum: 2 ** 48 })),
  strangers: Type.Optional(ForeignNodeList),
  /** `inBucket`: those of `partitions` whose records the bucket has lost. */
  damaged: Type.Optional(
    Type.Object({
      count: Type.Integer(),
      partitions: Type.Array(Short, Some),
      inBucket: Type.Optional(Type.Array(Short, Some)),
    }),
  ),
  /** Partitions for which tiered storage fails, with the cause of the first, and the bytes that wait for their upload. */
  tier: Type.Optional(
    Type.Object({
      count: Type.Integer(),
      partitions: Type.Array(Short, Some),
      reason: Short,
      since: Type.Number(),
      lagBytes: Type.Number(),
      localBytes: Type.Number(),
      remoteBytes: Type.Number(),
    }),
  ),
  /** Partitions that this node is to lead, and cannot before it has got something from the bucket. */
  waitsForBucket: Type.Optional(PartitionsFault),
  /** Partitions that this node leads, and whose evicted records it cannot read. */
  outOfReach: Type.Optional(PartitionsFault),
  keptLogs: Type.Optional(
    Type.Object({
      count: Type.Integer(),
      logs: Type.Array(Type.Object({ partition: Short, from: Type.Integer(), to: Type.Integer() }), Some),
    }),
  ),
  /** Transactions whose outcome nobody knows. Consumers with `read_committed` wait behind them. */
  lostTransactions: Type.Optional(
    Type.Array(
      Type.Object({ partition: Short, producerId: Type.Integer(), firstOffset: Type.Integer() }),
      Some,
    ),
  ),
  /** Why the objects of a deleted topic stay in the bucket. */
  undeleted: Type.Optional(Type.Object({ reason: Short, since: Type.Number() })),
  /** In a clone: what its original has uploaded after the snapshot, in the partitions that this node leads. */
  newer: Type.Optional(Type.Object({ objects: Type.Integer(), bytes: Type.Number() })),
  delayed: Type.Optional(
    Type.Array(Type.Object({ partition: Short, ...CompactionDelaySchema.properties }), Some),
  ),
})
export type StorageHealth = Static<typeof StorageHealth>

/** Null: the heartbeat says nothing of it. Any client may send any `health`. */
export function storageHealthIn(health: Readonly<Record<string, unknown>> | undefined): StorageHealth | null {
  return Check(StorageHealth, health?.records) ? (health!.records as StorageHealth) : null
}
