import { bool, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Gives topics more partitions. `count` is the new total. */
export const createPartitions = api({
  key: 37,
  name: 'CreatePartitions',
  versions: [0, 3],
  flexible: 2,
  request: {
    topics: list(
      struct({ name: text, count: i32, assignments: list(struct({ brokerIds: list(i32) })).nullable() }),
    ),
    timeoutMs: i32,
    validateOnly: bool,
  },
  response: {
    throttleTimeMs: i32,
    results: list(struct({ name: text, errorCode: i16, errorMessage: text.nullable() })),
  },
  refuse: ({ topics }, error) => ({ results: topics.map(({ name }) => ({ name, ...error })) }),
})
