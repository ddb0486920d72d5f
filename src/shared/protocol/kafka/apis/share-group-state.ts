/** The state of share groups (KIP-932). Only Kafka's brokers send these requests, and they are only refused. */
import { type Fields, i8, i16, i32, i64, list, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'

const stateBatches = list(
  struct({ firstOffset: i64, lastOffset: i64, deliveryState: i8, deliveryCount: i16 }),
)
const deliveryCompleteCount = i32.since(1).or(-1)

/** `asked` and `answered`: the fields of a partition beside its number, and its error. */
function stateApi(key: number, name: string, newest: number, asked: Fields, answered: Fields = {}) {
  const result = struct({ partition: i32, errorCode: i16, errorMessage: text.nullable(), ...answered })
  return api({
    key,
    name,
    versions: [0, newest],
    flexible: 0,
    request: {
      groupId: text,
      topics: list(struct({ topicId: uuid, partitions: list(struct({ partition: i32, ...asked })) })),
    },
    response: { results: list(struct({ topicId: uuid, partitions: list(result) })) },
    refuse: ({ topics }, error) => ({
      results: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partition }) => ({ partition, ...error })),
      })),
    }),
  })
}

export const SHARE_STATE_APIS = [
  stateApi(83, 'InitializeShareGroupState', 0, { stateEpoch: i32, startOffset: i64 }),
  stateApi(
    84,
    'ReadShareGroupState',
    0,
    { leaderEpoch: i32 },
    { stateEpoch: i32, startOffset: i64, stateBatches },
  ),
  stateApi(85, 'WriteShareGroupState', 1, {
    stateEpoch: i32,
    leaderEpoch: i32,
    startOffset: i64,
    deliveryCompleteCount,
    stateBatches,
  }),
  stateApi(86, 'DeleteShareGroupState', 0, {}),
  stateApi(
    87,
    'ReadShareGroupStateSummary',
    1,
    { leaderEpoch: i32 },
    { stateEpoch: i32, leaderEpoch: i32, startOffset: i64, deliveryCompleteCount },
  ),
]
