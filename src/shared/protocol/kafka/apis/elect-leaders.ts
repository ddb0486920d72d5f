import { i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

export const PREFERRED = 0
export const UNCLEAN = 1

/** Gives partitions the leaders that they prefer, or any leader at all, though records may be lost. */
export const electLeaders = api({
  key: 43,
  name: 'ElectLeaders',
  versions: [0, 2],
  flexible: 2,
  request: {
    electionType: i8.since(1),
    topicPartitions: list(struct({ topic: text, partitions: list(i32) })).nullable(),
    timeoutMs: i32,
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16.since(1),
    replicaElectionResults: list(
      struct({
        topic: text,
        partitionResult: list(struct({ partitionId: i32, errorCode: i16, errorMessage: text.nullable() })),
      }),
    ),
  },
  refuse: ({ topicPartitions }, error) => ({
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map(partitionId => ({ partitionId, ...error })),
    })),
  }),
})
