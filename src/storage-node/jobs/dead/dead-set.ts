// All dead jobs of a queue: first those that have only a status, then those with a dead letter.

import { isQueueOfBullmq } from '../../../shared/base/bullmq-names.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { redriveGroupOf, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type {
  CoordinatedRedriveBody,
  LetterList,
  LettersQuery,
  ReasonCounts,
  Redriven,
  RedrivePlace,
} from '../../../shared/protocol/rest/letter-schemas.ts'
import { NOTHING_REDRIVEN } from '../../../shared/protocol/rest/queue-counts.ts'
import type { JobTest } from '../job-filter.ts'
import { jobTestOf, searchedOf } from '../job-filter.ts'
import type { JobAccess } from '../record-access.ts'
import type { QueueTopics, SourcePage } from '../source.ts'
import type { StatusSource } from '../sources/status-source.ts'
import { deathsIn, listDead, searchDead } from './dead-jobs.ts'
import { letterTestOf, letterView } from './letter.ts'
import { LetterStatuses } from './letter-statuses.ts'
import { ReasonTally } from './reasons.ts'
import { Redrive } from './redrive.ts'

const PAGE = 1_000
const SEARCH_MS = 5_000
/** Begins a cursor of the counts by reason that lies among the statuses. */
const IN_STATUSES = 's'

export class DeadSet {
  readonly #access: JobAccess
  readonly #topics: QueueTopics
  readonly #statuses: StatusSource

  constructor(access: JobAccess, topics: QueueTopics, statuses: StatusSource) {
    this.#access = access
    this.#topics = topics
    this.#statuses = statuses
  }

  /** A leader of release 0.6 cannot list statuses, and tells of none. A queue that is not BullMQ's must not depend on its schedule. */
  async #hasStatuses(): Promise<boolean> {
    const { queue } = this.#topics
    const { schedule, ofStatuses } = await this.#statuses.count()
    const isBullmq = isQueueOfBullmq(queue, shareRulesOf(this.#access.node.image.cluster, queue))
    return (ofStatuses?.dead ?? 0) > 0 || (isBullmq && schedule?.count === null)
  }

  /** `after` empty: from the newest on. */
  async #statusPage(after: string, filter: JobTest | null): Promise<SourcePage> {
    const page = await this.#statuses.list({ phase: 'dead', after: after || null, limit: PAGE, filter })
    return {
      ...page,
      jobs: page.jobs.filter(({ job }) => !job.isDying && (filter?.(searchedOf(job)) ?? true)),
    }
  }

  /** Lists only the dead letters, with their own offsets. */
  async letters(query: LettersQuery & { readonly limit: number }): Promise<LetterList> {
    const { queue, letters } = this.#topics
    if (letters === null) return { letters: [], hasMore: false }
    const { newestFirst = false, before, partition, from, limit } = query
    const filter = jobTestOf(query)
    if (!newestFirst && before === undefined && filter === null) {
      const topics = [letters.name]
      const asked = { group: redriveGroupOf(queue), topic: letters.name, topics, readable: topics }
      const { jobs, hasMore } = await this.#access.jobs.queues.jobs({
        ...asked,
        partition,
        from: from ?? 0,
        limit,
      })
      return { letters: jobs.flatMap(job => letterView(queue, job) ?? []), hasMore }
    }
    if ((from ?? partition) !== undefined)
      throw new DmqError(
        'INVALID_REQUEST',
        'from and partition list the oldest dead jobs first. With newestFirst or a filter, page with before',
      )
    return listDead(
      this.#access,
      { queue, letterTopic: letters.name, isWanted: letterTestOf(filter), before },
      limit,
    )
  }

  async countReasons(filter: JobTest | null, before: string | undefined): Promise<ReasonCounts> {
    const { queue, letters } = this.#topics
    const { clock } = this.#access
    const tally = new ReasonTally()
    const isInStatuses = before?.startsWith(IN_STATUSES) ?? (await this.#hasStatuses())
    const end = clock.monotonic() + SEARCH_MS
    for (let after = isInStatuses ? (before?.slice(IN_STATUSES.length) ?? '') : null; after !== null; ) {
      if (clock.monotonic() >= end) return tally.counts(`${IN_STATUSES}${after}`)
      const page = await this.#statusPage(after, filter)
      for (const { job } of page.jobs) tally.add(job.reason ?? '', job.diedAt!)
      after = page.next
    }
    if (letters === null) return tally.counts(null)

    const search = await searchDead(this.#access, {
      queue,
      letterTopic: letters.name,
      isWanted: letterTestOf(filter),
      before: isInStatuses ? undefined : before,
    })
    for await (const [{ reason }, { timestamp }] of deathsIn(queue, search)) tally.add(reason, timestamp)
    return tally.counts(search.next)
  }

  /** One request of a redrive. Statuses are taken from the newest back, so a job that dies again is not met twice. */
  async redrive(asked: CoordinatedRedriveBody): Promise<Redriven> {
    const { queue } = this.#topics
    const hasStatuses =
      asked.next === undefined ? await this.#hasStatuses() : asked.next.statuses !== undefined
    if (!hasStatuses) return new Redrive(this.#access, queue, asked).step()

    const { statuses: after = '', ...place } = asked.next ?? (await this.#firstPlace())
    const page = await this.#statusPage(after, jobTestOf(asked.filter))
    const ids = page.jobs.map(({ job }) => job.status!.id)
    const unchanged = await new LetterStatuses(this.#access, queue).change(
      ids,
      asked.drop === true ? 'remove' : 'retry',
    )
    const done = {
      ...NOTHING_REDRIVEN,
      [asked.drop === true ? 'dropped' : 'reopened']: ids.length - unchanged.size,
    }
    return { ...done, next: page.next === null ? place : { ...place, statuses: page.next } }
  }

  /** The ends are taken first, so a job that this redrive has retried stays dead if it gets a dead letter. */
  async #firstPlace(): Promise<RedrivePlace> {
    const { queue, letters } = this.#topics
    const ends = letters === null ? [] : await this.#access.jobs.queues.beginRedrive(queue, letters.name)
    return { node: '', letterTopicId: letters?.id ?? '', ends }
  }
}
