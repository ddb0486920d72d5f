import { exactI64, type Field, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api, inEachPartition, topicBy } from './api.ts'

const partition = (leaderEpoch: Field<number>) =>
  struct({
    partitionIndex: i32,
    committedOffset: exactI64,
    committedLeaderEpoch: leaderEpoch.or(-1),
    committedMetadata: text.nullable(),
  })

/** Offsets that are to be committed. `leaderEpoch` says which versions have it. */
export const offsetsToCommit = (leaderEpoch: Field<number>, idsFrom: number) =>
  list(struct({ ...topicBy(idsFrom), partitions: list(partition(leaderEpoch)) }))

/** Outcome for each partition. */
export const commitOutcomes = (idsFrom: number) =>
  list(struct({ ...topicBy(idsFrom), partitions: list(struct({ partitionIndex: i32, errorCode: i16 })) }))

/** Commits the offsets of a group. */
export const offsetCommit = api({
  key: 8,
  name: 'OffsetCommit',
  versions: [2, 10],
  flexible: 8,
  request: {
    groupId: text,
    generationId: i32.or(-1),
    memberId: text,
    groupInstanceId: text.since(7).nullable(7).or(null),
    retentionTimeMs: i64.until(4).or(-1),
    topics: offsetsToCommit(i32.since(6), 10),
  },
  response: {
    throttleTimeMs: i32.since(3),
    topics: commitOutcomes(10),
  },
  refuse: ({ topics }, { errorCode }) => ({ topics: inEachPartition(topics, { errorCode }) }),
})
