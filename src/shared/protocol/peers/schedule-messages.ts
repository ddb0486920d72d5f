// To the leader of a schedule, and from there to the leaders of its target.

import { Nullable } from 'dmq-wire/rest/fields'
import { Content } from 'dmq-wire/rest/record-schemas'
import { RepeatList } from 'dmq-wire/rest/schedule-schemas'
import Type, { type Static } from 'typebox'
import { bool, bytes, i32, i64, list, oneOf, optional, struct, text, uuid } from '../kafka/fields.ts'
import { MOVE_RESULTS, SETTLE_RESULTS } from './job-codes.ts'
import { binaryMessage, jsonMessage, type ResponseIn } from './message.ts'

const content = bytes.nullable()
const headers = list(struct({ name: bytes, value: content }))

/** Asks for the state of a schedule, with the job of an id, or else with the `limit` next ones. `schedule` null: not now. */
export const showSchedule = binaryMessage({
  name: 'schedule-show',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, id: content, limit: i32, onlyRecords: bool.tagged(0, 0).omissible() },
  response: {
    schedule: optional(
      struct({
        count: i32,
        /** -1: there is no job. */
        nextDueAt: i64,
        lateMs: i64,
        fault: text.nullable(),
        refused: list(struct({ key: bytes, reason: text })),
        jobs: list(
          struct({
            id: bytes,
            dueAt: i64,
            scheduledAt: i64,
            key: content,
            value: content,
            headers,
          }),
        ),
        repeating: i32.tagged(0, 0),
        nextRunAt: i64.or(-1).tagged(1, 0),
        skipping: list(text).tagged(2, 0),
        takenIds: i32.tagged(3, 0),
        isFull: bool.tagged(4, 0),
        paused: i32.tagged(6, 0),
        /** The counts of its queue's jobs, as JSON. */
        tracked: text.or('null').tagged(7, 0),
        /** Those of `count` that are records of the topic, and no jobs of a queue. */
        delayedRecords: i32.tagged(10, 0),
        stopped: list(text).tagged(11, 0),
      }),
    ),
  },
})

/** Gives a delayed job another time. A version is an end offset of the schedule; -1: any. */
export const moveScheduledJob = binaryMessage({
  name: 'schedule-move',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, id: bytes, dueAt: i64, version: i64.or(-1).tagged(0, 0).omissible() },
  response: { result: oneOf(MOVE_RESULTS), version: i64.tagged(0, 0) },
})

export type ShownSchedule = NonNullable<ResponseIn<typeof showSchedule>['schedule']>

const Timing = Type.Union([
  Type.Object({ cron: Type.String(), zone: Type.String() }),
  Type.Object({ everyMs: Type.Integer() }),
])

/** `stale`: a client has changed it since the version that the request names. */
const RepeatResult = Type.Enum(['changed', 'unchanged', 'missing', 'stale', 'noRoom', 'unknown'])
export type RepeatResult = Static<typeof RepeatResult>

const namedRepeat = {
  topicId: Type.String(),
  name: Type.String(),
  version: Type.Optional(Type.Integer()),
}
const ChangedRepeat = Type.Object({ result: RepeatResult, version: Type.Integer() })

/** Defines or stops a repeating job, or lets it run now. The response has the present version. */
export const changeRepeat = jsonMessage({
  name: 'schedule-repeat',
  version: 0,
  isIdempotent: true,
  request: Type.Object({
    ...namedRepeat,
    change: Type.Union([
      Type.Object({
        action: Type.Literal('define'),
        timing: Timing,
        overlap: Type.Enum(['skip', 'allow']),
        value: Content,
        headers: Type.Array(Type.Object({ name: Type.String(), value: Content })),
      }),
      Type.Object({ action: Type.Literal('stop') }),
      Type.Object({ action: Type.Literal('runNow'), requestId: Type.String() }),
    ]),
  }),
  response: ChangedRepeat,
})

/** Pauses a repeating job, or resumes it. */
export const pauseRepeat = jsonMessage({
  name: 'schedule-pause',
  version: 0,
  isIdempotent: true,
  request: Type.Object({ ...namedRepeat, change: Type.Object({ action: Type.Enum(['pause', 'resume']) }) }),
  response: ChangedRepeat,
})

/** Null: not now. */
export const listRepeats = jsonMessage({
  name: 'schedule-repeats',
  version: 0,
  isIdempotent: true,
  request: Type.Object({
    topicId: Type.String(),
    name: Type.Optional(Type.String()),
    search: Type.Optional(Type.String()),
    after: Type.Integer(),
    limit: Type.Integer(),
  }),
  response: Nullable(RepeatList),
})

/** `isDone` false: some jobs are left, and it is to be asked again. */
const Cancelled = Type.Object({
  count: Type.Number(),
  isDone: Type.Boolean(),
})
export type Cancelled = Static<typeof Cancelled>

/** Cancels the delayed records of a schedule. False: not now. */
export const cancelAllJobs = jsonMessage({
  name: 'schedule-cancel-all',
  version: 0,
  isIdempotent: true,
  request: Type.Object({ topicId: Type.String() }),
  response: Type.Union([Type.Literal(false), Cancelled]),
})

/** Asks for the high watermark of a partition. -1: the node does not lead it. */
export const showTargetEnd = binaryMessage({
  name: 'schedule-target-end',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, partition: i32 },
  response: { end: i64 },
})

/** Asks for the offset of the only batch of a producer's epoch. If the partition lacks it, that epoch is fenced. */
export const settleBatch = binaryMessage({
  name: 'schedule-settle',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, partition: i32, producerId: i64, producerEpoch: i32, fromOffset: i64 },
  response: { result: oneOf(SETTLE_RESULTS), offset: i64 },
})
