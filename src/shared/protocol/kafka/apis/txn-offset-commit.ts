import { i16, i32, i64, text } from '../fields.ts'
import { api, inEachPartition } from './api.ts'
import { commitOutcomes, offsetsToCommit } from './offset-commit.ts'

/** Commits the offsets of a group, if the transaction is committed. */
export const txnOffsetCommit = api({
  key: 28,
  name: 'TxnOffsetCommit',
  versions: [0, 6],
  flexible: 3,
  request: {
    transactionalId: text,
    groupId: text,
    producerId: i64,
    producerEpoch: i16,
    generationId: i32.since(3).or(-1),
    memberId: text.since(3),
    groupInstanceId: text.since(3).nullable(3).or(null),
    topics: offsetsToCommit(i32.since(2), 6),
  },
  response: {
    throttleTimeMs: i32,
    topics: commitOutcomes(6),
  },
  refuse: ({ topics }, { errorCode }) => ({ topics: inEachPartition(topics, { errorCode }) }),
})
/** First version in which the request also makes the group's partition a part of the transaction. */
export const OFFSETS_ADD_PARTITION_FROM = 5
