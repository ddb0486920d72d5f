import { i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Deletes the offsets of a group in some partitions. */
export const offsetDelete = api({
  key: 47,
  name: 'OffsetDelete',
  versions: [0, 0],
  flexible: 1,
  request: {
    groupId: text,
    topics: list(struct({ name: text, partitions: list(struct({ partitionIndex: i32 })) })),
  },
  response: {
    errorCode: i16,
    throttleTimeMs: i32,
    topics: list(struct({ name: text, partitions: list(struct({ partitionIndex: i32, errorCode: i16 })) })),
  },
})
