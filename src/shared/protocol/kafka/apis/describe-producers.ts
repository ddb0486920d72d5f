import { i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Idempotent producers that a partition remembers, and their open transactions. */
export const describeProducers = api({
  key: 61,
  name: 'DescribeProducers',
  versions: [0, 0],
  flexible: 0,
  request: { topics: list(struct({ name: text, partitionIndexes: list(i32) })) },
  response: {
    throttleTimeMs: i32,
    topics: list(
      struct({
        name: text,
        partitions: list(
          struct({
            partitionIndex: i32,
            errorCode: i16,
            errorMessage: text.nullable().or(null),
            activeProducers: list(
              struct({
                producerId: i64,
                producerEpoch: i32,
                lastSequence: i32,
                lastTimestamp: i64,
                coordinatorEpoch: i32,
                currentTxnStartOffset: i64,
              }),
            ),
          }),
        ),
      }),
    ),
  },
  refuse: ({ topics }, error) => ({
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, ...error })),
    })),
  }),
})
