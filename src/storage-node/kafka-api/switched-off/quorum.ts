/** Changes of the quorum (KIP-853) are refused, as by a Kafka with a static one. */

import { onCluster } from 'dmq-wire/security/acl'
import type { AnyApi } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  addRaftVoter,
  removeRaftVoter,
  unregisterController,
} from '../../../shared/protocol/kafka/apis/raft-voters.ts'
import { refusal } from '../admin/controller-change.ts'
import { handler, type KafkaHandler } from '../handler.ts'

const REFUSAL = {
  throttleTimeMs: 0,
  ...refusal(
    'UNSUPPORTED_VERSION',
    "the quorum of DMQ cannot be changed through Kafka's protocol; use dmq quorum",
  ),
}

export const QUORUM_APIS: readonly KafkaHandler[] = [addRaftVoter, removeRaftVoter, unregisterController].map(
  (api: AnyApi) => handler(api, onCluster('ALTER'), () => REFUSAL),
)
