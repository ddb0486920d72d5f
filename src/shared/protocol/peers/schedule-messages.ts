// To the leader of a schedule.

import Type from 'typebox'
import { bytes, i8, i32, i64, list, optional, struct, text, uuid } from '../kafka/fields.ts'
import { Nullable } from '../rest/fields.ts'
import { binaryMessage, jsonMessage, type ResponseIn } from './message.ts'

const content = bytes.nullable()

/** Asks for the state of a schedule, with the job of an id, or else with the `limit` next ones. `schedule` null: not now. */
export const showSchedule = binaryMessage({
  name: 'schedule-show',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, id: content, limit: i32 },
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
            headers: list(struct({ name: bytes, value: content })),
          }),
        ),
      }),
    ),
  },
})

/** Gives a delayed job another time. `result` is an index into `MOVE_RESULTS`. A version is an end offset of the schedule; -1: any. */
export const moveScheduledJob = binaryMessage({
  name: 'schedule-move',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, id: bytes, dueAt: i64, version: i64.or(-1).tagged(0, 0).omissible() },
  response: { result: i8, version: i64.tagged(0, 0) },
})

export type ShownSchedule = NonNullable<ResponseIn<typeof showSchedule>['schedule']>

/** Deletes all records of a schedule; its leader then forgets their jobs. Null: not now. */
export const clearSchedule = jsonMessage({
  name: 'schedule-clear',
  version: 0,
  isIdempotent: true,
  request: Type.Object({ topicId: Type.String() }),
  response: Nullable(Type.Literal(true)),
})
