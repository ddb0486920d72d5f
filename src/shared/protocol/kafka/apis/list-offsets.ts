import { i8, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api, inEachPartition } from './api.ts'

/** Values that stand in place of a timestamp. */
export const LATEST = -1
export const EARLIEST = -2
export const MAX_TIMESTAMP = -3
export const EARLIEST_LOCAL = -4
export const LATEST_TIERED = -5
export const EARLIEST_PENDING_UPLOAD = -6

/** Finds the offset of the first record since a time, or of an end of the log. */
export const listOffsets = api({
  key: 2,
  name: 'ListOffsets',
  versions: [1, 11],
  flexible: 6,
  request: {
    replicaId: i32,
    isolationLevel: i8.since(2),
    topics: list(
      struct({
        name: text,
        partitions: list(
          struct({ partitionIndex: i32, currentLeaderEpoch: i32.since(4).or(-1), timestamp: i64 }),
        ),
      }),
    ),
    timeoutMs: i32.since(10),
  },
  response: {
    throttleTimeMs: i32.since(2),
    topics: list(
      struct({
        name: text,
        partitions: list(
          struct({
            partitionIndex: i32,
            errorCode: i16,
            timestamp: i64.or(-1),
            offset: i64.or(-1),
            leaderEpoch: i32.since(4).or(-1),
          }),
        ),
      }),
    ),
  },
  refuse: ({ topics }, { errorCode }) => ({ topics: inEachPartition(topics, { errorCode, timestamp: -1 }) }),
})
