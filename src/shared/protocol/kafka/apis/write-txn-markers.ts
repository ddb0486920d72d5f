import { bool, i8, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Tells the leaders of partitions how a transaction has ended. Coordinators send it, and so does `kafka-transactions.sh abort`. */
export const writeTxnMarkers = api({
  key: 27,
  name: 'WriteTxnMarkers',
  versions: [1, 2],
  flexible: 1,
  request: {
    markers: list(
      struct({
        producerId: i64,
        producerEpoch: i16,
        transactionResult: bool,
        topics: list(struct({ name: text, partitionIndexes: list(i32) })),
        coordinatorEpoch: i32,
        transactionVersion: i8.since(2),
      }),
    ),
  },
  response: {
    markers: list(
      struct({
        producerId: i64,
        topics: list(
          struct({ name: text, partitions: list(struct({ partitionIndex: i32, errorCode: i16 })) }),
        ),
      }),
    ),
  },
  refuse: ({ markers }, { errorCode }) => ({
    markers: markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, errorCode })),
      })),
    })),
  }),
})
export const MARKERS_VERSION = 1
