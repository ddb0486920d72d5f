import Type, { type Static } from 'typebox'

/** Messages about consumer groups: to people, and between metadata nodes and the storage nodes that coordinate groups. */
const closed = { additionalProperties: false }
const Offset = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
const Topic = Type.String({ minLength: 1, maxLength: 249 })
const Partition = Type.Integer({ minimum: 0, maximum: 1_000_000 })
const Nullable = <T extends Type.TSchema>(type: T) => Type.Union([type, Type.Null()])

export const GroupParams = Type.Object({ groupId: Type.String({ minLength: 1, maxLength: 1_000 }) })

export const GroupRow = Type.Object({
  groupId: Type.String(),
  state: Type.String(),
  protocolType: Type.String({ description: 'share for a share group' }),
  members: Type.Integer(),
  coordinator: Type.Integer({ description: 'the broker that coordinates the group' }),
})
export type GroupRow = Static<typeof GroupRow>

/** Brokers that did not answer. What they coordinate is missing in the list. */
export const Silent = Type.Optional(
  Type.Array(Type.Integer(), { description: 'brokers that did not answer' }),
)

export const GroupList = Type.Object({ groups: Type.Array(GroupRow), silent: Silent })
export type GroupList = Static<typeof GroupList>

const Member = Type.Object({
  memberId: Type.String(),
  instanceId: Nullable(Type.String()),
  clientId: Type.String(),
  host: Type.String(),
  isAwaited: Type.Boolean({ description: 'a rebalance is under way, and waits for this member' }),
  assignment: Type.Array(Type.Object({ topic: Type.String(), partitions: Type.Array(Type.Integer()) })),
})

const count = (description: string) => Type.Integer({ description })

export const SharePartition = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  available: count('records that a consumer can get now'),
  running: count('records that a consumer has acquired'),
  waiting: count('records in a backoff'),
  blocked: count('records that wait for their key'),
  dying: count('records whose dead letters are not written yet'),
  lag: count('all of these'),
  deleted: count('records that were deleted before the group had finished them, since its last reset'),
  oldestAvailableMs: count('the age of the oldest available record; 0: there is none'),
  start: Nullable(count('the first offset that is not finished')),
  end: Nullable(count('null: no leader answers, and the records that nobody has fetched are not counted')),
  unfinished: count('records that the group has met and not finished; they take memory'),
  unfinishedMax: count('with this number of them, the partition hands out no new record'),
  waitsForTransaction: Type.Boolean({ description: 'an open transaction holds records back' }),
  letterFault: Nullable(Type.String({ description: 'why dead letters are not written' })),
})
export type SharePartition = Static<typeof SharePartition>

/** A group, as its coordinator knows it. */
export const GroupAnswer = Type.Object({
  groupId: Type.String(),
  state: Type.String(),
  protocolType: Type.String(),
  protocol: Type.String(),
  generation: Type.Integer(),
  coordinator: Type.Integer(),
  members: Type.Array(Member),
  offsets: Type.Array(
    Type.Object({
      topic: Topic,
      partition: Partition,
      offset: Offset,
      metadata: Type.String(),
      committedAt: Type.Integer(),
    }),
  ),
  share: Type.Optional(
    Type.Object(
      { partitions: Type.Array(SharePartition) },
      { description: 'of a share group, which commits no offsets' },
    ),
  ),
})
export type GroupAnswer = Static<typeof GroupAnswer>

/** A position in a partition: before its first record, after its last, or at the first record since a time. */
const Place = Type.Union([
  Type.Literal('earliest'),
  Type.Literal('latest'),
  Type.Integer({ description: 'epoch milliseconds' }),
])
export type Place = Static<typeof Place>

const WaitsForTransaction = Type.Optional(
  Type.Boolean({ description: 'the next record belongs to an open transaction' }),
)

export const PositionsBody = Type.Object(
  {
    partitions: Type.Array(
      Type.Object(
        { topic: Topic, partition: Partition, offset: Type.Optional(Offset), to: Type.Optional(Place) },
        closed,
      ),
      { maxItems: 10_000 },
    ),
  },
  closed,
)
export const PositionsAnswer = Type.Object({
  positions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      start: Type.Integer(),
      end: Type.Integer(),
      ageMs: Type.Integer({
        description: 'since the first record behind the offset was made; 0: there is none',
      }),
      to: Nullable(Type.Integer()),
      offset: Type.Optional(Type.Integer({ description: 'as it was asked' })),
      lag: Type.Optional(
        Type.Integer({ description: 'records that a consumer at that offset has still to get' }),
      ),
      next: Type.Optional(
        Type.Integer({ description: 'the offset of the first of them; the end if there is none' }),
      ),
      retentionMs: Type.Optional(Type.Number({ description: 'the age at which that record may be deleted' })),
      uncountedMs: Type.Optional(
        Type.Number({ description: 'its age when it arrived, which that limit leaves out' }),
      ),
      retentionBytesUsed: Type.Optional(
        Type.Number({ description: 'the bytes from that record on, as a share of retention.bytes' }),
      ),
      missedReads: Type.Optional(
        Type.Array(Type.Object({ from: Type.Integer(), to: Type.Integer() }), {
          description: 'recent fetches from an offset, at a time when the log began only at a later one',
        }),
      ),
      waitsForTransaction: WaitsForTransaction,
    }),
  ),
})
export type PositionsAnswer = Static<typeof PositionsAnswer>

export const RetentionUsed = Type.Optional(
  Nullable(
    Type.Number({
      description:
        'how near the oldest unread record is to its deletion: the larger share of retention.ms or retention.bytes. From 1 on it may be deleted',
    }),
  ),
)
export const LostOffsets = Type.Optional(
  Nullable(Type.Integer({ description: 'offsets that were deleted before the group had read them' })),
)

const Loss = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  offsets: Type.Integer({ description: 'that were deleted before the group had read them' }),
  skippedAt: Nullable(
    Type.Integer({
      description:
        'when its consumers last went on behind them, within the last hour; null: its committed offset is still before the first record',
    }),
  ),
})
export type Loss = Static<typeof Loss>

/** A group, and how far it lags behind. The end of a partition without a leader is not known. */
export const GroupView = Type.Object({
  ...GroupAnswer.properties,
  lag: Type.Optional(
    Nullable(Type.Integer({ description: 'of all its offsets; null: it has none, or one is not known' })),
  ),
  lagMs: Type.Optional(Nullable(Type.Integer({ description: 'the largest of all its offsets' }))),
  retentionUsed: RetentionUsed,
  lostOffsets: LostOffsets,
  losses: Type.Optional(Type.Array(Loss, { description: 'the partitions of `lostOffsets`' })),
  uncommitted: Type.Optional(
    Type.Array(Type.String(), {
      description: 'the partitions of its topics that have no commit, such as orders-1',
    }),
  ),
  offsets: Type.Array(
    Type.Object({
      ...GroupAnswer.properties.offsets.items.properties,
      end: Nullable(Type.Integer()),
      lag: Nullable(
        Type.Integer({ description: 'records that are not committed, without markers and aborted records' }),
      ),
      lagMs: Nullable(Type.Integer({ description: 'since the first of them was made' })),
      retentionUsed: RetentionUsed,
      waitsForTransaction: WaitsForTransaction,
    }),
  ),
})
export type GroupView = Static<typeof GroupView>

export const CommitBody = Type.Object(
  {
    offsets: Type.Array(Type.Object({ topic: Topic, partition: Partition, offset: Offset }, closed), {
      maxItems: 10_000,
    }),
  },
  closed,
)

export const ResetBody = Type.Object(
  {
    to: Type.Optional(
      Type.Union(
        [
          Type.Literal('earliest'),
          Type.Literal('latest'),
          Offset,
          Type.String({
            pattern: '^[0-9]{4}-',
            maxLength: 40,
            description: 'a time, as 2026-12-24T18:00:00Z',
          }),
        ],
        { description: 'an end of the partition, an offset, or a time; default: what is committed' },
      ),
    ),
    shift: Type.Optional(
      Type.Integer({
        minimum: -Number.MAX_SAFE_INTEGER,
        maximum: Number.MAX_SAFE_INTEGER,
        description: 'records to go on from there; negative: back',
      }),
    ),
    topics: Type.Optional(
      Type.Array(Topic, {
        maxItems: 1_000,
        description:
          'names, or some partitions as orders:0,3; default: all partitions of the topics that it has read. A new group needs them',
      }),
    ),
    offsets: Type.Optional(
      Type.Array(Type.Object({ topic: Topic, partition: Partition, offset: Offset }, closed), {
        minItems: 1,
        maxItems: 10_000,
        description: 'in place of all the above: exactly these, as a dry run has shown them',
      }),
    ),
    dryRun: Type.Optional(Type.Boolean()),
  },
  closed,
)
export type ResetBody = Static<typeof ResetBody>
export const ResetAnswer = Type.Object({
  offsets: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      before: Nullable(Type.Integer()),
      after: Type.Integer(),
    }),
  ),
  isNew: Type.Optional(Type.Boolean({ description: 'the group did not exist, and the reset creates it' })),
})
export type ResetAnswer = Static<typeof ResetAnswer>
