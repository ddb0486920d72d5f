import { closed, described, Id, Nullable, Text, Time } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'
import { LogEndFields, LogTraces } from './log-traces.ts'
import { CompactionDelaySchema } from './storage-health.ts'

/** Content of the partition logs of a cluster. Only storage nodes know it: they are asked whenever a client wants to know. */
const PartitionName = { topic: Text(249), partition: Id }
const Offset = Type.Integer()
const Bytes = Type.Integer()

export const LOGS_MAX = 1_000
export const LogsBody = Type.Object(
  { partitions: Type.Array(Type.Object(PartitionName, closed), { maxItems: LOGS_MAX }) },
  closed,
)

const LogSize = {
  startOffset: described(Offset, 'the log start offset: the first offset that can be read'),
  endOffset: Type.Integer({ description: 'the offset after the last committed record' }),
  bytes: described(Bytes, 'the size of the log'),
  lastRecordAt: Nullable(
    described(Time, 'the time of its last record, in epoch milliseconds; null: there is none'),
  ),
  localStartOffset: Type.Optional(
    Type.Integer({ description: 'of a tiered partition: the first offset on the disk of its leader' }),
  ),
  remoteEndOffset: Type.Optional(
    Type.Integer({ description: 'the offset after the last record in the bucket' }),
  ),
  remoteBytes: Type.Optional(described(Bytes, 'of a tiered partition: its size in the bucket')),
  uploadLagBytes: Type.Optional(
    Type.Integer({ description: 'committed bytes that are not in the bucket yet' }),
  ),
  records: Type.Optional(
    Nullable(Type.Integer({ description: 'those that consumers get; null: not known now' })),
  ),
}
const Behind = Type.Object({
  brokerId: Id,
  bytesLeft: Type.Integer({ description: 'bytes that it still has to copy, roughly' }),
})

const LostTransaction = Type.Object(
  { producerId: Type.Integer(), firstOffset: Offset },
  { description: 'a transaction whose outcome nobody knows' },
)
export type LostTransactionView = Static<typeof LostTransaction>

export const LostTransactionParams = Type.Object({
  name: Text(249),
  id: Id,
  firstOffset: Type.Integer({ minimum: 0, description: 'the offset of the first record of the transaction' }),
})
export const OutcomeBody = Type.Object({ commit: Type.Boolean({ description: 'false: abort' }) }, closed)

/** Logs of the partitions that the storage node leads. */
export const LogsAnswer = Type.Object({
  logs: Type.Array(
    Type.Object({
      ...PartitionName,
      ...LogSize,
      behind: Type.Array(Behind),
      lostTransactions: Type.Optional(Type.Array(LostTransaction)),
      isDamaged: Type.Optional(Type.Boolean()),
      compactionDelay: Type.Optional(CompactionDelaySchema),
    }),
  ),
})
export type LogsAnswer = Static<typeof LogsAnswer>

export const LogEndsAnswer = Type.Object({
  logs: Type.Array(Type.Object({ ...PartitionName, ...LogEndFields })),
  traces: Type.Optional(LogTraces),
})
export type LogEndsAnswer = Static<typeof LogEndsAnswer>

export const TopicLogs = Type.Object({
  partitions: Type.Array(
    Type.Object({ partition: described(Id, 'the number of the partition'), ...LogSize }),
    {
      description: 'those whose leaders have answered',
    },
  ),
})
export type TopicLogs = Static<typeof TopicLogs>

export const CopyList = Type.Object({
  copies: Type.Array(
    Type.Object({ ...PartitionName, ...Behind.properties, bytes: Bytes }, { description: 'a new replica' }),
  ),
})
export type CopyList = Static<typeof CopyList>

export const LostRanges = Type.Object({
  lost: Type.Array(
    Type.Object({ from: Offset, to: Type.Integer({ description: 'the offset after the last lost record' }) }),
  ),
  tier: Type.Optional(
    Type.Object(
      {
        whyNotLeading: Nullable(
          Type.String({ description: 'what the elected leader waits for in the bucket' }),
        ),
      },
      { description: 'set for a tiered partition' },
    ),
  ),
})
export type LostRanges = Static<typeof LostRanges>

export const KeptLogList = Type.Object({
  logs: Type.Array(
    Type.Object({
      topicId: Type.String(),
      topic: Nullable(Type.String({ description: 'null: the metadata has no such topic' })),
      partition: Id,
      startOffset: Offset,
      endOffset: Offset,
      bytes: Bytes,
    }),
  ),
})
export type KeptLogList = Static<typeof KeptLogList>
