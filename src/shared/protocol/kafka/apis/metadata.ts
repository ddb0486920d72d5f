import { bool, i16, i32, list, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'

/** Stands for no operations: the client has not asked for them, or they are not known. */
export const NO_OPERATIONS = -2_147_483_648

const partition = struct({
  errorCode: i16,
  partitionIndex: i32,
  leaderId: i32,
  leaderEpoch: i32.since(7).or(-1),
  replicaNodes: list(i32),
  isrNodes: list(i32),
  offlineReplicas: list(i32).since(5),
})

/** Brokers, and topics with the leaders of their partitions. */
export const metadata = api({
  key: 3,
  name: 'Metadata',
  versions: [0, 13],
  flexible: 9,
  request: {
    topics: list(struct({ topicId: uuid.since(10), name: text.nullable(10) })).nullable(1),
    allowAutoTopicCreation: bool.since(4).or(true),
    includeClusterAuthorizedOperations: bool.since(8).until(10),
    includeTopicAuthorizedOperations: bool.since(8),
  },
  response: {
    throttleTimeMs: i32.since(3),
    brokers: list(struct({ nodeId: i32, host: text, port: i32, rack: text.since(1).nullable(1) })),
    clusterId: text.since(2).nullable(2),
    controllerId: i32.since(1).or(-1),
    topics: list(
      struct({
        errorCode: i16,
        name: text.nullable(12),
        topicId: uuid.since(10),
        isInternal: bool.since(1),
        partitions: list(partition),
        topicAuthorizedOperations: i32.since(8).or(NO_OPERATIONS),
      }),
    ),
    clusterAuthorizedOperations: i32.since(8).until(10).or(NO_OPERATIONS),
    errorCode: i16.since(13),
  },
  refuse: ({ topics }, { errorCode }) => ({
    // The code of the whole response would make clients bootstrap again.
    errorCode: 0,
    topics: (topics ?? []).map(({ name, topicId }) => ({ name: name ?? '', topicId, errorCode })),
  }),
})
