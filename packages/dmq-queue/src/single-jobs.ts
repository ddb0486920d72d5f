// Looks into one queue, and retries and removes its jobs.

import type { FindJobQuery } from 'dmq-wire/rest/one-job-schemas'
import type { Pending } from 'dmq-wire/rest/pending-schemas'
import * as routes from 'dmq-wire/rest/routes'
import { checked, checkedName, shown } from './checks.ts'
import { invalid, type QueueError } from './errors.ts'
import { askQueue, infoOf, type NamedQueue } from './job-info.ts'
import { nameOf } from './jobs/status-client.ts'
import type {
  FlowJob,
  Job,
  JobCounts,
  JobInfo,
  JobRetryOptions,
  OneRun,
  TrackedCounts,
  WhichJob,
} from './types.ts'

export async function findJob<Value>(queue: NamedQueue, which: WhichJob): Promise<JobInfo<Value> | null> {
  const [job] = (await askQueue(queue, routes.findJobAtStorage, { query: positionOf(which) })).jobs
  return job === undefined ? null : infoOf(job, queue.codec)
}

export async function retryJob(
  queue: NamedQueue,
  which: WhichJob,
  options: JobRetryOptions,
): Promise<boolean> {
  const body = { ...positionOf(which), ...(checked('retry', options).resetsSteps && { resetsSteps: true }) }
  return onceApplied(queue, await askQueue(queue, routes.retryJobAtStorage, { body }))
}

export async function removeJob(queue: NamedQueue, which: WhichJob): Promise<boolean> {
  try {
    return await onceApplied(
      queue,
      await askQueue(queue, routes.removeJobAtStorage, { body: positionOf(which) }),
    )
  } catch (error) {
    if ((error as QueueError).code !== 'UNKNOWN_JOB') throw error
    // An earlier call may have removed it, and its descendants may still be there.
    const { calls } = queue.shared.tracked(queue.name)
    await calls.applied(await calls.pending({}))
    return false
  }
}

/** Resolves with whether there was anything to change. */
async function onceApplied(
  { shared, name }: NamedQueue,
  response: { readonly isChanged: boolean; readonly pending?: Pending },
): Promise<boolean> {
  await shared.tracked(name).calls.applied(response)
  return response.isChanged
}

export async function showFlow(queue: NamedQueue, which: string | OneRun): Promise<FlowJob[]> {
  const query = nameOf(which)
  const { jobs } = await askQueue(queue, routes.showFlowAtStorage, { query })
  return jobs.map(({ displayName: _, isAwaited: __, ...job }) => job)
}

export async function cancelFlow(queue: NamedQueue, which: string | OneRun): Promise<boolean> {
  const body = { ...nameOf(which), first: true }
  return onceApplied(queue, await askQueue(queue, routes.cancelFlowAtStorage, { body }))
}

export async function countJobs(queue: NamedQueue): Promise<JobCounts> {
  const view = await askQueue(queue, routes.describeQueueAtStorage, {}, queue.shared.nodes.answerMs)
  const { available, running, blocked, unread = 0, schedule, isComplete, isPaused } = view
  const { retrying, completed, dead } = view.phases
  const { unsent: _, nextDueAt: __, ...tracked } = view.tracked ?? {}
  return {
    unread,
    available,
    running,
    retrying,
    blocked,
    scheduled: schedule?.count ?? null,
    completed,
    dead,
    isComplete,
    isPaused,
    ...(view.tracked && { tracked: tracked as TrackedCounts }),
  }
}

function positionOf(which: WhichJob): FindJobQuery {
  if (typeof which === 'string') return { id: checkedName('the id', which), first: true }
  const { partition, offset, id, runId } = (which ?? {}) as Partial<Record<keyof Job<unknown>, unknown>>
  if (typeof runId === 'string') return { runId }
  if (Number.isInteger(partition) && Number.isInteger(offset))
    return { partition: partition as number, offset: offset as number }
  if (typeof id === 'string') return { id, first: true }
  throw invalid(`the job is ${shown(which)}; expected its id, { runId } or { partition, offset }`)
}
