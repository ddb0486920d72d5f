// From the leader of a queue to the leaders of its topic, about what its share group has left there.

import { QUEUES_SUBSCRIBE } from '../../metadata/features.ts'
import { bool, i32, i64, list, oneOf, struct, text, uuid } from '../kafka/fields.ts'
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
        running: i32,
        dying: i32,
        removed: list(i64),
        listedEnd: i64,
        records: list(
          struct({
            offset: i64,
            state: oneOf(['waiting', 'redriven', 'running']),
            attempts: i32,
            dueAt: i64,
            reason: text,
          }),
        ),
      }),
    ),
  },
})
