import { bool, exactI64, i16, i32, list, struct, text } from '../fields.ts'
import { api, topicBy } from './api.ts'

const wanted = list(struct({ ...topicBy(10), partitionIndexes: list(i32) }))

const found = list(
  struct({
    ...topicBy(10),
    partitions: list(
      struct({
        partitionIndex: i32,
        committedOffset: exactI64,
        committedLeaderEpoch: i32.since(5).or(-1),
        metadata: text.nullable(),
        errorCode: i16,
      }),
    ),
  }),
)

/** The oldest version has no place for an error of the group: each partition gets it. */
export const GROUP_ERRORS_FROM = 2

/** Returns the answers for topics whose offsets are not told, because of this error. */
export function unfetched(topics: typeof wanted.initial, errorCode: number): typeof found.initial {
  const nothing = { committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode }
  return topics.map(({ partitionIndexes, ...topic }) => ({
    ...topic,
    partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, ...nothing })),
  }))
}

/** Returns the committed offsets of groups: of one group up to version 7, of several from 8 on. */
export const offsetFetch = api({
  key: 9,
  name: 'OffsetFetch',
  versions: [1, 10],
  flexible: 6,
  request: {
    groupId: text.until(7),
    topics: wanted.until(7).nullable(2),
    groups: list(
      struct({
        groupId: text,
        memberId: text.since(9).nullable(9).or(null),
        memberEpoch: i32.since(9).or(-1),
        topics: wanted.nullable(),
      }),
    ).since(8),
    requireStable: bool.since(7),
  },
  response: {
    throttleTimeMs: i32.since(3),
    topics: found.until(7),
    errorCode: i16.since(2).until(7),
    groups: list(struct({ groupId: text, topics: found, errorCode: i16 })).since(8),
  },
  refuse: ({ topics, groups }, { errorCode }, version) => ({
    topics: version < GROUP_ERRORS_FROM ? unfetched(topics ?? [], errorCode) : [],
    groups: groups.map(({ groupId }) => ({ groupId, errorCode })),
  }),
})
export const FETCHES_FOR_GROUPS_FROM = 8
