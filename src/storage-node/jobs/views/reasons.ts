import { DmqError } from 'dmq-wire/base/errors'
import { lastSetbackOf } from 'dmq-wire/rest/found-job'
import type { ReasonCounts } from 'dmq-wire/rest/letter-schemas'
import { reasonGroupOf } from '../../../shared/protocol/rest/reason-groups.ts'
import type { JobTest } from '../store/job-filter.ts'
import { listJobs, SEARCH_MS } from './lists.ts'
import type { QueueJobs } from './queue-jobs.ts'

const REASONS_MAX = 1_000

/** Counts dead jobs by their reasons. */
class ReasonTally {
  #count = 0
  readonly #byReason = new Map<string, ReasonCounts['reasons'][number]>()

  add(text: string, diedAt: number): void {
    this.#count += 1
    const reason = reasonGroupOf(text)
    const { count = 0, lastDiedAt = diedAt } = this.#byReason.get(reason) ?? {}
    if (count > 0 || this.#byReason.size < REASONS_MAX)
      this.#byReason.set(reason, { reason, count: count + 1, lastDiedAt: Math.max(lastDiedAt, diedAt) })
  }

  counts(next: string | null): ReasonCounts {
    return {
      count: this.#count,
      reasons: [...this.#byReason.values()].sort((a, b) => b.count - a.count),
      next,
    }
  }
}

const PAGE = 1_000
/** Without a filter so many jobs are counted however busy the node is, so that the figures of a small queue are whole. */
const COUNTED_MIN = 5_000

/** `before`: the `next` of the last response, which begins with the first letter of its phase. */
export async function countReasons(
  queue: QueueJobs,
  phase: 'dead' | 'retrying',
  filter: JobTest | null,
  before: string | undefined,
): Promise<ReasonCounts> {
  if (before !== undefined && before[0] !== phase[0])
    throw new DmqError(
      'INVALID_REQUEST',
      `before is a cursor of another state; expected the next of a count of ${phase} jobs`,
    )
  const { clock } = queue.access
  const tally = new ReasonTally()
  const end = clock.monotonic() + SEARCH_MS / 5
  let after = before?.slice(1)
  let counted = 0
  do {
    const { jobs, next } = await listJobs(queue, { phases: [phase], filter, after, limit: PAGE })
    for (const { job } of jobs) tally.add(job.reason ?? '', job.diedAt ?? lastSetbackOf(job.status)?.at ?? 0)
    after = next ?? undefined
    counted += PAGE
  } while (after !== undefined && (clock.monotonic() < end || (filter === null && counted <= COUNTED_MIN)))
  return tally.counts(after === undefined ? null : `${phase[0]}${after}`)
}
