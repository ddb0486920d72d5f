import { DmqError } from '../../../shared/base/errors.ts'
import { hasNoTopic, hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { CursorFacts } from '../../../shared/protocol/peers/subscription-messages.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import type { JobView, ShownRecord } from '../../../shared/protocol/rest/letter-schemas.ts'
import { phaseOf, phasesOfRecords, recordStateOf } from '../../../shared/protocol/rest/older-words.ts'
import type { FindJobQuery, FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import type { JobState } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import { NOTHING_KNOWN } from '../../../shared/protocol/rest/tracked-as-found.ts'
import { headerText, isStatusIdOf, jobIdOf } from '../../delivery/job-store/job-id.ts'
import { rangesIn } from '../../delivery/operators/coordinator-side.ts'
import type { PageOfJobs } from '../../delivery/operators/queues.ts'
import { shownRecord } from '../../delivery/shares/shown-record.ts'
import type { ChangeResult, JobAction } from '../../delivery/workers/leaders.ts'
import type { Position } from '../../queues/tracked/attempt.ts'
import type { Range } from '../../topics/records-from.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import { TopicReader } from '../../topics/topic-reader.ts'
import type { TopicRecord } from '../../topics/topic-record.ts'
import { isUnfinished } from '../dead/dead-jobs.ts'
import { NewestRecords } from '../newest-records.ts'
import type { RecordAccess } from '../record-access.ts'
import type { Acted, Found, JobSource, Lookup, PageRequest, QueueTopics, SourcePage } from '../source.ts'
import {
  type Counted,
  contentIn,
  FOUND_MAX,
  LOOKUP_BUDGET,
  NO_JOBS,
  newLookup,
  noteEnd,
  onlyTopicOf,
  VALUE_BYTES,
} from '../source.ts'
import type { LetterSource } from './letter-source.ts'
import { changeAt, positionOf } from './positions.ts'
import { asUnread, withoutEvents } from './unread-events.ts'

/** The leader of a partition looks up no more records for one request. */
const PAGE_MAX = 500
/** A page of a search has whole values, and ends when those have so many bytes. */
const SEARCHED_BYTES = 16 * 1024 * 1024

/** `records`: by their offsets. `endsAt`: those behind this offset were not read. */
type WholeRecords = {
  readonly records: ReadonlyMap<number, ShownRecord>
  readonly bytes: number
  readonly endsAt: number | null
}

/** The position that the status with this id names. */
export type TrackedRecord = { readonly id: string; readonly partition: number; readonly offset: number }

/** Offsets for the partitions of all topics. */
export type Bounds = { readonly starts?: readonly number[] | undefined; readonly ends: readonly number[] }

export type TopicFacts = ResponseIn<typeof messages.describeQueue>

/** The jobs whose records the share group has yet to finish. A tracked job is among them while it has such a record. A subscription has none. */
export class TopicSource implements JobSource {
  readonly #records: RecordAccess
  readonly #topics: QueueTopics
  readonly #letters: LetterSource

  constructor(records: RecordAccess, topics: QueueTopics, letters: LetterSource) {
    this.#records = records
    this.#topics = topics
    this.#letters = letters
  }

  get #topic(): Topic {
    return onlyTopicOf(this.#topics)
  }

  get isSubscribed(): boolean {
    return hasSubscription(this.#records.broker.clusterView.image, this.#topics.queue)
  }

  /** `cursor`: that of a subscription, whose unread events are counted from there on. */
  async count(cursor?: CursorFacts): Promise<Counted<TopicFacts>> {
    const { isSubscribed } = this
    const next = isSubscribed ? [...(cursor?.next ?? [])] : undefined
    const facts = await this.#records.jobs.queues.describeTopics(this.#topics.queue, next)
    const hasNone = hasNoTopic(this.#records.broker.clusterView.image, this.#topics.queue)
    const partitions = facts.partitions.map(one =>
      hasNone ? withoutEvents(one) : isSubscribed ? asUnread(one, cursor) : one,
    )
    return { ...facts, partitions, phases: phasesOfRecords(partitions) }
  }

  list(request: PageRequest): Promise<SourcePage> {
    return recordStateOf(request.phase) === null
      ? Promise.resolve(NO_JOBS)
      : this.walk(request.phase, request)
  }

  /** Lists by offset. `phase` null: all. */
  async walk(phase: Phase | null, request: Omit<PageRequest, 'phase'>, bounds?: Bounds): Promise<SourcePage> {
    if (this.isSubscribed) return NO_JOBS
    const [page, isComplete] = await Promise.all([
      this.#page((phase && recordStateOf(phase)) ?? undefined, request, bounds),
      (phase ?? 'available') !== 'available' || this.#doLeadersAnswer(),
    ])
    return { ...page, isComplete: isComplete && page.isComplete !== false }
  }

  /** Only its leader knows the jobs of a partition that no worker has reached. */
  async #doLeadersAnswer(): Promise<boolean> {
    const names = new Set(this.#topics.topics.map(({ name }) => name))
    return (await this.count()).partitions.every(({ topic, end }) => end !== null || !names.has(topic))
  }

  /** A cursor is the number of a partition among those of all topics, and an offset. */
  async #page(
    state: JobState | undefined,
    request: Omit<PageRequest, 'phase'>,
    bounds?: Bounds,
  ): Promise<SourcePage> {
    const all = this.#topics.topics.flatMap(topic =>
      Array.from(topic.rows, (_, partition) => ({ topic, partition })),
    )
    const [first = 0, firstOffset = 0] = request.after?.split(':').map(Number) ?? []
    const limit = Math.min(request.limit, PAGE_MAX)
    const jobs: SourcePage['jobs'][number][] = []
    let room = SEARCHED_BYTES
    let isComplete = true
    for (const [i, { topic, partition }] of all.entries()) {
      if (i < first) continue
      const from = Math.max(i === first ? firstOffset : 0, bounds?.starts?.[i] ?? 0)
      const end = bounds === undefined ? Number.POSITIVE_INFINITY : (bounds.ends[i] ?? 0)
      if (from >= end) continue
      const asked = { state, partition, from, limit: limit - jobs.length }
      const listed = await this.#views(topic, asked)
      // No filter finds a job without its record.
      if (listed.lacks === 'jobs' || (listed.lacks === 'records' && request.filter !== null))
        isComplete = false
      const views = listed.jobs.filter(({ offset }) => offset < end)
      const hasMore = listed.hasMore && views.length === listed.jobs.length
      const whole = request.filter === null ? undefined : await this.#wholeRecords(topic, views, room)
      for (const view of views) {
        const record = whole?.records.get(view.offset) ?? view.record
        const content = { id: record && jobIdOf(record.headers, view), record }
        jobs.push({ ...this.#foundOf(topic, view, content), cursor: `${i}:${view.offset + 1}` })
        if (view.offset === whole?.endsAt) return { jobs, next: jobs.at(-1)!.cursor, isComplete }
      }
      room -= whole?.bytes ?? 0
      if (hasMore || jobs.length === limit) return { jobs, next: jobs.at(-1)!.cursor, isComplete }
    }
    return { jobs, next: null, isComplete }
  }

  #views({ name }: Topic, asked: PageOfJobs): Promise<ResponseIn<typeof messages.listJobs>> {
    return this.#records.jobs.queues.jobsIn(this.#topics.queue, name, asked)
  }

  /** The coordinator tells only the beginnings of long records. This reads them until they have `room` bytes. */
  async #wholeRecords({ name }: Topic, views: readonly JobView[], room: number): Promise<WholeRecords> {
    const records = new Map<number, ShownRecord>()
    let bytes = 0
    const cut = views.filter(({ record }) => record?.isCut === true)
    for (const [start, end] of rangesIn(cut.map(({ offset }) => offset))) {
      const range = { partition: cut[0]!.partition, start, end }
      for await (const chunk of new TopicReader(this.#records.client, name, [range]).read())
        for (const record of chunk) {
          records.set(record.offset, shownRecord(record, VALUE_BYTES.searched))
          bytes += record.value?.length ?? 0
          if (bytes >= room) return { records, bytes, endsAt: record.offset }
        }
    }
    return { records, bytes, endsAt: null }
  }

  #foundOf(source: Topic, view: JobView, content: Pick<FoundJob, 'id' | 'record'>): Found {
    const { partition, offset, state, deliveryCount: attempts, worker, runningSince = null, until } = view
    const job = {
      partition,
      offset,
      phase: phaseOf({ state }),
      isDying: state === recordStateOf('dead'),
      attempts,
      worker,
      runningSince,
      reason: view.failure,
      diedAt: null,
      dueAt: state === 'running' ? null : until,
      ...(this.#topics.topics.length > 1 && { topic: source.name }),
      ...content,
    }
    return { job, source, owner: this, letters: [] }
  }

  async find(which: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    if (this.isSubscribed) return []
    const { id, partition = 0, offset, first } = which
    if (id === undefined)
      return [
        (await this.#unfinishedAt(partition, offset!, await this.#recordAt(partition, offset!))) ?? [],
      ].flat()
    const states = await this.#records.jobs.queues.unfinished(this.#topics.queue, this.#topic.name)
    const open = (await this.#wholeRanges([...states.keys()])).map(range => {
      const { ranges, next } = states[range.partition]!
      return { ...range, start: Math.min(range.end, Math.max(range.start, ranges[0]?.[0] ?? next)) }
    })
    const isOpen = (record: TopicRecord): boolean =>
      jobIdOf(record.headers, record) === id && isUnfinished(states[record.partition]!, record.offset)
    const records = await this.#search(open, isOpen, first === true ? 1 : FOUND_MAX, lookup)
    const found: Found[] = []
    for (const record of records) {
      const unfinished = await this.#unfinishedAt(record.partition, record.offset, record)
      if (unfinished !== null) found.push(unfinished)
    }
    // If the first has finished meanwhile, an older one may not have.
    const isAgain = first === true && records.length > 0 && found.length === 0
    return isAgain ? (await this.find({ ...which, first: false }, lookup)).slice(0, 1) : found
  }

  /** Finds the newest record of a job that no source has. */
  async findDone({ id, partition = 0, offset }: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    if (this.isSubscribed) return []
    const hasId = (record: TopicRecord): boolean => jobIdOf(record.headers, record) === id
    const records =
      id === undefined
        ? [(await this.#recordAt(partition, offset!)) ?? []].flat()
        : await this.#search(await this.#wholeRanges([...this.#topic.rows.keys()]), hasId, 1, lookup)
    return records.map(record => {
      const position = { partition: record.partition, offset: record.offset }
      const facts = { ...NOTHING_KNOWN, ...position, attempts: null, phase: 'done' } as const
      return {
        job: { ...facts, ...contentIn(record, record) },
        source: this.#topic,
        owner: this,
        letters: [],
      }
    })
  }

  /** Resolves with the id that the event at a position asks for. Undefined: none, or it is deleted. */
  async idGivenAt({ partition, offset }: Position): Promise<string | undefined> {
    return headerText((await this.#recordAt(partition, offset))?.headers ?? [], SCHEDULE_HEADERS.id)
  }

  /** Unlike {@link find} it does not read the record. Undefined: the job is finished. */
  async phaseAt(partition: number, offset: number): Promise<Phase | undefined> {
    return (await this.#unfinishedAt(partition, offset, undefined))?.job.phase as Phase | undefined
  }

  /** Resolves with whether each of these records is unfinished. */
  async areUnfinished(positions: readonly Position[]): Promise<boolean[]> {
    const states = await this.#records.jobs.queues.unfinished(this.#topics.queue, this.#topic.name)
    return positions.map(({ partition, offset }) => {
      const state = states[partition]
      return state !== undefined && isUnfinished(state, offset)
    })
  }

  /** Resolves with the first unfinished job of a partition from an offset on, if it has one. */
  async firstFrom(topicName: string, partition: number, from: number): Promise<SourcePage['jobs']> {
    const topic = this.#topics.topics.find(({ name }) => name === topicName)
    if (topic === undefined) return []
    const { jobs } = await this.#views(topic, { partition, from, limit: 1 })
    return jobs.map(view => {
      const content = { id: view.record && jobIdOf(view.record.headers, view), record: view.record }
      const found = this.#foundOf(topic, view, content)
      return { ...found, job: { ...found.job, topic: topicName }, cursor: '' }
    })
  }

  /** Resolves with those records of tracked jobs that the queue has yet to finish. */
  async unfinishedAmong(all: readonly TrackedRecord[]): Promise<TrackedRecord[]> {
    if (all.length === 0) return []
    const areOpen = await this.areUnfinished(all)
    const unfinished: TrackedRecord[] = []
    for (const [i, one] of all.entries())
      if (areOpen[i] && (await this.#isOwnRecord(one))) unfinished.push(one)
    return unfinished
  }

  /** A status outlives its record, so its position may be that of another job: the topic was created again, or an unclean election has cut it. */
  async #isOwnRecord({ id, partition, offset }: TrackedRecord): Promise<boolean> {
    // Its record may be in a bucket that does not answer, and that may be why its dead letter is late.
    if ((await this.phaseAt(partition, offset)) === 'dead') return true
    const record = await this.#recordAt(partition, offset)
    return record !== undefined && isStatusIdOf(id, jobIdOf(record.headers, record), record)
  }

  async #recordAt(partition: number, offset: number): Promise<TopicRecord | undefined> {
    const [whole] = await this.#wholeRanges([partition])
    const range = { partition, start: Math.max(offset, whole!.start), end: Math.min(offset + 1, whole!.end) }
    return (await this.#search([range], () => true, 1, newLookup()))[0]
  }

  #wholeRanges(partitions: readonly number[]): Promise<Range[]> {
    return rangesFrom(this.#records.client, this.#topic.name, partitions, { kind: 'earliest' })
  }

  async #search(
    ranges: readonly Range[],
    isWanted: (record: TopicRecord) => boolean,
    max: number,
    lookup: Lookup,
  ): Promise<TopicRecord[]> {
    const search = new NewestRecords(this.#records.client, this.#topic.name, ranges, isWanted, LOOKUP_BUDGET)
    const found: TopicRecord[] = []
    for await (const record of search.read()) if (found.push(record) === max) return found
    noteEnd(lookup, search)
    return found
  }

  /** `record` is left out if it is deleted. */
  async #unfinishedAt(
    partition: number,
    offset: number,
    record: TopicRecord | undefined,
  ): Promise<Found | null> {
    const source = this.#topic
    const { jobs } = await this.#views(source, { partition, from: offset, limit: 1 })
    const view = jobs.find(one => one.offset === offset)
    if (view !== undefined)
      return this.#foundOf(
        source,
        view,
        record === undefined ? { id: null, record: null } : contentIn(record, record),
      )
    // The list lacks a job that no worker has reached if its leader is silent. Such a job must not pass for done.
    const states =
      record === undefined ? [] : await this.#records.jobs.queues.unfinished(this.#topics.queue, source.name)
    if (states[partition] === undefined || !isUnfinished(states[partition], offset)) return null
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `the leader of ${source.name}-${partition} does not say what has become of this job. Try again`,
    )
  }

  async act(found: Found, action: JobAction): Promise<Acted> {
    const { phase } = found.job
    const change = (): Promise<ChangeResult[]> =>
      changeAt(this.#records, this.#topics, action, [positionOf(found.source, found)])
    if (action === 'remove') {
      if (phase === 'done') return 'unchanged'
      // A retry that ended halfway has left these, and a redrive would bring the job back.
      if (found.letters.length > 0) await this.#letters.drop(found)
      // It may have died since it was found, and then has a dead letter.
      return (await change())[0] === 'unchanged' ? 'moved' : 'changed'
    }
    const isResumed = await this.#letters.finishRetry(found)
    if (phase === 'dead') return 'moved'
    if (phase === 'retrying') await change()
    return phase === 'retrying' || isResumed ? 'changed' : 'unchanged'
  }
}
