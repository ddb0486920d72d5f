import { i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Transactions that a broker coordinates. */
export const describeTransactions = api({
  key: 65,
  name: 'DescribeTransactions',
  versions: [0, 0],
  flexible: 0,
  request: { transactionalIds: list(text) },
  response: {
    throttleTimeMs: i32,
    transactionStates: list(
      struct({
        errorCode: i16,
        transactionalId: text,
        transactionState: text,
        transactionTimeoutMs: i32,
        transactionStartTimeMs: i64,
        producerId: i64,
        producerEpoch: i16,
        topics: list(struct({ topic: text, partitions: list(i32) })),
      }),
    ),
  },
  refuse: ({ transactionalIds }, { errorCode }) => ({
    transactionStates: transactionalIds.map(transactionalId => ({ transactionalId, errorCode })),
  }),
})

export const listTransactions = api({
  key: 66,
  name: 'ListTransactions',
  versions: [0, 2],
  flexible: 0,
  request: {
    stateFilters: list(text),
    producerIdFilters: list(i64),
    /** Only transactions that began longer ago than this, in milliseconds; -1: all. */
    durationFilter: i64.since(1).or(-1),
    transactionalIdPattern: text.since(2).nullable(2).or(null).omissible(),
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    unknownStateFilters: list(text),
    transactionStates: list(struct({ transactionalId: text, producerId: i64, transactionState: text })),
  },
})
