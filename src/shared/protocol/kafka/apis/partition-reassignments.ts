import { bool, i16, i32, list, struct, text } from '../fields.ts'
import { api, inEachPartition } from './api.ts'

const outcome = { errorCode: i16, errorMessage: text.nullable() }

/** Moves replicas to other brokers. Null in place of a list of replicas cancels a move. */
export const alterPartitionReassignments = api({
  key: 45,
  name: 'AlterPartitionReassignments',
  versions: [0, 1],
  flexible: 0,
  request: {
    timeoutMs: i32,
    allowReplicationFactorChange: bool.since(1).or(true),
    topics: list(
      struct({
        name: text,
        partitions: list(struct({ partitionIndex: i32, replicas: list(i32).nullable() })),
      }),
    ),
  },
  response: {
    throttleTimeMs: i32,
    allowReplicationFactorChange: bool.since(1).or(true),
    ...outcome,
    responses: list(struct({ name: text, partitions: list(struct({ partitionIndex: i32, ...outcome })) })),
  },
  refuse: ({ topics }, error) => ({ responses: inEachPartition(topics, error) }),
})

/** Replicas that are being moved. */
export const listPartitionReassignments = api({
  key: 46,
  name: 'ListPartitionReassignments',
  versions: [0, 0],
  flexible: 0,
  request: {
    timeoutMs: i32,
    topics: list(struct({ name: text, partitionIndexes: list(i32) })).nullable(),
  },
  response: {
    throttleTimeMs: i32,
    ...outcome,
    topics: list(
      struct({
        name: text,
        partitions: list(
          struct({
            partitionIndex: i32,
            replicas: list(i32),
            addingReplicas: list(i32),
            removingReplicas: list(i32),
          }),
        ),
      }),
    ),
  },
  refuse: ({ topics }) => ({
    topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex })),
    })),
  }),
})
