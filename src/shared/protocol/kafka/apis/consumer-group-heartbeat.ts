import { i16, i32, list, optional, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'

export const topicPartitions = list(struct({ topicId: uuid, partitions: list(i32) }))

/** Tells that a member of a group joins, lives or leaves. The answer has its partitions (KIP-848). */
export const consumerGroupHeartbeat = api({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexible: 0,
  request: {
    groupId: text,
    memberId: text,
    memberEpoch: i32,
    instanceId: text.nullable(),
    rackId: text.nullable(),
    rebalanceTimeoutMs: i32,
    subscribedTopicNames: list(text).nullable(),
    subscribedTopicRegex: text.since(1).nullable(1).or(null),
    serverAssignor: text.nullable(),
    topicPartitions: topicPartitions.nullable(),
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.nullable(),
    memberId: text.nullable(),
    memberEpoch: i32,
    heartbeatIntervalMs: i32,
    assignment: optional(struct({ topicPartitions })),
  },
  refuse: () => ({ memberId: null }),
})
