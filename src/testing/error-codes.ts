import { KAFKA_ERRORS } from '../shared/protocol/kafka/error-codes.ts'
import type { KafkaErrorName } from './types.ts'

/** Errors of Kafka's protocol by their names: those that this release answers, and others that clients know how to take. */
export const ERROR_CODES = {
  ...KAFKA_ERRORS,
  BROKER_NOT_AVAILABLE: 8,
  NETWORK_EXCEPTION: 13,
  RECORD_LIST_TOO_LARGE: 18,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20,
  INVALID_COMMIT_OFFSET_SIZE: 28,
  TOPIC_AUTHORIZATION_FAILED: 29,
  GROUP_AUTHORIZATION_FAILED: 30,
  CLUSTER_AUTHORIZATION_FAILED: 31,
  THROTTLING_QUOTA_EXCEEDED: 89,
} satisfies Record<KafkaErrorName | 'NONE', number>
