// Errors. Applications and BullMQ itself tell some of them by their messages, so those are worded as with Redis.

import { inspect } from 'node:util'
import type { JobsOptions } from 'bullmq'
import { QueueError } from '../../dmq-queue/src/internal.ts'

export function unsupported(what: string, advice: string): QueueError {
  return new QueueError('UNSUPPORTED', `DMQ does not support ${what}. ${advice}`)
}

/** Returns the call that replaces a repeatable job of BullMQ 5. */
export function schedulerCall(id: string, name: string, repeat: Readonly<Record<string, unknown>>): string {
  const { cron, pattern = cron, every, utc, tz = utc ? 'UTC' : undefined, limit, startDate, endDate } = repeat
  const timing = Object.entries({ pattern, every, tz, limit, startDate, endDate })
    .filter(([, value]) => value)
    .map(([key, value]) => `${key}: ${inspect(value instanceof Date ? value.getTime() : value)}`)
  return `queue.upsertJobScheduler(${inspect(id)}, { ${timing.join(', ')} }, { name: ${inspect(name)}, data, opts })`
}

/** BullMQ 6 would run such a job at once, and never again. */
export function refuseRepeat(name: string, opts: JobsOptions): void {
  const { repeat } = opts as { repeat?: Readonly<Record<string, unknown>> }
  // These are the options of a scheduler's job, which a handler may pass on to a job that is to run once.
  if (!repeat || (repeat.count !== undefined && opts.timestamp !== undefined)) return
  throw unsupported(
    'the option repeat, which BullMQ 6 has removed',
    `Call this instead of add: ${schedulerCall(`${repeat.key ?? opts.jobId ?? name}`, name, repeat)}`,
  )
}

/** Those of BullMQ's `ErrorCode`. This package loads nothing of BullMQ. */
const CODES = {
  JobNotExist: -1,
  JobLockNotExist: -2,
  JobNotInState: -3,
  JobPendingChildren: -4,
  ParentJobNotExist: -5,
  JobLockMismatch: -6,
  ParentJobCannotBeReplaced: -7,
  JobBelongsToJobScheduler: -8,
  JobHasFailedChildren: -9,
  SchedulerJobIdCollision: -10,
  SchedulerJobSlotsBusy: -11,
} as const

type BullmqError = Error & { readonly code: number }

export function bullmqError(name: keyof typeof CODES, message: string): BullmqError {
  return Object.assign(new Error(message), { code: CODES[name] })
}

export function missingJob(id: string, command: string): BullmqError {
  return bullmqError('JobNotExist', `Missing key for job ${id}. ${command}`)
}

export function missingLock(id: string, command: string): BullmqError {
  return bullmqError('JobLockNotExist', `Missing lock for job ${id}. ${command}`)
}

export function otherLock(id: string, command: string): BullmqError {
  return bullmqError('JobLockMismatch', `Lock mismatch for job ${id}. Cmd ${command} from active`)
}

export function notInState(id: string, state: string, command: string): BullmqError {
  return bullmqError('JobNotInState', `Job ${id} is not in the ${state} state. ${command}`)
}

export function missingParent(parentKey: string, command: string): BullmqError {
  return bullmqError('ParentJobNotExist', `Missing key for parent job ${parentKey}. ${command}`)
}

export function otherParent(parentKey: string): BullmqError {
  return bullmqError('ParentJobCannotBeReplaced', `The parent job ${parentKey} cannot be replaced. addJob`)
}

export function openChildren(id: string, command: string): BullmqError {
  return bullmqError('JobPendingChildren', `Job ${id} has pending dependencies. ${command}`)
}

export function failedChildren(id: string, command: string): BullmqError {
  const message = `Cannot complete job ${id} because it has at least one failed child. ${command}`
  return Object.assign(bullmqError('JobHasFailedChildren', message), { name: 'UnrecoverableError' })
}

export function ofScheduler(id: string): BullmqError {
  const message = `Job ${id} belongs to a job scheduler and cannot be removed directly. removeJob`
  return bullmqError('JobBelongsToJobScheduler', message)
}

export function schedulerTimeTaken(hasTriedOthers: boolean): BullmqError {
  const why = hasTriedOthers ? 'current and next time slots already have jobs' : 'job ID already exists'
  const name = hasTriedOthers ? 'SchedulerJobSlotsBusy' : 'SchedulerJobIdCollision'
  return bullmqError(name, `Cannot create job scheduler iteration - ${why}. addJobScheduler`)
}

/** BullMQ tells by this name that a job is not to be retried. */
export function unrecoverable(code: string, message: string): Error {
  return Object.assign(new QueueError(code, message), { name: 'UnrecoverableError' })
}

export function isMissingJob(error: unknown): boolean {
  return (error as BullmqError).code === CODES.JobNotExist
}

/** True if it says what has become of a job, and not that a call has failed. */
export function isAboutJob(error: unknown): boolean {
  return typeof (error as BullmqError).code === 'number'
}

/** True if a permission is lacking. */
export function isRefusal(error: unknown): boolean {
  return /_AUTHORIZATION_FAILED$/.test((error as QueueError).code)
}

export function isTooLarge(error: unknown): boolean {
  return /^(MESSAGE_TOO_LARGE|BODY_TOO_LARGE|HTTP_413)$/.test((error as QueueError).code)
}
