import { requestOf } from 'dmq-wire/rest/request'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { timeoutOf } from '../../../shared/io/clock.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Unknown } from '../../broker/peer-client.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { logOfQueue, mayGetLog, whyNoLog } from '../../jobs/log/log-of-queue.ts'
import { requireServing } from '../../node/serving.ts'
import type { StorageContext } from '../context.ts'

/** Returns the topic that has the jobs of a queue, or throws an error that says why there is none. */
export function requireLog(context: StorageContext, queue: string): Topic {
  requireServing(context)
  const log = logOfQueue(context.node.image, queue)
  if (log === null) throw whyNoLog(context.node.image, queue)
  return log
}

const CATCH_UP_MS = 2_000

/**
 * The same for an answer that cannot be taken back, such as that a lock is lost. A node whose metadata lags may not know the queue yet, so
 * it asks the controller first. Null: there is no such queue.
 */
export async function latestLogOf(context: StorageContext, queue: string): Promise<Topic | null | Unknown> {
  const known = logOfQueue(context.node.image, queue)
  if (known !== null) return known
  const isCurrent = await catchUp(context)
  const { image } = context.node
  return logOfQueue(image, queue) ?? (isCurrent && !mayGetLog(image, queue) ? null : UNKNOWN)
}

/** Resolves with whether this node has all the metadata that the controller had when it was asked. */
export async function catchUp({ node, broker, clock }: StorageContext): Promise<boolean> {
  const timeoutMs = timeoutOf(clock, CATCH_UP_MS)
  const { body, version } = await node.controller.change(requestOf(routes.describeController), timeoutMs)
  if (body?.nodeState !== 'LEADER') return false
  await broker.waitForMetadata(image => image.version >= version, timeoutMs)
  return node.image.version >= version
}

/** As an operator sees it, who may not read the schedule. */
export function bareStatus({ data: _, resultError: __, runId: ___, ...job }: JobStatus): JobStatus {
  const failures = job.failures.map(failure => ({ ...failure, reason: '' }))
  const postponed = job.postponed && { postponed: { ...job.postponed, reason: '' } }
  const wait = job.wait && {
    wait: { ...job.wait, name: '', ...(job.wait.signal !== undefined && { signal: '' }) },
  }
  return { ...job, ...postponed, ...wait, name: null, progress: null, result: null, failures, fields: {} }
}
