// The dead jobs of a direct queue, in the form of a list of dead letters. The sequence number of a death stands for the offset.

import { NO_PARTITION } from '../../../shared/protocol/rest/job-limits.ts'
import type { LetterList, LettersQuery, LetterView } from '../../../shared/protocol/rest/letter-schemas.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import { SEARCH_MS, shortened } from '../merged-list.ts'
import { searchedOf } from '../searched.ts'
import type { Found, OpenQueue } from '../source.ts'

const PAGE = 500

export async function deadJobsAsLetters(
  { access: { clock }, topics, sources }: OpenQueue,
  { before, partition = 0, from = 0, limit, ...query }: LettersQuery & { readonly limit: number },
  isOldestFirst: boolean,
): Promise<LetterList> {
  const filter = jobTestOf(query)
  const end = clock.monotonic() + SEARCH_MS
  const letters: LetterView[] = []
  let after = before === undefined ? null : `0 ${before.replace(/\d+:/g, '').replace(',', ' ')}`
  let hasMore = partition === 0
  while (hasMore && letters.length < limit && (isOldestFirst || clock.monotonic() < end)) {
    const request = { phase: 'dead', after, limit: filter === null ? limit + 1 : PAGE, filter } as const
    const page = await sources.statuses.list(request, isOldestFirst ? from : undefined)
    const all = page.jobs.filter(({ job }) => filter?.(searchedOf(job)) ?? true)
    const taken = all.slice(0, limit - letters.length)
    letters.push(...taken.map(found => letterViewOf(topics.queue, shortened(found))))
    after = taken.length < all.length ? taken.at(-1)!.cursor : page.next
    hasMore = after !== null
  }
  if (isOldestFirst) return { letters, hasMore }
  const [, diedAt, sequence] = after?.split(' ') ?? []
  return { letters, hasMore, next: hasMore ? `0:${diedAt},1:${sequence}` : null }
}

function letterViewOf(queue: string, { job, listed }: Found): LetterView {
  const { id, attempts, diedAt, reason, record } = job
  const sequence = listed!.sequence!
  return {
    id,
    partition: 0,
    offset: sequence,
    diedAt: diedAt!,
    job: { topic: queue, partition: NO_PARTITION, offset: sequence },
    deliveryCount: attempts!,
    reason: reason ?? '',
    omitted: null,
    record: record!,
  }
}
