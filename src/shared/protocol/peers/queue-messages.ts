// What operators ask about a queue. Any node asks the coordinator of its group, which asks the leaders of its partitions.

import Type, { type Static, type TSchema } from 'typebox'
import { Nullable } from '../rest/fields.ts'
import { JobList, ShownRecord } from '../rest/letter-schemas.ts'
import { JOB_STATES, QueuePartition, QueueView } from '../rest/queue-view-schemas.ts'
import { jsonMessage } from './message.ts'

const Text = Type.String()
const Offset = Type.Number()
const Nothing = Type.Object({})

function idempotent<Request extends TSchema, Response extends TSchema>(
  name: string,
  request: Request,
  response: Response,
) {
  return jsonMessage({ name, version: 0, isIdempotent: true, request, response })
}

// To the coordinator.

/** `topic`: this one is meant, whether the group exists or not. Left out: those in which it has a state. */
const subject = { group: Text, topic: Type.Optional(Text) }
const Subject = Type.Object(subject)

/** Each range ends before its second offset. */
const Ranges = Type.Array(Type.Tuple([Offset, Offset]))

/** The jobs of a partition that wait for their dead letters. `since`: when the first of them has died. */
const DyingJobs = Type.Object({
  topic: Text,
  partition: Type.Integer(),
  ranges: Ranges,
  since: Type.Number(),
})
export type DyingJobs = Static<typeof DyingJobs>

/** `cursor`: by partition, the offset from which on a subscription has yet to read. Its share group says nothing then. */
export const describeQueue = idempotent(
  'queue-describe',
  Type.Object({ ...subject, cursor: Type.Optional(Type.Array(Offset)) }),
  Type.Object({
    ...Type.Pick(QueueView, ['coordinator', 'isCoordinatorFull', 'workers', 'partitions']).properties,
    dyingJobs: Type.Optional(Type.Array(DyingJobs)),
  }),
)

export const listQueueTopics = idempotent('queue-topics', Subject, Type.Array(Text))

export const listJobs = idempotent(
  'queue-jobs',
  Type.Object({
    ...subject,
    state: Type.Optional(Type.Enum(JOB_STATES)),
    partition: Type.Optional(Type.Integer()),
    from: Offset,
    limit: Type.Integer(),
    topics: Type.Array(Text, { description: 'whose jobs are listed' }),
    readable: Type.Array(Text, { description: 'those of them whose records and reasons are shown' }),
  }),
  Type.Object({
    ...JobList.properties,
    lacks: Type.Optional(
      Type.Enum(['jobs', 'records'], {
        description:
          'a leader was silent: the jobs that no worker has reached are missing, or only the records of the others',
      }),
    ),
  }),
)

/** For each partition of a topic: all from `next` on is unfinished but for `removed`, and before it only `ranges` are. */
export const listUnfinished = idempotent(
  'queue-unfinished',
  Subject,
  Type.Array(
    Type.Object({
      next: Offset,
      removed: Type.Array(Offset),
      ranges: Ranges,
    }),
  ),
)

/** Fails if there may be no such share group. */
export const checkQueue = idempotent('queue-check', Subject, Type.Object({ isNew: Type.Boolean() }))

/** Makes the group if there is none. `movesToEnd`: the partitions that go on at their ends: `none`, the `new` ones without a state, or `all`. */
export const startQueue = idempotent(
  'queue-start',
  Type.Object({ ...subject, movesToEnd: Type.Enum(['none', 'new', 'all']) }),
  Type.Object({
    /** For `all`: the partitions with the jobs that they have lost by that. */
    dropped: Type.Optional(Type.Array(QueuePartition)),
  }),
)

export const deleteQueue = idempotent('queue-delete', Subject, Nothing)

// To the leaders. Each response has an item for each of the request, which is null if the node does not lead that partition.

/** `next`: the first offset that the group has not met; null: it has no state there. */
const position = { group: Text, topicId: Text, partition: Type.Integer(), next: Nullable(Offset) }
const Position = Type.Object(position)
export type GroupPosition = Static<typeof Position>

const LogFacts = Type.Object({
  start: Offset,
  end: Type.Number({ description: 'the group sees the records before this offset' }),
  leaderEpoch: Type.Integer(),
  next: Type.Number({ description: 'where the group goes on' }),
  unmet: Type.Number({ description: 'the number of records from there on' }),
  ageMs: Type.Number({ description: 'of the job at firstAvailable, or else of the record at next' }),
  waitsForTransaction: Type.Boolean(),
  isFull: Type.Boolean(),
  unfinishedMax: Nullable(Type.Number({ description: 'null: the leader has not loaded the group' })),
  letterFault: Nullable(Text),
  idleWorkers: Type.Optional(Type.Array(Text)),
  /** Of an ordered direct queue: the offsets that it may not have taken in. They end with the log, committed or not. */
  backlog: Type.Optional(Type.Object({ first: Offset, end: Offset })),
})
export type LogFacts = Static<typeof LogFacts>

export const inspectLogs = idempotent(
  'queue-inspect',
  Type.Array(Type.Object({ ...position, firstAvailable: Nullable(Offset) })),
  Type.Array(Nullable(LogFacts)),
)

/**
 * Asks for the records at `offsets`, and for the first `unmet` from `next` and `from` on that are not `removed`.
 * A response may end with an offset that has no record: the leader has read enough for one request, and has come so far.
 */
export const peekRecords = idempotent(
  'queue-peek',
  Type.Array(
    Type.Object({
      ...position,
      offsets: Type.Array(Offset),
      from: Offset,
      unmet: Type.Integer(),
      removed: Type.Optional(Type.Array(Offset)),
      /** A leader of release 0.8 goes on to the end without it. */
      mayPause: Type.Literal(true),
    }),
  ),
  Type.Array(Nullable(Type.Array(Type.Tuple([Offset, Nullable(ShownRecord)])))),
)
