import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { Refusal } from '../broker/broker.ts'

const CODES = {
  unknownTopic: KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
  notLeader: KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER,
  fencedEpoch: KAFKA_ERRORS.FENCED_LEADER_EPOCH,
  unknownEpoch: KAFKA_ERRORS.UNKNOWN_LEADER_EPOCH,
} as const

export function codeOf({ refused }: Refusal): number {
  return CODES[refused]
}
