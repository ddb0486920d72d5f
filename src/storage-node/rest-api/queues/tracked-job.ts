// A tracked job, for the routes that find, retry and remove any single job.

import { DmqError } from '../../../shared/base/errors.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { FindJobQuery, FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { foundJobOf } from '../../../shared/protocol/rest/tracked-as-found.ts'
import { TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { statusesOf } from '../../delivery/tracked/statuses-of.ts'
import type { StorageContext } from '../context.ts'
import { type Acted, JobActions } from './job-actions.ts'
import { type Found, JobFinder, type QueueTopics } from './job-finder.ts'
import { statusesNotServed } from './tracked-queue.ts'

/** A status answers at once. Only a job without one is searched for. */
export async function findAny(
  context: StorageContext,
  topics: QueueTopics,
  finder: JobFinder,
  which: FindJobQuery,
): Promise<Found[]> {
  const schedule = statusesOf(context.node.image, topics.queue)
  if (schedule === null) return finder.find(which)
  const isById = (which.partition ?? which.offset) === undefined
  const tracked = isById ? await findTracked(context, topics, schedule, which.id) : null
  if (tracked !== null) return [tracked]
  const all = await finder.find(which)
  if (isById || all.length !== 1) return all
  const { id, partition, offset } = all[0]!.job
  const atPosition = await findTracked(context, topics, schedule, id ?? undefined)
  return atPosition?.job.partition === partition && atPosition.job.offset === offset ? [atPosition] : all
}

async function findTracked(
  context: StorageContext,
  { topic }: QueueTopics,
  schedule: Topic,
  id: string | undefined,
): Promise<Found | null> {
  if (id === undefined || id === '' || id.length > TRACKED_LIMITS.idLength) return null
  const answer = await context.jobs.tracked.read(schedule, { ids: [id], withData: true })
  if (answer === UNKNOWN) throw statusesNotServed(schedule, 'COORDINATOR_NOT_AVAILABLE')
  const [status] = answer.jobs
  if (status == null) return null
  const job = foundJobOf(status, context.broker.expiryClock.epoch())
  // Workers may read the topic, and so what lies there.
  return { job, source: status.position === null ? schedule : topic, letters: [] }
}

function changeFor({ state, status }: FoundJob, action: 'retry' | 'remove'): Change | null {
  const { id, state: from } = status!
  if (action === 'remove') return { remove: { id, evenIfActive: true } }
  if (state === 'dead') return { move: { id, from: [from], resets: ['attempts'] } }
  return from === 'delayed' ? { move: { id, from: [from] } } : null
}

export async function actOnTracked(
  context: StorageContext,
  topics: QueueTopics,
  found: Found,
  action: 'retry' | 'remove',
): Promise<Acted> {
  const { job } = found
  const change = changeFor(job, action)
  // Where keys matter, a job waits for its retry in the queue.
  if (change === null)
    return job.state === 'waiting' ? new JobActions(context, topics).retry(found) : 'unchanged'
  if (job.state === 'dead' && job.offset !== null) await dropLetter(context, topics, job)
  const schedule = statusesOf(context.node.image, topics.queue)!
  const changed = await context.jobs.tracked.change(schedule, topics.queue, { changes: [change] }, true)
  if (changed === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
  const { error } = changed.results[0]!
  if (error?.code === 'UNKNOWN_JOB' && action === 'remove') return 'changed'
  if (error?.code === 'UNKNOWN_JOB' || error?.code === 'WRONG_JOB_STATE') return 'moved'
  if (error !== undefined) throw new DmqError('INVALID_REQUEST', error.message)
  return 'changed'
}

/**
 * The letter goes before the status changes, which has all of the job. Left behind by a request that ends halfway, it would
 * run the job once more when that status is no longer kept.
 */
async function dropLetter(context: StorageContext, topics: QueueTopics, job: FoundJob): Promise<void> {
  const found = await new JobFinder(context, topics).deadAt(job.partition!, job.offset!)
  if (found !== undefined) await new JobActions(context, topics).remove(found)
}
