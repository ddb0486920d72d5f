import { i16, i32, i64, list, struct, text } from '../fields.ts'
import { api, inEachPartition } from './api.ts'

/** Deletes the records before given offsets; -1: all that are committed. */
export const deleteRecords = api({
  key: 21,
  name: 'DeleteRecords',
  versions: [0, 2],
  flexible: 2,
  request: {
    topics: list(struct({ name: text, partitions: list(struct({ partitionIndex: i32, offset: i64 })) })),
    timeoutMs: i32,
  },
  response: {
    throttleTimeMs: i32,
    topics: list(
      struct({
        name: text,
        partitions: list(struct({ partitionIndex: i32, lowWatermark: i64, errorCode: i16 })),
      }),
    ),
  },
  refuse: ({ topics }, { errorCode }) => ({
    topics: inEachPartition(topics, { errorCode, lowWatermark: -1 }),
  }),
})
