// About share groups, and the names of queues, which their coordinators keep too. A coordinator asks the leaders of the partitions.

import { Nullable } from 'dmq-wire/rest/fields'
import Type, { type Static, type TSchema } from 'typebox'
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

/** Each range ends before its second offset. */
const Ranges = Type.Array(Type.Tuple([Offset, Offset]))

/** For each partition of a topic: all from `next` on is unfinished but for `removed`, and before it only `ranges` are. */
export const listUnfinished = idempotent(
  'queue-unfinished',
  Type.Object({ group: Text, topic: Text }),
  Type.Array(
    Type.Object({
      next: Offset,
      removed: Type.Array(Offset),
      ranges: Ranges,
    }),
  ),
)

const Group = Type.Object({ group: Text })

/** Fails if there may be no share group with this name. With `creates` it makes an empty one if there is none. */
export const reserveGroup = idempotent(
  'share-reserve',
  Type.Object({ group: Text, creates: Type.Boolean() }),
  Type.Object({ isNew: Type.Boolean() }),
)

export const deleteShareGroup = idempotent('share-delete', Group, Nothing)

/** `hasConsumed`: an older release has noted records that share consumers have finished. */
export const surveyGroup = idempotent(
  'share-survey',
  Group,
  Type.Object({ topics: Type.Array(Text), members: Type.Array(Text), hasConsumed: Type.Boolean() }),
)

// To the leaders. Each response has an item for each of the request, which is null if the node does not lead that partition.

/** `next`: the first offset that the group has not met; null: it has no state there. */
const position = { group: Text, topicId: Text, partition: Type.Integer(), next: Nullable(Offset) }
const Position = Type.Object(position)
export type GroupPosition = Static<typeof Position>

const LogFacts = Type.Object({
  start: Offset,
  end: Type.Number({ description: 'the group sees the records before this offset' }),
  /** A coordinator of release 0.8 needs it. */
  leaderEpoch: Type.Integer(),
  next: Type.Number({ description: 'where the group goes on' }),
  unmet: Type.Number({ description: 'the number of records from there on' }),
  ageMs: Type.Number({ description: 'of the job at firstAvailable, or else of the record at next' }),
  waitsForTransaction: Type.Boolean(),
  isFull: Type.Boolean(),
  unfinishedMax: Nullable(Type.Number({ description: 'null: the leader has not loaded the group' })),
  letterFault: Nullable(Text),
})
export type LogFacts = Static<typeof LogFacts>

export const inspectLogs = idempotent(
  'queue-inspect',
  Type.Array(Type.Object({ ...position, firstAvailable: Nullable(Offset) })),
  Type.Array(Nullable(LogFacts)),
)
