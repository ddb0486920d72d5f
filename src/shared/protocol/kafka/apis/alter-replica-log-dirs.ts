import { i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Moves replicas between the disks of one broker. */
export const alterReplicaLogDirs = api({
  key: 34,
  name: 'AlterReplicaLogDirs',
  versions: [1, 2],
  flexible: 2,
  request: {
    dirs: list(struct({ path: text, topics: list(struct({ name: text, partitions: list(i32) })) })),
  },
  response: {
    throttleTimeMs: i32,
    results: list(
      struct({ topicName: text, partitions: list(struct({ partitionIndex: i32, errorCode: i16 })) }),
    ),
  },
  refuse: ({ dirs }, { errorCode }) => ({
    results: dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map(partitionIndex => ({ partitionIndex, errorCode })),
      })),
    ),
  }),
})
