// What can be done to jobs in each state, and by whom.

import type { Phase } from 'dmq-wire/rest/job-phases'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'

export type Action = {
  readonly verb: string
  /** The text of a button for several jobs, such as `all`. */
  readonly label: (jobs: string) => string
  /** As the API and `dmq job` name it. */
  readonly name: 'retry' | 'remove'
  readonly phases: readonly Phase[]
  /** What becomes of the jobs. */
  readonly effect: string
  readonly done: string
}

export const ACTIONS: readonly Action[] = [
  {
    verb: 'Retry',
    label: jobs => `Retry ${jobs}`,
    name: 'retry',
    phases: ['dead'],
    effect:
      'A dead job becomes available again, with all its attempts. A parent first runs its failed descendants again.',
    done: 'retried',
  },
  {
    verb: 'Run now',
    label: jobs => `Run ${jobs} now`,
    name: 'retry',
    phases: ['scheduled', 'retrying'],
    effect:
      'Its delay, backoff or sleep ends. A job keeps the count of its attempts. One that waits for a signal goes on waiting.',
    done: 'made due',
  },
  {
    verb: 'Remove',
    label: jobs => `Remove ${jobs}`,
    name: 'remove',
    // In this order, since the removal of a job makes the next one with its key available.
    phases: ['scheduled', 'blocked', 'retrying', 'available', 'running', 'completed', 'dead'],
    effect:
      'A removed job does not run, and its result and log are deleted. If it is running, its signal aborts at the next renewal of its lock.',
    done: 'removed',
  },
]

/** READ on the queue, and WRITE on its schedule. */
export type Rights = { readonly onQueue: boolean; readonly onSchedule: boolean }

/** A job that no worker has had has only its id, which needs READ on the schedule. */
export function hasAddress({ id, offset, status }: FoundJob): boolean {
  return id !== null || offset !== null || Boolean(status.id)
}

export function canTake({ name, phases }: Action, job: FoundJob, { onQueue, onSchedule }: Rights): boolean {
  const phase = job.phase
  if (!phases.includes(phase) || !hasAddress(job)) return false
  if (name === 'retry' && job.status.wait?.signal !== undefined) return false
  return onQueue && (onSchedule || (phase !== 'scheduled' && phase !== 'completed'))
}

export function canTakeAll(phase: Phase, { onQueue, onSchedule }: Rights): boolean {
  return onQueue && (onSchedule || phase === 'dead')
}
