// A tracked job, for the routes that find, retry and remove any single job.

import { DmqError } from '../../shared/base/errors.ts'
import { scheduleNameOf } from '../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { FindJobQuery, FoundJob } from '../../shared/protocol/rest/one-job-schemas.ts'
import { foundJobOf } from '../../shared/protocol/rest/tracked-as-found.ts'
import { RUN_HEADER, TRACKED_LIMITS } from '../../shared/protocol/rest/tracked-limits.ts'
import type { Change } from '../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import { areStatusesCopied, statusesOf } from '../delivery/tracked/statuses-of.ts'
import { statusesNotServed } from './faults.ts'
import { type Acted, JobActions } from './job-actions.ts'
import { type Found, JobFinder, type QueueTopics } from './job-finder.ts'
import type { JobAccess } from './record-access.ts'
import { statusesOfRuns } from './tracked-attempts.ts'

/** A status answers at once. Only a job without one is searched for. */
export async function findAny(
  context: JobAccess,
  topics: QueueTopics,
  finder: JobFinder,
  which: FindJobQuery,
): Promise<Found[]> {
  const known = statusesOf(context.node.image, topics.queue)
  const isById = (which.partition ?? which.offset) === undefined
  const tracked = known !== null && isById ? await findTracked(context, topics, known, which.id) : null
  if (tracked !== null) return [tracked]
  const all = await finder.find(which)
  if (all.length === 0 || areStatusesCopied(context.node.image, topics.queue)) return all

  // The job may have been added during the search, or this node may not have heard of its schedule. To act on its record alone
  // would leave its status, which runs it again.
  const hasRuns = all.some(({ job }) => job.record?.headers.some(({ name }) => name === RUN_HEADER))
  const schedule = hasRuns ? await statusesOfRuns(context, topics.queue) : known
  if (schedule === UNKNOWN)
    throw statusesNotServed({ name: scheduleNameOf(topics.queue) }, 'COORDINATOR_NOT_AVAILABLE')
  if (schedule === null) return all
  if (isById) {
    const late = hasRuns ? await findTracked(context, topics, schedule, which.id) : null
    return late === null ? all : [late]
  }
  if (all.length !== 1) return all
  const { id, partition, offset } = all[0]!.job
  const atPosition = await findTracked(context, topics, schedule, id ?? undefined)
  return atPosition?.job.partition === partition && atPosition.job.offset === offset ? [atPosition] : all
}

async function findTracked(
  context: JobAccess,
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
  context: JobAccess,
  topics: QueueTopics,
  found: Found,
  action: 'retry' | 'remove',
): Promise<Acted> {
  const { job } = found
  const change = changeFor(job, action)
  // Where keys matter, a job waits for its retry in the queue.
  if (change === null)
    return job.state === 'waiting' ? new JobActions(context, topics).retry(found) : 'unchanged'
  const schedule = statusesOf(context.node.image, topics.queue)!
  const dead = job.state === 'dead' ? await lettersOf(context, topics, job) : undefined
  const actions = new JobActions(context, topics)
  const ids = action === 'retry' && dead !== undefined ? await actions.takeIdOf(dead) : null
  if (ids === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
  // The letter goes before the status changes, which has all of the job. Left behind by a request that ends halfway, it would
  // run the job once more when that status is no longer kept.
  if (dead !== undefined) await actions.remove(dead)
  const changed = await context.jobs.tracked.change(schedule, topics.queue, { changes: [change] }, true)
  if (changed === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
  await ids?.confirm()
  const { error, state } = changed.results[0]!
  if (error?.code === 'UNKNOWN_JOB' && action === 'remove') return 'changed'
  if (error?.code === 'UNKNOWN_JOB' || error?.code === 'WRONG_JOB_STATE') return 'moved'
  if (error !== undefined) throw new DmqError('INVALID_REQUEST', error.message)
  // It has failed between the search and its removal.
  const late = state === 'failed' && job.state !== 'dead' ? await lettersOf(context, topics, job) : undefined
  if (late !== undefined) await actions.remove(late)
  return 'changed'
}

/** A status is failed before the queue has heard of it. So the record is finished first, after which no dead letter can come. */
async function lettersOf(
  context: JobAccess,
  topics: QueueTopics,
  { status, partition, offset }: FoundJob,
): Promise<Found | undefined> {
  if (partition === null || offset === null) return undefined
  const { topic, queue } = topics
  const finder = new JobFinder(context, topics)
  if (await finder.isUnfinishedRecordOf(status!.id, partition, offset)) {
    const [result] = await context.jobs.leaders.change(queue, 'remove', [
      { topicId: topic.id, partition, offset },
    ])
    if (result === UNKNOWN) throw statusesNotServed(topic, 'COMMIT_TIMEOUT')
  }
  return finder.lettersAt(partition, offset)
}
