// All dead jobs of a queue: first those that have only a status, then those with a dead letter.

import { DmqError } from '../../../shared/base/errors.ts'
import { redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import type {
  CoordinatedRedriveBody,
  LetterList,
  LettersQuery,
  ReasonCounts,
  Redriven,
} from '../../../shared/protocol/rest/letter-schemas.ts'
import { NOTHING_REDRIVEN } from '../../../shared/protocol/rest/queue-counts.ts'
import type { JobTest } from '../../delivery/job-store/job-filter.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import type { LeaderPlace } from '../bulk/bulk.ts'
import { bulkOf } from '../bulk/bulk-change.ts'
import { changeStatuses, scheduleFactsOf, selectStatuses } from '../bulk/statuses.ts'
import { searchedOf } from '../searched.ts'
import type { OpenQueue, SourcePage } from '../source.ts'
import { deadJobsAsLetters } from './as-letters.ts'
import { deathsIn, listDead, searchDead } from './dead-jobs.ts'
import { letterTestOf, letterView } from './letter.ts'
import { ReasonTally } from './reasons.ts'
import { firstRedrivePlace, Redrive } from './redrive.ts'

const PAGE = 1_000
const SEARCH_MS = 5_000
/** Begins a cursor of the counts by reason that lies among the statuses. */
const IN_STATUSES = 's'

export class DeadSet {
  readonly #open: OpenQueue

  constructor(open: OpenQueue) {
    this.#open = open
  }

  /** A queue that is not BullMQ's must not depend on its schedule. */
  async #hasStatuses(): Promise<boolean> {
    return this.#open.topics.isDirect || (await this.#open.sources.statuses.count()).phases.dead !== 0
  }

  /** `after` empty: from the newest on. */
  async #statusPage(after: string, filter: JobTest | null): Promise<SourcePage> {
    const page = await this.#open.sources.statuses.list({
      phase: 'dead',
      after: after || null,
      limit: PAGE,
      filter,
    })
    return {
      ...page,
      jobs: page.jobs.filter(({ job }) => !job.isDying && (filter?.(searchedOf(job)) ?? true)),
    }
  }

  /** Lists only the dead letters, with their own offsets. */
  async letters(query: LettersQuery & { readonly limit: number }): Promise<LetterList> {
    const { access, topics } = this.#open
    const { queue, letters } = topics
    const { newestFirst = false, before, partition, from, limit } = query
    const filter = jobTestOf(query)
    const isOldestFirst = !newestFirst && before === undefined && filter === null
    if (!isOldestFirst && (from ?? partition) !== undefined)
      throw new DmqError(
        'INVALID_REQUEST',
        'from and partition list the oldest dead jobs first. With newestFirst or a filter, page with before',
      )
    if (letters === null) return { letters: [], hasMore: false }
    if (topics.isDirect) return deadJobsAsLetters(this.#open, query, isOldestFirst)
    if (isOldestFirst) {
      const page = { partition, from: from ?? 0, limit }
      const { jobs, hasMore } = await access.jobs.queues.jobsIn(redriveGroupOf(queue), letters.name, page)
      return { letters: jobs.flatMap(job => letterView(queue, job) ?? []), hasMore }
    }
    return listDead(
      access,
      { queue, letterTopic: letters.name, isWanted: letterTestOf(filter), before },
      limit,
    )
  }

  async countReasons(filter: JobTest | null, before: string | undefined): Promise<ReasonCounts> {
    const { access, topics } = this.#open
    const { queue, letters } = topics
    const { clock } = access
    const tally = new ReasonTally()
    const isInStatuses = before?.startsWith(IN_STATUSES) ?? (await this.#hasStatuses())
    const end = clock.monotonic() + SEARCH_MS
    for (let after = isInStatuses ? (before?.slice(IN_STATUSES.length) ?? '') : null; after !== null;) {
      if (clock.monotonic() >= end) return tally.counts(`${IN_STATUSES}${after}`)
      const page = await this.#statusPage(after, filter)
      for (const { job } of page.jobs) tally.add(job.reason ?? '', job.diedAt!)
      after = page.next
    }
    if (letters === null || topics.isDirect) return tally.counts(null)

    const search = await searchDead(access, {
      queue,
      letterTopic: letters.name,
      isWanted: letterTestOf(filter),
      before: isInStatuses ? undefined : before,
    })
    for await (const [{ reason }, { timestamp }] of deathsIn(queue, search)) tally.add(reason, timestamp)
    return tally.counts(search.next)
  }

  /** One request of a redrive. The leader of the schedule takes the jobs without a dead letter first. */
  async redrive(asked: CoordinatedRedriveBody): Promise<Redriven> {
    const { access, topics } = this.#open
    const { filter, drop = false, next } = asked
    const hasStatuses = next === undefined ? await this.#hasStatuses() : next.statuses !== undefined
    if (!hasStatuses && !topics.isDirect) return new Redrive(access, topics.queue, asked).step()

    const bulk = bulkOf(this.#open, { action: drop ? 'remove' : 'retry', phases: ['dead'], filter })
    const { cursor, done } = bulk
    const leader = leaderPlaceIn(next?.statuses ?? '')
    if (leader === null) await selectStatuses(bulk, await scheduleFactsOf(bulk))
    else cursor.leader = leader
    const { statuses: _, ...place } =
      next ?? (await firstRedrivePlace(access, topics.isDirect ? { ...topics, letters: null } : topics))
    await changeStatuses(bulk)
    return {
      ...NOTHING_REDRIVEN,
      [drop ? 'dropped' : 'reopened']: done.tally.dead ?? 0,
      ...(done.spared > 0 && { cancelled: done.spared }),
      ...(done.staysDead && { idTaken: done.staysDead.idTaken }),
      next:
        cursor.leader === undefined
          ? topics.isDirect
            ? null
            : place
          : { ...place, statuses: textOf(cursor.leader) },
    }
  }
}

function textOf({ id, boundary, tally }: LeaderPlace): string {
  return `@${id} ${boundary.offset} ${boundary.sequence} ${tally.dead ?? 0}`
}

/** Null: the redrive has just begun. */
function leaderPlaceIn(text: string): LeaderPlace | null {
  const [, id, offset, sequence, dead] = /^@(\S+) (\d+) (\d+) (\d+)$/.exec(text) ?? []
  if (id === undefined) return null
  return {
    id,
    boundary: { offset: Number(offset), sequence: Number(sequence) },
    tally: { dead: Number(dead) },
  }
}
