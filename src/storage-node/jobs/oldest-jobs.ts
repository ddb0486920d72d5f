// The jobs that `dmq explain` names.

import { DmqError, nullIfRefused } from '../../shared/base/errors.ts'
import { inParallel } from '../../shared/base/in-parallel.ts'
import { BLOCKED_MIN } from '../../shared/protocol/rest/job-limits.ts'
import type { QueuePartition } from '../../shared/protocol/rest/queue-view-schemas.ts'
import type { Found, PageRequest } from './source.ts'
import type { StatusSource } from './sources/status-source.ts'
import type { TopicSource } from './sources/topic-source.ts'

/** The oldest job is looked for in so many partitions, those with the most unfinished jobs first. */
const PARTITIONS_ASKED = 32
/** Statuses are not sorted by age, so it is looked for among the first ones of each state. */
const STATUSES_ASKED = 200
const LINES_TOLD = 3
const AT_ONCE = 4
const STATES = ['running', 'retrying', 'available', 'blocked'] as const

export type OldestJobs = {
  readonly oldest: Found | null
  /** False: a job that was not looked at may be older. */
  readonly isSure: boolean
  /** The first unfinished record of some partitions. */
  readonly firstRecords: readonly Found[]
  /** The jobs at which the longest lines of keys begin. */
  readonly lineHeads: readonly Found[]
  /** Why some records could not be read. */
  readonly unread: string | null
}

/** A schedule without a leader is a finding of its own, and must not keep the others from being told. */
export async function oldestJobsOf(topic: TopicSource, statuses: StatusSource): Promise<OldestJobs> {
  let unread: string | null = null
  const request: PageRequest = { phase: 'available', after: null, limit: STATUSES_ASKED, filter: null }

  async function firstIn(partitions: readonly QueuePartition[], fromOf: (one: QueuePartition) => number) {
    const jobs: Awaited<ReturnType<TopicSource['firstFrom']>>[number][] = []
    await inParallel(partitions, AT_ONCE, async one => {
      try {
        jobs.push(...(await topic.firstFrom(one.topic, one.partition, fromOf(one))))
      } catch (error) {
        if (!(error instanceof DmqError && error.code === 'RECORDS_UNREADABLE')) throw error
        unread = error.message
      }
    })
    // Each attempt at a tracked job has a record of its own, which knows of no other.
    return (await statuses.addedTo({ jobs, next: null }, request).catch(nullIfRefused))?.jobs ?? jobs
  }

  const behind = (await topic.count()).partitions
    .filter(({ lag, end }) => lag > 0 && end !== null)
    .sort((a, b) => b.unfinished - a.unfinished || b.oldestAvailableMs - a.oldestAvailableMs)
  const blocked = behind
    .filter(({ longestLine }) => (longestLine?.jobs ?? 0) >= BLOCKED_MIN)
    .sort((a, b) => b.longestLine!.jobs - a.longestLine!.jobs)
  const firstRecords = await firstIn(behind.slice(0, PARTITIONS_ASKED), () => 0)
  const lineHeads = await firstIn(blocked.slice(0, LINES_TOLD), ({ longestLine }) => longestLine!.offset)
  const pages = await Promise.all(
    STATES.map(phase => statuses.list({ ...request, phase }).catch(nullIfRefused)),
  )

  const all = [...firstRecords, ...pages.flatMap(page => page?.jobs ?? [])]
  const oldest = all.reduce<Found | null>(
    (one, other) => (one && sentAt(one) <= sentAt(other) ? one : other),
    null,
  )
  const isSure = behind.length <= PARTITIONS_ASKED && pages.every(page => page?.next === null)
  return { oldest, isSure, firstRecords, lineHeads, unread }
}

function sentAt({ job }: Found): number {
  return job.status?.addedAt ?? job.record?.timestamp ?? Number.POSITIVE_INFINITY
}
