// A drawn job, in the words of each library.

import type * as bullmq from 'bullmq'
import type { NewChild, NewJob } from '../../../packages/dmq-queue/src/index.ts'
import { HOUR_MS, type World } from '../world.ts'
import { DELAY_MS, type Draft, valueFor } from './drafts.ts'
import type { Value } from './scene.ts'

export function newJobOf({ job, hasOwnKey, unique, children }: Draft): NewJob<Value> {
  const keep = job.keepsNothing ? { count: 0 } : undefined
  return {
    value: valueFor(job),
    id: job.isIdChosen ? job.id! : undefined,
    key: hasOwnKey ? job.key! : undefined,
    unique,
    priority: job.priority || undefined,
    attempts: job.attempts ?? undefined,
    delayMs: job.isDelayed ? DELAY_MS : undefined,
    keepCompleted: keep,
    keepFailed: keep,
    children: children.length === 0 ? undefined : children.map(newChildOf),
  }
}

export function newChildOf(draft: Draft): NewChild {
  return { ...newJobOf(draft), queue: draft.job.queue, ifFailed: draft.job.ifFailed }
}

const IF_FAILED = {
  failParent: { failParentOnFailure: true },
  wait: {},
  ignore: { ignoreDependencyOnFailure: true },
  runParent: { continueParentOnFailure: true },
}

export function bullOptionsOf({ job, hasOwnKey, unique }: Draft, { settings }: World): bullmq.JobsOptions {
  const deduplication = { id: job.id!, keepLastIfActive: unique === 'untilDone' }
  return {
    attempts: job.attempts!,
    ...(settings.backoff === 'fixed' && { backoff: { type: 'fixed', delay: HOUR_MS } }),
    ...(job.isIdChosen && (unique === undefined ? { jobId: job.id! } : { deduplication })),
    ...(hasOwnKey && { group: { id: job.key! } }),
    ...(job.priority > 0 && { priority: job.priority }),
    ...(job.isDelayed && !(unique === 'untilDone') && { delay: DELAY_MS }),
    ...(job.keepsNothing && { removeOnComplete: true, removeOnFail: true }),
    ...(job.parent !== null && IF_FAILED[job.ifFailed]),
  }
}

export function bullFlowOf(draft: Draft, world: World): bullmq.FlowJob {
  const { job, children } = draft
  return {
    name: 'job',
    queueName: job.queue,
    data: valueFor(job),
    opts: bullOptionsOf(draft, world),
    ...(children.length > 0 && { children: children.map(child => bullFlowOf(child, world)) }),
  }
}
