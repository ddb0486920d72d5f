import { commandLine } from 'dmq-wire/base/command-line'
import { parseDelay, parseDueTime } from 'dmq-wire/base/due-time'
import { DmqError } from 'dmq-wire/base/errors'
import { unwrap } from 'dmq-wire/base/result'
import { SCHEDULE_VERSION } from 'dmq-wire/rest/client/move-job'
import { contentOf } from 'dmq-wire/rest/record-line'
import { onTopic } from 'dmq-wire/security/acl'
import { queueLogNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF, SCHEDULE_TARGET } from '../../../shared/metadata/topic-config.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { queueLogNotServed } from '../../jobs/views/faults.ts'
import { requireServing } from '../../node/serving.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'

export const handleShowSchedule = storageEndpoint(
  routes.showSchedule,
  async (context, { params, query, caller }) => {
    const topic = scheduleOf(context, params.topic)
    const request = {
      topicId: topic.id,
      id: query.id === undefined ? null : Buffer.from(query.id),
      limit: query.limit ?? 0,
      onlyRecords: query.onlyRecords === true,
    }
    const shown = await context.peers.askSchedule(messages.showSchedule, request, ({ schedule }) => schedule)
    if (shown === UNKNOWN) throw queueLogNotServed(topic, 'COORDINATOR_NOT_AVAILABLE')

    const seesIds = context.security.accessOf(caller).sees(onTopic('READ', topic.name))
    const { count, lateMs, fault, repeating, takenIds } = shown
    return {
      count: query.onlyRecords ? shown.delayedRecords : count,
      lateMs,
      fault,
      repeating,
      takenIds,
      target: scheduleTargetOf(topic)!,
      nextDueAt: shown.count === 0 ? null : shown.nextDueAt,
      refused: shown.refused.map(({ key, reason }) => ({ id: seesIds ? contentOf(key) : null, reason })),
      jobs: shown.jobs.map(job => ({
        ...job,
        id: contentOf(job.id),
        key: contentOf(job.key),
        value: contentOf(job.value),
        headers: job.headers.map(({ name, value }) => ({ name: name.toString(), value: contentOf(value) })),
      })),
    }
  },
)

export const handleCancelDelayedRecords = storageEndpoint(
  routes.cancelDelayedRecords,
  async (context, { params }) => {
    const topic = scheduleOf(context, params.topic)
    const cancelled = await context.peers.askSchedule(
      messages.cancelAllJobs,
      { topicId: topic.id },
      done => done || null,
    )
    if (cancelled === UNKNOWN) throw queueLogNotServed(topic, 'COMMIT_TIMEOUT')
    return cancelled
  },
)

export const handleMoveScheduledJob = storageEndpoint(
  routes.moveScheduledJob,
  async (context, { params, body, headers }) => {
    const topic = scheduleOf(context, params.topic)
    const dueAt = dueAtOf(body, Math.floor(context.broker.expiryClock.epoch()))
    const request = {
      topicId: topic.id,
      id: Buffer.from(body.id),
      dueAt,
      version: versionOf(headers[SCHEDULE_VERSION]),
    }
    const response = await context.peers.askSchedule(messages.moveScheduledJob, request, found =>
      found.result === UNKNOWN ? UNKNOWN : found,
    )
    if (response === UNKNOWN) throw queueLogNotServed(topic, 'COMMIT_TIMEOUT')
    const { version, result } = response
    if (result === 'changed')
      throw new DmqError(
        'VERSION_CHANGED',
        `the job was written after version ${request.version} of ${topic.name}, and is not moved. Name version ${version}`,
        { version },
      )
    if (result === 'moved') return { dueAt }
    throw new DmqError(
      'UNKNOWN_JOB',
      `no job ${JSON.stringify(body.id.slice(0, 200))} waits in ${topic.name}: it was delivered or cancelled, or is on its way. Schedule it again, unless it sleeps: such a job has begun, and dmq job retry wakes it`,
    )
  },
)

function versionOf(header: unknown): number {
  if (header === undefined) return -1
  if (/^\d{1,15}$/.test(`${header}`)) return Number(header)
  throw new DmqError(
    'INVALID_REQUEST',
    `X-Schedule-Version is ${JSON.stringify(header)}; expected 0, or the version of the last refusal`,
  )
}

function dueAtOf(
  { deliverAt, delayMs }: { readonly deliverAt?: number | string; readonly delayMs?: number | string },
  now: number,
): number {
  if ((deliverAt === undefined) === (delayMs === undefined))
    throw new DmqError('INVALID_REQUEST', 'give either deliverAt or delayMs')
  const parsed = deliverAt === undefined ? parseDelay(delayMs!) : parseDueTime(deliverAt, now)
  const read = unwrap(parsed, message => new DmqError('INVALID_REQUEST', message))
  // A stored time before 1973 would be taken for seconds.
  return deliverAt === undefined ? now + read : Math.max(now, read)
}

export function scheduleOf(context: StorageContext, name: string): Topic {
  requireServing(context)
  const topic = context.node.image.topic(name)
  if (topic === undefined) throw new DmqError('UNKNOWN_TOPIC', `topic ${name} does not exist`)
  if (scheduleTargetOf(topic) === null)
    throw new DmqError(
      'INVALID_TOPIC',
      `${name} is not a schedule: it has no ${SCHEDULE_TARGET}. The schedule of a queue with this name is ${queueLogNameOf(name)}`,
    )
  if (topic.config[COPY_OF])
    throw new DmqError(
      'INVALID_TOPIC',
      `${name} is being copied, and is not a schedule until ${commandLine('topic promote', [name])}`,
    )
  return topic
}
