/** Share groups (KIP-932). */
import { bool, i8, i16, i32, i64, list, optional, pieces, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'
import { topicPartitions } from './consumer-group-heartbeat.ts'
import { nodeEndpoints } from './leader-hints.ts'

/** Epochs of a share session. All others count its requests, from 1 on. */
export const OPENS_SESSION = 0
export const CLOSES_SESSION = -1
/** By their numbers. */
export const ACKNOWLEDGE_TYPES = ['gap', 'accept', 'release', 'reject', 'renew'] as const
/** The first version that renews locks (KIP-1222). */
export const RENEWS_FROM = 2
/** Whether `maxRecords` is exceeded to the end of a batch, or is exact (KIP-1206). */
export const ACQUIRE_MODES = { batchOptimized: 0, recordLimit: 1 } as const
export const NO_LEADER = { leaderId: -1, leaderEpoch: -1 }

const error = { errorCode: i16, errorMessage: text.nullable().or(null) }
const outcome = { throttleTimeMs: i32, ...error }
const currentLeader = struct({ leaderId: i32, leaderEpoch: i32 })
const session = { groupId: text.nullable(), memberId: text.nullable(), shareSessionEpoch: i32 }
const acknowledged = list(
  struct({
    topicId: uuid,
    partitions: list(
      struct({
        partitionIndex: i32,
        acknowledgementBatches: list(
          struct({ firstOffset: i64, lastOffset: i64, acknowledgeTypes: list(i8) }),
        ),
      }),
    ),
  }),
)

export const shareGroupHeartbeat = api({
  key: 76,
  name: 'ShareGroupHeartbeat',
  versions: [1, 1],
  flexible: 0,
  request: {
    groupId: text,
    memberId: text,
    memberEpoch: i32,
    rackId: text.nullable(),
    subscribedTopicNames: list(text).nullable(),
  },
  response: {
    ...outcome,
    memberId: text.nullable().or(null),
    memberEpoch: i32,
    heartbeatIntervalMs: i32,
    assignment: optional(struct({ topicPartitions })),
  },
})

const described = struct({
  ...error,
  groupId: text,
  groupState: text,
  groupEpoch: i32,
  assignmentEpoch: i32,
  assignorName: text,
  members: list(
    struct({
      memberId: text,
      rackId: text.nullable(),
      memberEpoch: i32,
      clientId: text,
      clientHost: text,
      subscribedTopicNames: list(text),
      assignment: struct({
        topicPartitions: list(struct({ topicId: uuid, topicName: text, partitions: list(i32) })),
      }),
    }),
  ),
  authorizedOperations: i32.or(-(2 ** 31)),
})
export const describedShareGroup = described.initial

export const shareGroupDescribe = api({
  key: 77,
  name: 'ShareGroupDescribe',
  versions: [1, 1],
  flexible: 0,
  request: { groupIds: list(text), includeAuthorizedOperations: bool },
  response: { throttleTimeMs: i32, groups: list(described) },
  refuse: ({ groupIds }, refusal) => ({ groups: groupIds.map(groupId => ({ groupId, ...refusal })) }),
})

const fetched = struct({
  partitionIndex: i32,
  ...error,
  acknowledgeErrorCode: i16,
  acknowledgeErrorMessage: text.nullable().or(null),
  currentLeader,
  /** Whole batches. Only the records in `acquiredRecords` are for the member. */
  records: pieces,
  acquiredRecords: list(struct({ firstOffset: i64, lastOffset: i64, deliveryCount: i16 })),
})
export const sharedPartition = fetched.initial

export const shareFetch = api({
  key: 78,
  name: 'ShareFetch',
  versions: [1, 2],
  flexible: 0,
  request: {
    ...session,
    maxWaitMs: i32,
    minBytes: i32,
    maxBytes: i32,
    maxRecords: i32,
    batchSize: i32,
    shareAcquireMode: i8.since(2),
    isRenewAck: bool.since(2),
    topics: acknowledged,
    forgottenTopicsData: list(struct({ topicId: uuid, partitions: list(i32) })),
  },
  response: {
    ...outcome,
    acquisitionLockTimeoutMs: i32,
    responses: list(struct({ topicId: uuid, partitions: list(fetched) })),
    nodeEndpoints,
  },
})

const acknowledgedAt = struct({ partitionIndex: i32, ...error, currentLeader })
export const acknowledgedPartition = acknowledgedAt.initial

export const shareAcknowledge = api({
  key: 79,
  name: 'ShareAcknowledge',
  versions: [1, 2],
  flexible: 0,
  request: { ...session, isRenewAck: bool.since(2), topics: acknowledged },
  response: {
    ...outcome,
    acquisitionLockTimeoutMs: i32.since(2),
    responses: list(struct({ topicId: uuid, partitions: list(acknowledgedAt) })),
    nodeEndpoints,
  },
})

/** `storage-node/shares/copied-jobs.ts` explains these. */
const unfinished = struct({
  next: i64,
  jobs: list(
    struct({
      first: i64,
      count: i32,
      deliveries: i16,
      isDead: bool,
      until: i64,
      key: i64,
      cause: text,
      reason: text,
    }),
  ),
  removed: list(i64).tagged(0, 0),
  heldUntil: i64.tagged(1, 0),
})
const offset = struct({
  partitionIndex: i32,
  startOffset: i64.or(-1),
  leaderEpoch: i32,
  lag: i64.since(1).or(-1),
  ...error,
  /** Our own field, for `wantsJobs`. */
  unfinished: optional(unfinished).tagged(10_000, 0),
})
/** Of a partition in which a group has not begun. */
export const shareOffset = offset.initial
const topic = { topicName: text, topicId: uuid }

export const describeShareGroupOffsets = api({
  key: 90,
  name: 'DescribeShareGroupOffsets',
  versions: [0, 1],
  flexible: 0,
  request: {
    groups: list(
      struct({ groupId: text, topics: list(struct({ topicName: text, partitions: list(i32) })).nullable() }),
    ),
    /** Our own field, for `dmq copy`. It counts in a request for all topics of one group. Kafka skips tags that it does not know. */
    wantsJobs: bool.tagged(10_000, 0).omissible(),
  },
  response: {
    throttleTimeMs: i32,
    groups: list(
      struct({
        groupId: text,
        topics: list(struct({ ...topic, partitions: list(offset) })),
        ...error,
        /** Our own field, in the response to `wantsJobs`. The workers of a queue are no members of its group. */
        hasWorkers: bool.tagged(10_000, 0).omissible(),
      }),
    ),
  },
  refuse: ({ groups }, refusal) => ({ groups: groups.map(({ groupId }) => ({ groupId, ...refusal })) }),
})

export const alterShareGroupOffsets = api({
  key: 91,
  name: 'AlterShareGroupOffsets',
  versions: [0, 0],
  flexible: 0,
  request: {
    groupId: text,
    topics: list(
      struct({ topicName: text, partitions: list(struct({ partitionIndex: i32, startOffset: i64 })) }),
    ),
  },
  response: {
    ...outcome,
    responses: list(struct({ ...topic, partitions: list(struct({ partitionIndex: i32, ...error })) })),
  },
})

export const deleteShareGroupOffsets = api({
  key: 92,
  name: 'DeleteShareGroupOffsets',
  versions: [0, 0],
  flexible: 0,
  request: { groupId: text, topics: list(struct({ topicName: text })) },
  response: { ...outcome, responses: list(struct({ ...topic, ...error })) },
})
