import { nullIfRefused } from 'dmq-wire/base/errors'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import { listJobs } from './lists.ts'
import type { QueueJobs } from './queue-jobs.ts'

/** Jobs are not sorted by age, so the oldest is looked for among the first ones of each state. */
const JOBS_ASKED = 200
const STATES = ['running', 'retrying', 'available', 'blocked'] as const

/**
 * Finds the job that `dmq explain` names. `isSure` false: one that was not looked at may be older.
 * A queue without a leader is a finding of its own, and must not keep the others from being told.
 */
export async function oldestJobOf(
  queue: QueueJobs,
): Promise<{ readonly oldest: FoundJob | null; readonly isSure: boolean }> {
  const pages = await Promise.all(
    STATES.map(phase =>
      listJobs(queue, { phases: [phase], filter: null, after: undefined, limit: JOBS_ASKED }).catch(
        nullIfRefused,
      ),
    ),
  )
  const [oldest = null] = pages
    .flatMap(page => page?.jobs.map(({ job }) => job) ?? [])
    .sort((a, b) => a.status.addedAt - b.status.addedAt)
  return { oldest, isSure: pages.every(page => page?.next === null) }
}
