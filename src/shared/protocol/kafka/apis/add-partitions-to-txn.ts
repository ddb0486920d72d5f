import { bool, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const topics = list(struct({ name: text, partitions: list(i32) }))
const results = list(
  struct({
    name: text,
    partitions: list(struct({ partitionIndex: i32, errorCode: i16 })),
  }),
)

/** Clients speak versions up to 3. Brokers ask with {@link VERIFY_VERSION} whether partitions are in a transaction (KIP-890). */
export const addPartitionsToTxn = api({
  key: 24,
  name: 'AddPartitionsToTxn',
  versions: [0, 5],
  flexible: 3,
  request: {
    transactions: list(
      struct({
        transactionalId: text,
        producerId: i64,
        producerEpoch: i16,
        verifyOnly: bool,
        topics,
      }),
    ).since(4),
    transactionalId: text.until(3),
    producerId: i64.until(3),
    producerEpoch: i16.until(3),
    topics: topics.until(3),
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16.since(4),
    transactions: list(struct({ transactionalId: text, topics: results })).since(4),
    topics: results.until(3),
  },
  refuse: ({ topics }, { errorCode }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(partitionIndex => ({ partitionIndex, errorCode })),
    })),
  }),
})
export const VERIFY_VERSION = 4
