import type { Clock } from '../../shared/io/clock.ts'
import type { ReasonCounts } from '../../shared/protocol/rest/letter-schemas.ts'
import { lastSetbackOf } from '../../shared/protocol/rest/tracked-as-found.ts'
import type { JobTest } from '../delivery/job-store/job-filter.ts'
import { ReasonTally } from './dead/reasons.ts'
import { SEARCH_MS } from './merged-list.ts'
import type { QueueJobs } from './queue-jobs.ts'

const PAGE = 1_000
const CURSOR = 'r'

/** Counts the retrying jobs by their reasons, as far as one request comes. */
export async function countRetryReasons(
  queue: QueueJobs,
  filter: JobTest | null,
  before: string | undefined,
  clock: Clock,
): Promise<ReasonCounts> {
  const tally = new ReasonTally()
  const end = clock.monotonic() + SEARCH_MS / 5
  let after = before?.slice(CURSOR.length)
  do {
    const { jobs, next } = await queue.list({ phases: ['retrying'], filter, after, limit: PAGE })
    for (const { job } of jobs)
      tally.add(job.reason ?? '', (job.status && lastSetbackOf(job.status)?.at) ?? 0)
    after = next ?? undefined
  } while (after !== undefined && clock.monotonic() < end)
  return tally.counts(after === undefined ? null : `${CURSOR}${after}`)
}

export function isOfRetries(cursor: string): boolean {
  return cursor.startsWith(CURSOR)
}
