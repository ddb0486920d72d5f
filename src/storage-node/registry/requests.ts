import { DmqError } from 'dmq-wire/base/errors'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import type { Broker } from '../broker/broker.ts'

/** Null: the topic has no leader, or is not there. */
export function leaderOf({ clusterView: { image } }: Broker): number | null {
  const row = image.topic(SCHEMAS_TOPIC)?.rows[0]
  return row === undefined ? null : image.partition(row).leader
}

/** Nothing was changed, and the same request may succeed later. */
export function unavailable(why: string): DmqError {
  return new DmqError('REGISTRY_UNAVAILABLE', `the schema registry cannot answer now: ${why}`)
}

export function isUnavailable(error: unknown): error is DmqError {
  return error instanceof DmqError && error.code === 'REGISTRY_UNAVAILABLE'
}
