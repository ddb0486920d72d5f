import { bool, i16, i32, list, optional, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'
import { NO_OPERATIONS } from './metadata.ts'

const cursor = optional(struct({ topicName: text, partitionIndex: i32 }))

/** Topics with their partitions, some at a time. */
export const describeTopicPartitions = api({
  key: 75,
  name: 'DescribeTopicPartitions',
  versions: [0, 0],
  flexible: 0,
  request: { topics: list(struct({ name: text })), responsePartitionLimit: i32, cursor },
  response: {
    throttleTimeMs: i32,
    topics: list(
      struct({
        errorCode: i16,
        name: text.nullable(),
        topicId: uuid,
        isInternal: bool,
        partitions: list(
          struct({
            errorCode: i16,
            partitionIndex: i32,
            leaderId: i32,
            leaderEpoch: i32.or(-1),
            replicaNodes: list(i32),
            isrNodes: list(i32),
            eligibleLeaderReplicas: list(i32).nullable(),
            lastKnownElr: list(i32).nullable(),
            offlineReplicas: list(i32),
          }),
        ),
        topicAuthorizedOperations: i32.or(NO_OPERATIONS),
      }),
    ),
    nextCursor: cursor,
  },
  refuse: ({ topics }, { errorCode }) => ({ topics: topics.map(({ name }) => ({ name, errorCode })) }),
})
