// From the leader of a queue to the leaders of its topic, about what its share group has left there.

import { QUEUES_SUBSCRIBE } from '../../metadata/features.ts'
import { bool, bytes, i32, i64, list, oneOf, optional, struct, text, uuid } from '../kafka/fields.ts'
import { binaryMessage } from './message.ts'

/**
 * Lists up to `max` unfinished records from the offset `from` on. `takenInEnd` and `round` are what the `schedule` knows of its intake;
 * -1: nothing. With `forgets`, the group drops them in place of that.
 */
export const listOldRecords = binaryMessage({
  name: 'migration-records',
  version: 0,
  since: QUEUES_SUBSCRIBE,
  isIdempotent: true,
  request: {
    group: text,
    schedule: uuid,
    round: i64,
    max: i32,
    forgets: bool,
    partitions: list(struct({ topicId: uuid, partition: i32, from: i64, takenInEnd: i64 })),
  },
  response: {
    // The group has met the records before `next`; -1: that is not known now. `end`: of the log. The list is whole up to `listedEnd`.
    partitions: list(
      struct({
        next: i64,
        end: i64,
        dying: i32,
        removed: list(i64),
        listedEnd: i64,
        records: list(
          struct({
            offset: i64,
            state: oneOf(['waiting', 'redriven']),
            attempts: i32,
            dueAt: i64,
            reason: text,
          }),
        ),
      }),
    ),
  },
})

/** `lost`: the log no longer has the record. `accepted`: by a share consumer. `finished`: the group is done with it, and does not know why. */
const RECORD_FATES = ['unknown', 'waiting', 'running', 'finished', 'dead', 'lost', 'accepted'] as const

/** `run`: the one that the record must be; empty: any. */
export const inspectRecords = binaryMessage({
  name: 'migration-fates',
  version: 0,
  since: QUEUES_SUBSCRIBE,
  isIdempotent: true,
  request: { group: text, records: list(struct({ topicId: uuid, partition: i32, offset: i64, run: text })) },
  response: { results: list(struct({ fate: oneOf(RECORD_FATES), lockedUntil: i64 })) },
})

/**
 * To the leader of a topic's schedule: the next repeating jobs and markers of a queue behind the offset `after`. Those up to `storedUpTo` are
 * deleted, and not sent. `end`: the last offset of the page; -1: there are no more. `hasStatuses`: of unfinished jobs.
 */
export const handOverRecords = binaryMessage({
  name: 'migration-hand-over',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid, queue: text, after: i64, storedUpTo: i64 },
  response: {
    page: optional(
      struct({
        end: i64,
        hasStatuses: bool,
        records: list(
          struct({
            key: bytes,
            value: bytes.nullable(),
            headers: list(struct({ name: bytes, value: bytes.nullable() })),
          }),
        ),
      }),
    ),
  },
})
