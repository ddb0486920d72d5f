// Jobs that are added to a queue never enter its topic.

import { DmqError } from 'dmq-wire/base/errors'
import type { Change, ChangeError } from 'dmq-wire/rest/job-change-schemas'
import { PREFER_DIRECT } from 'dmq-wire/rest/job-limits'
import { bytesOf } from 'dmq-wire/rest/record-line'
import { onTopic } from 'dmq-wire/security/acl'
import { whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { batchWith } from '../../../shared/protocol/kafka/records.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { logOfQueue } from '../../jobs/log/log-of-queue.ts'
import { validatesSchemas, withKnownSchemas } from '../../kafka-api/records/schema-validation.ts'
import type { StorageContext } from '../context.ts'

/** Refuses a write to the topic or the schedule of a queue, if its sender would rather add the jobs, and may do so. */
export function refuseIfForQueue(
  { node: { image }, security }: StorageContext,
  { headers, caller }: Pick<Call, 'headers' | 'caller'>,
  topic: string,
): void {
  if (headers.prefer !== PREFER_DIRECT) return
  const queue = scheduleTargetOf(image.topic(topic) ?? { config: {} }) ?? topic
  // Accepted, it would be a record for all readers of the topic, and no job.
  const fault = whyNoQueue(image, queue)
  if (fault !== null && fault.code !== 'UNKNOWN_GROUP') throw fault
  const schedule = logOfQueue(image, queue)
  // A topic with the name of the queue may be that of somebody else.
  const isOther = topicOfQueue(image, queue) !== queue
  if (schedule !== null && (isOther || security.accessOf(caller).sees(onTopic('WRITE', schedule.name))))
    throw new DmqError(
      'QUEUE_IS_DIRECT',
      `${queue} is a queue. Nothing was written: add the jobs to it, and not to its topic`,
    )
}

/** Returns why the topic of a queue would refuse the data of changes, by their indexes. Null: it validates nothing. */
export function schemaFaultsOf(
  context: StorageContext,
  queue: string,
  changes: readonly Change[],
): Promise<Record<string, ChangeError>> | null {
  const { image } = context.node
  const topic = topicOfQueue(image, queue) === queue ? image.topic(queue) : undefined
  if (topic === undefined || !validatesSchemas(topic.config)) return null
  const records = changes.map(({ add, update }) => ({
    key: bytesOf(add?.key ?? null),
    value: bytesOf((add ?? update)?.value ?? null),
    headers: (add?.headers ?? []).map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }))
  const batch = { records: batchWith(records, { timestamp: 0 }) }
  return withKnownSchemas(batch, topic, context.registry, context.clock).then(result => {
    if (!('errorCode' in result)) return {}
    if (result.errorCode === KAFKA_ERRORS.NOT_ENOUGH_REPLICAS)
      throw new DmqError('COORDINATOR_NOT_AVAILABLE', result.message)
    const faultOf = (message: string | null): ChangeError => ({
      code: 'INVALID_RECORD',
      message: message ?? result.message,
    })
    return Object.fromEntries(
      result.recordErrors?.map(one => [one.batchIndex, faultOf(one.batchIndexErrorMessage)]) ??
        changes.map((_, i) => [i, faultOf(null)]),
    )
  })
}
