// Jobs that are added to a direct queue never enter its topic.

import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { batchWith } from '../../../shared/protocol/kafka/records.ts'
import { PREFER_DIRECT } from '../../../shared/protocol/rest/job-limits.ts'
import { bytesOf } from '../../../shared/protocol/rest/record-line.ts'
import type { Change, ChangeError } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { directScheduleOf } from '../../delivery/job-store/statuses-of.ts'
import { validatesSchemas, withKnownSchemas } from '../../kafka-api/records/schema-validation.ts'
import type { StorageContext } from '../context.ts'

/** Refuses a write to the topic or the schedule of a direct queue, if its sender would rather add the jobs, and may do so. */
export function refuseIfDirect(
  { node: { image }, security }: StorageContext,
  { headers, caller }: Pick<Call, 'headers' | 'caller'>,
  topic: string,
): void {
  if (headers.prefer !== PREFER_DIRECT) return
  const queue = scheduleTargetOf(image.topic(topic) ?? { config: {} }) ?? topic
  const schedule = directScheduleOf(image, queue)
  // A topic with the name of the queue may be that of somebody else.
  const isOther = topicOfQueue(image, queue) !== queue
  if (schedule !== null && (isOther || security.accessOf(caller).sees(onTopic('WRITE', schedule.name))))
    throw new DmqError(
      'QUEUE_IS_DIRECT',
      `${queue} is a direct queue. Nothing was written: add the jobs as tracked ones`,
    )
}

/** Returns why the topic of a direct queue would refuse the data of changes, by their indexes. Null: it validates nothing. */
export function schemaFaultsOf(
  context: StorageContext,
  queue: string,
  changes: readonly Change[],
): Promise<Record<string, ChangeError>> | null {
  const { image } = context.node
  const topic = topicOfQueue(image, queue) === queue ? image.topic(queue) : undefined
  if (topic === undefined || !validatesSchemas(topic.config) || directScheduleOf(image, queue) === null)
    return null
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
