// Takes the copies of a failed move out of the target. If they ran there, the next move could not tell, and would copy them again.
// It reads nothing in Redis, which may be what has failed.

import { parseDeduplicationId, successorNoteName } from 'dmq-wire/rest/bullmq-deduplication'
import { schedulerNoteName } from 'dmq-wire/rest/bullmq-schedulers'
import { NEXT_RUN, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { keyOf } from '../adding.ts'
import type { Link } from '../link.ts'
import { MOVED } from './copy-of.ts'
import { batchesOf } from './plan.ts'
import type { Progress } from './progress.ts'

const STATES = ['delayed', 'prioritized', 'waiting', 'failed'] as const

/** Jobs become due while the pages are read. So it ends only after a pass that has found no copy. */
export async function removeCopies(link: Link, progress: Progress): Promise<void> {
  for (let found = 1; found > 0;) {
    found = 0
    for (const state of STATES) found += await removeCopiesIn(link, progress, state)
  }
}

async function removeCopiesIn(link: Link, progress: Progress, state: JobStatus['state']): Promise<number> {
  let found = 0
  for (let from = 0; ;) {
    const page = (await link.read({ page: { state, from, limit: STATUS_LIMITS.page } })).jobs
    if (page.length === 0) return found
    // One that has run was let go by somebody who has resumed the queue. It stays, so that it is not copied again.
    const copies = page.filter(
      (job): job is JobStatus => job?.fields[MOVED] !== undefined && job.startedAt === null,
    )
    for (const batch of batchesOf(copies)) await remove(link, progress, batch)
    found += copies.length
    from += page.length - copies.length
  }
}

async function remove(link: Link, progress: Progress, jobs: readonly JobStatus[]): Promise<void> {
  const notes = (await Promise.all(jobs.map(job => noteHeldBy(link, job)))).filter(note => note !== null)
  const names = notes.map(({ name }) => name)
  const successors = names.flatMap(name => parseDeduplicationId(name) ?? []).map(successorNoteName)
  await progress.write({ ifNotes: notes, ifJobs: jobs.map(({ id, state }) => ({ id, state })) }, [
    ...jobs.map(({ id }) => ({ remove: { id, isSilent: true } })),
    ...[...names, ...successors].map(name => ({ note: { name, value: null } })),
  ])
}

/** The scheduler whose next run it is, or its deduplication key. A scheduler that the application has declared since has another run. */
async function noteHeldBy(
  link: Link,
  { id, fields }: JobStatus,
): Promise<{ name: string; value: string } | null> {
  const key = JSON.parse(fields.opts!).deduplication?.id
  const name = fields[NEXT_RUN] ? schedulerNoteName(fields.scheduler!) : key && keyOf(key)
  const value = name ? (await link.note(name))?.value : undefined
  return value !== undefined && (fields[NEXT_RUN] || value === id) ? { name, value } : null
}
