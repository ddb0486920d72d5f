import { commandLine } from '../../../shared/base/command-line.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { scheduleNameOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { JobStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import { statusesOf } from '../../delivery/job-store/statuses-of.ts'
import { unknownQueue } from '../../delivery/workers/receiver.ts'
import type { StorageContext } from '../context.ts'
import { requireServing } from '../endpoints/serving.ts'

/** Returns the schedule that has the statuses of a queue's jobs, or throws an error that says why there is none. */
export function requireStatuses(context: StorageContext, queue: string): Topic {
  requireServing(context)
  const { image } = context.node
  const schedule = statusesOf(image, queue)
  if (schedule !== null) return schedule
  const name = scheduleNameOf(queue)
  if (image.topic(name)?.config[COPY_OF])
    throw new DmqError(
      'INVALID_TOPIC',
      `${name} is being copied. Run first: ${commandLine('topic promote', [name])}`,
    )
  if (ownConfigOf(image.cluster, { kind: 'group', name: queue }) === undefined) throw unknownQueue(queue)
  throw new DmqError(
    'INVALID_REQUEST',
    image.topic(queue) === undefined
      ? `the queue ${queue} is not direct, and reads a topic of another name. Only the queue with the name of a topic can track its jobs there`
      : `the queue ${queue} has no schedule, which keeps the statuses of its jobs. Run: ${commandLine('queue create', [queue])}`,
  )
}

/** As an operator sees it, who may not read the schedule. */
export function bareStatus({ data: _, resultError: __, runId: ___, ...job }: JobStatus): JobStatus {
  const failures = job.failures.map(failure => ({ ...failure, reason: '' }))
  const postponed = job.postponed && { postponed: { ...job.postponed, reason: '' } }
  return { ...job, ...postponed, name: null, progress: null, result: null, failures, fields: {} }
}
