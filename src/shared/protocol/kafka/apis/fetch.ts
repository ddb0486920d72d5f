import { bool, i8, i16, i32, i64, list, pieces, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'
import { nodeEndpoints } from './leader-hints.ts'

const wanted = struct({
  partition: i32,
  currentLeaderEpoch: i32.since(9).or(-1),
  fetchOffset: i64,
  lastFetchedEpoch: i32.since(12).or(-1),
  logStartOffset: i64.since(5).or(-1),
  partitionMaxBytes: i32,
})

const partition = struct({
  partitionIndex: i32,
  errorCode: i16,
  highWatermark: i64,
  lastStableOffset: i64.since(4).or(-1),
  logStartOffset: i64.since(5).or(-1),
  divergingEpoch: struct({ epoch: i32.or(-1), endOffset: i64.or(-1) }).tagged(0, 12),
  currentLeader: struct({ leaderId: i32.or(-1), leaderEpoch: i32.or(-1) }).tagged(1, 12),
  /** Our own field, for followers: the leader lacks the records from this offset up to its first batch. */
  gapFrom: i64.or(-1).tagged(10_000, 12),
  /** Our own field, for other replicas: tombstones and markers before this offset may have been removed. */
  deleteHorizon: i64.or(0).tagged(10_001, 12),
  /** Our own field, for followers: the leader cannot read some of its records. */
  isDamaged: bool.or(false).tagged(10_002, 12),
  abortedTransactions: list(struct({ producerId: i64, firstOffset: i64 }))
    .since(4)
    .nullable(4),
  preferredReadReplica: i32.since(11).or(-1),
  records: pieces,
})

/** Answer for a partition of which nothing is known. */
export const fetched = partition.initial

/** Default fields of a request: the client is no follower, has no session, and also wants records of open transactions. */
export const plainFetch = {
  replicaId: -1,
  replicaState: { replicaId: -1, replicaEpoch: -1 },
  rackId: '',
  sessionId: 0,
  sessionEpoch: -1,
  forgottenTopics: [],
  isolationLevel: 0,
}

/** Reads records from given offsets on. Topics have names up to version 12, and ids from 13 on. */
export const fetch = api({
  key: 1,
  name: 'Fetch',
  versions: [4, 18],
  flexible: 12,
  request: {
    replicaId: i32.until(14).or(-1),
    replicaState: struct({ replicaId: i32.or(-1), replicaEpoch: i64.or(-1) }).tagged(1, 15),
    maxWaitMs: i32,
    minBytes: i32,
    maxBytes: i32,
    isolationLevel: i8,
    sessionId: i32.since(7),
    sessionEpoch: i32.since(7).or(-1),
    topics: list(struct({ name: text.until(12), topicId: uuid.since(13), partitions: list(wanted) })),
    forgottenTopics: list(
      struct({ name: text.until(12), topicId: uuid.since(13), partitions: list(i32) }),
    ).since(7),
    rackId: text.since(11),
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16.since(7),
    sessionId: i32.since(7),
    topics: list(struct({ name: text.until(12), topicId: uuid.since(13), partitions: list(partition) })),
    nodeEndpoints: nodeEndpoints.tagged(0, 16).omissible(),
  },
  refuse: ({ topics }, { errorCode }) => ({
    // The code of the whole response is about the fetch session.
    errorCode: 0,
    topics: topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(({ partition }) => ({
        partitionIndex: partition,
        errorCode,
        highWatermark: -1,
      })),
    })),
  }),
})

/** Isolation level of a consumer that wants only committed records, and none that may still be aborted (`read_committed`). */
export const READ_COMMITTED = 1
export const READ_UNCOMMITTED = 0

/** Lists aborted transactions. Clients leave out the records of their producers, each from its first offset up to its next marker. */
export function abortedList(aborted: readonly { readonly producerId: number; readonly first: number }[]) {
  return aborted.map(({ producerId, first }) => ({ producerId, firstOffset: first }))
}
