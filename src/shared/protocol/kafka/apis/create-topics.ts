import { bool, i8, i16, i32, list, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'

/** Creates topics. A `numPartitions` or `replicationFactor` of -1 means the default of the cluster. */
export const createTopics = api({
  key: 19,
  name: 'CreateTopics',
  versions: [2, 7],
  flexible: 5,
  request: {
    topics: list(
      struct({
        name: text,
        numPartitions: i32,
        replicationFactor: i16,
        assignments: list(struct({ partitionIndex: i32, brokerIds: list(i32) })),
        configs: list(struct({ name: text, value: text.nullable() })),
      }),
    ),
    timeoutMs: i32,
    validateOnly: bool,
  },
  response: {
    throttleTimeMs: i32,
    topics: list(
      struct({
        name: text,
        topicId: uuid.since(7),
        errorCode: i16,
        errorMessage: text.nullable(),
        topicConfigErrorCode: i16.tagged(0, 5),
        numPartitions: i32.since(5).or(-1),
        replicationFactor: i16.since(5).or(-1),
        configs: list(
          struct({ name: text, value: text.nullable(), readOnly: bool, configSource: i8, isSensitive: bool }),
        )
          .since(5)
          .nullable(5),
      }),
    ),
  },
  refuse: ({ topics }, error) => ({ topics: topics.map(({ name }) => ({ name, ...error })) }),
})
