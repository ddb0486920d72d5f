import { DmqError } from 'dmq-wire/base/errors'
import type { TopicPartition } from '../../../shared/metadata/image.ts'
import type { ExplainPartitionParams } from '../../../shared/protocol/rest/history-schemas.ts'
import type { Context } from '../context.ts'

/** Throws UNKNOWN_TOPIC and UNKNOWN_PARTITION. */
export function knownPartition(
  { metadata: { image } }: Context,
  params: ExplainPartitionParams,
): TopicPartition {
  const topic = image.topic(params.topic)
  if (topic === undefined)
    throw new DmqError('UNKNOWN_TOPIC', `topic ${JSON.stringify(params.topic.slice(0, 300))} does not exist`)
  const row = topic.rows[params.id]
  if (row !== undefined) return { topic, partition: image.partition(row) }
  const last = topic.rows.length - 1
  throw new DmqError(
    'UNKNOWN_PARTITION',
    `topic ${topic.name} has no partition ${params.id}; they are 0 to ${last}`,
  )
}
