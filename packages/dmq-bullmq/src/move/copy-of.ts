// A job of Redis as the change that adds it to DMQ, with its past.

import type { Change, ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { NEXT_RUN, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { QueueError } from '../../../dmq-queue/src/internal.ts'
import { keyOf, successorNote } from '../adding.ts'
import { addOf, delayMsOf, failureFields, priorityOf, within } from '../job-json.ts'
import { unsupported } from '../refusals.ts'
import type { StoredJob } from './source.ts'

/** The field by which a copy is told from the application's own jobs. It has the id that the job has in Redis. */
export const MOVED = 'movedFrom'

export type Role = {
  /** In DMQ. */
  readonly id: string
  readonly takesKey: boolean
  /** Left out for the run of a scheduler that is gone: BullMQ 6 reports an error for some of their keys. */
  readonly schedulerId: string | undefined
  readonly isNextRun: boolean
}

/** Throws what DMQ cannot take. */
export function copyOf(job: StoredJob, role: Role): ChangeOf<'add'> {
  const { json, dueAt } = job
  if (json.parentKey || json.opts.parent) throw inFlow('it has a parent')
  if (job.hasChildren || job.state === 'waiting-children') throw inFlow('it has children')
  if (dueAt !== null) delayMsOf(dueAt - Date.now())
  // Its place in the queue is kept without that option.
  const { lifo: _, ...opts } = json.opts
  const add = addOf({ ...json, opts: { ...opts, delay: 0 }, repeatJobKey: role.schedulerId ?? '' }, role.id)
  const { failedReason, stacktrace } = json
  const ttl = opts.deduplication?.ttl
  return {
    ...add,
    priority: priorityOf(json.priority || 0),
    ...(dueAt !== null && { deliverAt: dueAt }),
    ...(role.takesKey && {
      unless: { note: keyOf(json.deduplicationId!), ...(ttl && ttl > 0 && { forMs: Math.ceil(ttl) }) },
    }),
    fields: {
      ...add.fields,
      ...textsOf({
        opts: JSON.stringify(opts),
        delay: json.delay,
        processedOn: json.processedOn,
        finishedOn: json.finishedOn,
        [NEXT_RUN]: Number(role.isNextRun),
        [MOVED]: job.id,
      }),
      ...(failedReason && failureFields({ failedReason, stacktrace: stacktrace || '[]' })),
    },
    past: pastOf(job),
  }
}

/** Returns the note of the job that waits for this one; null: there is none. Throws what DMQ cannot take. */
export function successorOf({ json, successor }: StoredJob): Change | null {
  if (successor === null) return null
  if (json.deferredFailure !== undefined)
    throw unsupported(
      'a job that has stalled too often, and that another waits for',
      'Let an old worker fail it',
    )
  const { lifo: _, ...opts } = successor.opts
  // What this refuses would otherwise keep the worker from ending the job.
  addOf({ ...successor, opts, timestamp: Date.now() }, opts.jobId)
  return successorNote(json.deduplicationId!, { ...successor, opts })
}

function textsOf(values: Record<string, string | number | undefined>): Record<string, string> {
  return Object.fromEntries(Object.entries(values).flatMap(([name, one]) => (one ? [[name, `${one}`]] : [])))
}

function pastOf({ state, json }: StoredJob): NonNullable<ChangeOf<'add'>['past']> {
  const { attemptsMade: attempts = 0, attemptsStarted: starts = 0, progress } = json
  // A job that has stalled too often waits in Redis, only for the next worker to fail it.
  const failure = state === 'failed' ? (json.failedReason ?? '') : json.deferredFailure
  return {
    attempts,
    starts,
    ...(progress && {
      progress: within('progress', JSON.stringify(progress), STATUS_LIMITS.progressLength),
    }),
    ...(failure !== undefined && { failure: failure.slice(0, STATUS_LIMITS.reasonLength) }),
  }
}

function inFlow(why: string): QueueError {
  return unsupported(`the move of flows (${why})`, 'Let this flow finish on Redis first')
}
