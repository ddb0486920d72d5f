// The group of a job, as BullMQ Pro calls it, is its key.

import type { Job } from 'bullmq'
import { commandLine } from 'dmq-wire/base/command-line'
import { KEY_LIMITS } from 'dmq-wire/base/queue-ranges'
import { invalid, shown } from '../../dmq-queue/src/internal.ts'
import { unsupported } from './refusals.ts'

const HOLD_MS_MAX = 86_400_000

export type HoldsGroups = { holdGroup(id: string, ms: number): void }

/** What takes the place of the other fields of a group in BullMQ Pro. */
const OF_GROUPS: Readonly<Record<string, string>> = {
  maxSize: 'Give the queue maxJobsPerKey',
  priority: 'Give the job the option priority',
  concurrency: 'Give the queue maxRunningPerKey',
  limit: 'Give the queue ratePerKey',
}

/** In BullMQ Pro a worker has the limits of all groups. Here they belong to the queue. */
export function warnOfGroups(queue: string, options: object): void {
  if (!('group' in options) || options.group == null) return
  process.emitWarning(
    `the option group of a Worker has no effect. Give its queue the limits: ${commandLine('queue limit', [queue], { '--max-running-per-key': '10', '--rate-per-key': '10/s' })}`,
    'DmqWarning',
  )
}

export function keyOfGroup(group: { readonly id?: unknown }): string {
  const { id, ...others } = group
  if (!((typeof id === 'string' && id !== '' && id.length <= KEY_LIMITS.length) || Number.isFinite(id)))
    throw invalid(
      `the group is ${shown(group)}; expected { id } with a number, or a text of 1 to ${KEY_LIMITS.length} characters`,
    )
  const other = Object.entries(others).find(([, value]) => value !== undefined)?.[0]
  if (other === undefined) return `${id}`
  throw unsupported(`group.${other}`, Object.hasOwn(OF_GROUPS, other) ? OF_GROUPS[other]! : 'Leave it out')
}

/**
 * For a handler that has got a 429: when this attempt ends, no job of its group begins for `ms`.
 *
 * ```ts
 * rateLimitGroup(job, 30_000)
 * throw Worker.RateLimitError()
 * ```
 */
export function rateLimitGroup(job: Pick<Job, 'id' | 'opts'>, ms: number): void {
  const { backend } = job as unknown as { readonly backend?: Partial<HoldsGroups> }
  if (backend?.holdGroup === undefined || job.opts.group == null)
    throw invalid(
      'rateLimitGroup takes the job that a handler has got from a queue of DMQ, and that must have a group',
    )
  if (!(ms > 0 && ms <= HOLD_MS_MAX))
    throw invalid(`the time is ${shown(ms)}; expected milliseconds, up to a day`)
  backend.holdGroup(job.id!, Math.ceil(ms))
}
