import { i16, i32, i64, list, struct, text } from '../fields.ts'
import { api, inEachPartition } from './api.ts'

/** Returns the end of a leader epoch. A client that has read further has read records that were lost. */
export const offsetForLeaderEpoch = api({
  key: 23,
  name: 'OffsetForLeaderEpoch',
  versions: [2, 4],
  flexible: 4,
  request: {
    replicaId: i32.since(3).or(-2),
    topics: list(
      struct({
        name: text,
        partitions: list(struct({ partition: i32, currentLeaderEpoch: i32.or(-1), leaderEpoch: i32 })),
      }),
    ),
  },
  response: {
    throttleTimeMs: i32,
    topics: list(
      struct({
        name: text,
        partitions: list(
          struct({ errorCode: i16, partition: i32, leaderEpoch: i32.or(-1), endOffset: i64.or(-1) }),
        ),
      }),
    ),
  },
  refuse: ({ topics }, { errorCode }) => ({
    topics: inEachPartition(topics, { errorCode, leaderEpoch: -1 }),
  }),
})
