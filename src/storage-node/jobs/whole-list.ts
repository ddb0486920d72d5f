// A list of all unfinished jobs, or of all jobs. It goes once through each source, in the order in which jobs move between them, so it
// misses none. The leader of the schedule remembers the jobs that may come again in a later source.

import Type, { type Static } from 'typebox'
import { Check } from 'typebox/value'
import { DmqError } from '../../shared/base/errors.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { Traces } from '../../shared/protocol/peers/bulk-messages.ts'
import { PHASES_OF, type Phase } from '../../shared/protocol/rest/job-phases.ts'
import { parsedJson } from '../../shared/where/comparison.ts'
import { UNKNOWN, type Unknown } from '../broker/peer-client.ts'
import { statusesOf } from '../delivery/job-store/statuses-of.ts'
import { statusesNotServed } from './faults.ts'
import {
  badCursor,
  type FoundPage,
  type ListRequest,
  mergedList,
  SEARCH_MS,
  SEARCH_PAGE,
  shortened,
} from './merged-list.ts'
import type { JobAccess } from './record-access.ts'
import { searchedOf } from './searched.ts'
import {
  type Found,
  NO_JOBS,
  type OpenQueue,
  type QueueTopics,
  type SourcePage,
  type Sources,
  valueBytesFor,
} from './source.ts'
import { textOfTraces, tracesOf } from './traces.ts'

/**
 * `first`: the first statuses, which most lists need alone. `tail`: the records that were written since the list began, among them the
 * delayed jobs that have left the schedule ahead of it. `statuses`: all that are unfinished then.
 */
const STAGES = {
  direct: ['first', 'topic', 'delayed', 'tail', 'statuses', 'finished'],
  onTopic: ['topic', 'delayed', 'tail', 'first', 'statuses', 'finished'],
} as const
type Stage = (typeof STAGES.direct)[number]

const Offsets = Type.Optional(Type.Array(Type.Integer()))
const Cursor = Type.Object({
  id: Type.String({ maxLength: 60 }),
  page: Type.Integer({ minimum: 0, maximum: 100_000_000 }),
  order: Type.Enum(['direct', 'onTopic']),
  stage: Type.Integer({ minimum: 0 }),
  after: Type.Optional(Type.String()),
  starts: Offsets,
  ends: Offsets,
  /** `first` has shown all statuses that the schedule had at this offset. */
  changedSince: Type.Optional(Type.Integer()),
  /** `statuses` has shown the jobs that have finished after this sequence number. */
  sequence: Type.Optional(Type.Number()),
})
type Cursor = Static<typeof Cursor>

/** Tells its cursors from those of {@link mergedList}. */
const PREFIX = 'w.'
/** For a partition whose leader is silent. With more digits, `parsedJson` would not return a number. */
const UNKNOWN_END = 1e13

export async function listJobs(open: OpenQueue, request: ListRequest): Promise<FoundPage> {
  const { access, topics, sources } = open
  const { phases, after } = request
  if (after?.startsWith(PREFIX)) return new WholeList(open, request, cursorIn(after)).page()
  // A job can go from one of the other words' states to another only by running.
  const isOfSeveral = after === undefined && phases.includes('available') && phases.includes('running')
  if (!isOfSeveral) return mergedList(sources, request, access.clock)
  const order = shareRulesOf(access.node.image.cluster, topics.queue).isDirect ? 'direct' : 'onTopic'
  return new WholeList(open, request, { id: access.jobs.tracked.newCall(), page: 0, order, stage: 0 }).page()
}

/** One page. */
class WholeList {
  readonly #access: JobAccess
  readonly #topics: QueueTopics
  readonly #sources: Sources
  readonly #request: ListRequest
  readonly #cursor: Cursor
  /** Null: the queue has none, or the caller may not know of it. */
  readonly #schedule: Topic | null
  readonly #jobs: Found[] = []
  readonly #toRemember: Traces[] = []
  readonly #onThisPage = new Set<string>()

  constructor({ access, topics, sources }: OpenQueue, request: ListRequest, cursor: Cursor) {
    this.#access = access
    this.#topics = topics
    this.#sources = sources
    this.#request = request
    this.#cursor = cursor
    this.#schedule = topics.schedule && statusesOf(access.node.image, topics.queue)
  }

  async page(): Promise<FoundPage> {
    const cursor = this.#cursor
    const { clock } = this.#access
    const stages = STAGES[cursor.order]
    const end = clock.monotonic() + SEARCH_MS
    let isComplete = true
    while (
      cursor.stage < stages.length &&
      this.#jobs.length < this.#request.limit &&
      clock.monotonic() < end
    ) {
      const stage = stages[cursor.stage]!
      const page = await this.#read(stage)
      isComplete &&= page.isComplete !== false
      const after = await this.#take(stage, page)
      if (stage === 'first' && after !== null) delete cursor.changedSince
      if (after !== null && stage !== 'first') cursor.after = after
      else {
        cursor.stage += 1
        delete cursor.after
      }
    }
    const rankOf = ({ job }: Found): number => PHASES_OF.all.indexOf(job.phase as Phase)
    const jobs = this.#jobs.sort((a, b) => rankOf(a) - rankOf(b))
    if (cursor.stage >= stages.length) return { jobs, next: null, isComplete }
    await this.#compare([], this.#toRemember)
    const next = Buffer.from(JSON.stringify({ ...cursor, page: cursor.page + 1 })).toString('base64url')
    return { jobs, next: `${PREFIX}${next}`, isComplete }
  }

  /** Adds the jobs of a source's page until this page is full. Resolves with where that source goes on; null: it has no more. */
  async #take(stage: Stage, { jobs: all, next, isFiltered }: SourcePage): Promise<string | null> {
    const { phases, filter, limit } = this.#request
    const isMeant = ({ job, listed, isSuperseded }: Found): boolean => {
      if (isSuperseded) return false
      if (!phases.includes(job.phase as Phase) || !(isFiltered || (filter?.(searchedOf(job)) ?? true)))
        return false
      if (stage === 'finished')
        return (listed?.sequence ?? 0) <= (this.#cursor.sequence ?? Number.POSITIVE_INFINITY)
      return stage === 'statuses' || (job.phase !== 'dead' && job.phase !== 'completed')
    }
    const meant = all.filter(isMeant)
    const traces = meant.map(found => tracesOf(found, this.#topics.queue))
    const wereShown =
      this.#cursor.page === 0 || meant.length === 0
        ? []
        : await this.#compare(traces.map(({ asked }) => asked))
    for (const [i, found] of meant.entries()) {
      const { asked, own } = traces[i]!
      if (wereShown[i] || textOfTraces(asked).some(text => this.#onThisPage.has(text))) continue
      for (const text of textOfTraces(own)) this.#onThisPage.add(text)
      if (stage !== 'statuses' && stage !== 'finished') this.#toRemember.push(own)
      if (this.#jobs.push(filter === null ? found : shortened(found)) === limit && found !== all.at(-1))
        return found.cursor
    }
    return next
  }

  async #read(stage: Stage): Promise<SourcePage> {
    const { schedule, topic, statuses } = this.#sources
    const { filter, limit } = this.#request
    const cursor = this.#cursor
    const request = { filter, after: cursor.after ?? null, limit: filter === null ? limit : SEARCH_PAGE }
    if (stage === 'first' || stage === 'statuses') return this.#statuses(stage === 'first', request.limit)
    if (stage === 'delayed') return schedule.list({ ...request, phase: 'scheduled' })
    if (stage === 'finished') return this.#finished()
    if (topic.isSubscribed || (stage === 'tail' && this.#topics.schedule === null)) return NO_JOBS
    if (cursor.after === undefined) await this.#noteBounds(stage)
    const page = await topic.walk(null, request, { starts: cursor.starts, ends: cursor.ends ?? [] })
    // The tail would not know where it begins.
    const lacksEnd = cursor.after === undefined && cursor.ends!.includes(UNKNOWN_END)
    return statuses.addedTo(lacksEnd ? { ...page, isComplete: false } : page, request)
  }

  /** Without an end, a list would follow a busy sender for ever. */
  async #noteBounds(stage: 'topic' | 'tail'): Promise<void> {
    const cursor = this.#cursor
    const names = new Set(this.#topics.topics.map(({ name }) => name))
    const partitions = (await this.#sources.topic.count()).partitions.filter(({ topic }) => names.has(topic))
    const starts = stage === 'tail' ? (cursor.ends ?? []) : []
    cursor.ends = partitions.map(({ end }) => end ?? UNKNOWN_END)
    cursor.starts = partitions.map(({ lag, end }, i) => (lag === 0 && end !== null ? end : (starts[i] ?? 0)))
  }

  async #statuses(isFirst: boolean, limit: number): Promise<SourcePage> {
    const cursor = this.#cursor
    const schedule = this.#schedule
    if (schedule === null) return NO_JOBS
    if (!isFirst) {
      delete cursor.starts
      delete cursor.ends
    }
    const { boundary, jobs, next } = this.#served(
      await this.#access.jobs.tracked.ask('listUnfinished', schedule, {
        id: cursor.id,
        page: cursor.page,
        from: isFirst ? null : Number(cursor.after ?? 0),
        limit,
        valueBytes: valueBytesFor(this.#request),
        keyHash: this.#request.filter?.keyHash,
        changedSince: cursor.changedSince,
      }),
    )
    if (isFirst) cursor.changedSince = boundary.offset
    else cursor.sequence = boundary.sequence
    return {
      jobs: jobs.map(one => ({ ...this.#sources.statuses.listedOf(schedule, one), cursor: one.cursor })),
      next: next === null ? null : `${next}`,
    }
  }

  /** Finished jobs keep their places. */
  async #finished(): Promise<SourcePage> {
    const { phases: all, filter, limit } = this.#request
    const phases = all.filter(phase => phase === 'dead' || phase === 'completed')
    const request = { phases, filter, after: this.#cursor.after, limit: limit - this.#jobs.length }
    const { jobs, next, isComplete } = await mergedList(this.#sources, request, this.#access.clock)
    return { jobs: jobs.map(found => ({ ...found, cursor: '' })), next, isComplete, isFiltered: true }
  }

  async #compare(asked: Traces[], shown?: Traces[]): Promise<boolean[]> {
    if (this.#schedule === null) return []
    const { id, page } = this.#cursor
    return this.#served(
      await this.#access.jobs.tracked.ask('compareListed', this.#schedule, { id, page, asked, shown }),
    )
  }

  #served<T>(response: T | 'lost' | Unknown): T {
    if (response === UNKNOWN) throw statusesNotServed(this.#schedule!)
    if (response !== 'lost') return response
    throw new DmqError(
      'SEARCH_INCOMPLETE',
      `this list of the jobs of ${this.#topics.queue} cannot go on without missing or repeating some: the queue has another leader now, or the list has rested for too long. Begin it again, or list one state, which can always go on`,
    )
  }
}

function cursorIn(text: string): Cursor {
  const cursor = parsedJson(Buffer.from(text.slice(PREFIX.length), 'base64url').toString())
  if (!Check(Cursor, cursor)) throw badCursor()
  const isFinished = STAGES[cursor.order][cursor.stage] === 'finished'
  if (isFinished || /^(\d[\d.]*([ :]\d+)?)?$/.test(cursor.after ?? '')) return cursor
  throw badCursor()
}
