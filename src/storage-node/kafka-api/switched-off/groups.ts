/** Groups of Streams are refused, as by a Kafka whose `streams.version` is 0. So is what Kafka's brokers ask its share coordinator. */
import type { AnyApi } from '../../../shared/protocol/kafka/apis/api.ts'
import { SHARE_STATE_APIS } from '../../../shared/protocol/kafka/apis/share-group-state.ts'
import {
  streamsGroupDescribe,
  streamsGroupHeartbeat,
  streamsGroupTopologyDescriptionUpdate,
} from '../../../shared/protocol/kafka/apis/streams-groups.ts'
import { type Outcome, refusal } from '../admin/controller-change.ts'
import { handler, type KafkaHandler } from '../handler.ts'
import { NO_PERMISSION } from '../rights.ts'

const NO_STATE = refusal(
  'NOT_COORDINATOR',
  'DMQ has no share coordinator: the coordinator of a group keeps its state',
)
const NO_STREAMS = refusal('UNSUPPORTED_VERSION', 'DMQ has no groups of Streams; set group.protocol=classic')

function refused(outcome: Outcome, apis: readonly AnyApi[]): KafkaHandler[] {
  return apis.map(api =>
    handler(api, NO_PERMISSION, (_, request, { version }) => api.refuse(request, outcome, version)),
  )
}

export const OTHER_GROUP_APIS: readonly KafkaHandler[] = [
  ...refused(NO_STATE, SHARE_STATE_APIS),
  ...refused(NO_STREAMS, [
    streamsGroupHeartbeat,
    streamsGroupTopologyDescriptionUpdate,
    streamsGroupDescribe,
  ]),
]
