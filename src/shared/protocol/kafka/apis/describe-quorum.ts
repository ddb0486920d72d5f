import { i16, i32, i64, list, struct, text, u16, uuid } from '../fields.ts'
import { api } from './api.ts'

const replicas = list(
  struct({
    replicaId: i32,
    replicaDirectoryId: uuid.since(2),
    logEndOffset: i64,
    lastFetchTimestamp: i64.since(1).or(-1),
    lastCaughtUpTimestamp: i64.since(1).or(-1),
  }),
)
const message = text.since(2).nullable(2).or(null)

/** The controllers, as a partition of a topic that only they see. */
export const describeQuorum = api({
  key: 55,
  name: 'DescribeQuorum',
  versions: [0, 2],
  flexible: 0,
  request: { topics: list(struct({ topicName: text, partitions: list(struct({ partitionIndex: i32 })) })) },
  response: {
    errorCode: i16,
    errorMessage: message,
    topics: list(
      struct({
        topicName: text,
        partitions: list(
          struct({
            partitionIndex: i32,
            errorCode: i16,
            errorMessage: message,
            leaderId: i32,
            leaderEpoch: i32,
            highWatermark: i64,
            currentVoters: replicas,
            observers: replicas,
          }),
        ),
      }),
    ),
    nodes: list(
      struct({ nodeId: i32, listeners: list(struct({ name: text, host: text, port: u16 })) }),
    ).since(2),
  },
})
