import { DmqError } from '../../shared/base/errors.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { isLetterHeader } from '../../shared/protocol/kafka/dead-letter.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { ShownSchedule } from '../../shared/protocol/peers/schedule-messages.ts'
import type { FindJobQuery, FoundJob, FoundJobs } from '../../shared/protocol/rest/one-job-schemas.ts'
import type { JobView } from '../../shared/protocol/rest/queue-schemas.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import { shownRecord } from '../delivery/shares/shown-record.ts'
import { idBeside } from '../queues/tracked/status.ts'
import { type Range, rangesFrom } from '../topics/records-from.ts'
import type { TopicRecord } from '../topics/topic-record.ts'
import { isUnfinished, searchDead } from './dead/dead-jobs.ts'
import { type Letter, letterIn } from './dead/letter.ts'
import { scheduleNotServed } from './faults.ts'
import { jobIdOf } from './job-id.ts'
import { NewestRecords, type SearchBudget } from './newest-records.ts'
import type { RecordAccess } from './record-access.ts'

const BUDGET: SearchBudget = { bytes: 256 * 1024 * 1024, ms: 8_000 }
const VALUE_BYTES = 1024 * 1024
/** A repeating job that allows overlaps may have any number of runs with one id. */
const JOBS_MAX = 20

/** The topics of a queue. Null: it has none of that kind, or the caller may not know it. */
export type QueueTopics = {
  readonly queue: string
  readonly topic: Topic
  readonly letters: Topic | null
  readonly schedule: Topic | null
}

/** A job, with what it takes to act on it. `source`: the topic from which its record is. */
export type Found = {
  readonly job: FoundJob
  readonly source: Topic
  /** Of a dead job, the newest first. See also {@link JobFinder.withLetters}. */
  readonly letters: readonly (TopicRecord & { readonly letter: Letter })[]
}

const NOTHING_KNOWN = {
  partition: null,
  offset: null,
  attempts: 0,
  worker: null,
  runningSince: null,
  dueAt: null,
  diedAt: null,
  reason: null,
}

/** Finds the jobs with an id, or the one at an offset. It looks in the order in which jobs move, so one that moves meanwhile is not missed. */
export class JobFinder {
  /** Older records were not looked at. Null: all were. */
  searchedBackTo: number | null = null
  /** True: among them may be an unfinished or a dead job. */
  mayHaveMissed = false
  taken: Pick<FoundJobs, 'isIdTaken' | 'takenUntil'> = { isIdTaken: false, takenUntil: null }
  readonly #records: RecordAccess
  readonly #topics: QueueTopics

  constructor(records: RecordAccess, topics: QueueTopics) {
    this.#records = records
    this.#topics = topics
  }

  find({ id, partition, offset, before, first = false }: FindJobQuery): Promise<Found[]> {
    if (id !== undefined && (partition ?? offset) === undefined) return this.#withId(id, before, first)
    if (id !== undefined || offset === undefined)
      throw new DmqError('INVALID_REQUEST', 'give either the id of a job, or its partition and offset')
    const { name, rows } = this.#topics.topic
    if ((partition ?? 0) < rows.length) return this.#at(partition ?? 0, offset, before)
    throw new DmqError(
      'UNKNOWN_PARTITION',
      `${name} has no partition ${partition}: it has ${rows.length}, from 0 on`,
    )
  }

  /** A retry that has ended halfway leaves its job in the queue with its dead letters. This adds them to an unfinished job. */
  async withLetters(found: Found): Promise<Found> {
    const { state, partition, offset, record } = found.job
    if (record === null || ['scheduled', 'dying', 'dead', 'done'].includes(state)) return found
    const { id } = this.#topics.topic
    const isMeant = (letter: Letter): boolean =>
      letter.topicId === id && letter.partition === partition && letter.offset === offset
    const [dead] = await this.#dead(isMeant, undefined, 1, record.timestamp)
    return { ...found, letters: dead?.letters ?? [] }
  }

  /**
   * Resolves with whether the queue has yet to finish the record of a tracked job. A status outlives its record, so its position may be
   * that of another job: the topic was created again, or an unclean election has cut it.
   */
  async isUnfinishedRecordOf(id: string, partition: number, offset: number): Promise<boolean> {
    const { queue, topic } = this.#topics
    const state = (await this.#records.jobs.queues.unfinished(queue, topic.name))[partition]
    if (state === undefined || !isUnfinished(state, offset)) return false
    // Its record may be in a bucket that does not answer, and that may be why its dead letter is late.
    if ((await this.#unfinishedAt(partition, offset, undefined))?.job.state === 'dying') return true
    const record = await this.#recordAt(partition, offset)
    if (record === undefined) return false
    const own = jobIdOf(record.headers, record)
    return id === own || id === idBeside(own, record)
  }

  /** Finds the dead letters of a job. Unlike {@link find} it does not read its record, which may be in a bucket that does not answer. */
  async lettersAt(partition: number, offset: number): Promise<Found | undefined> {
    const isMeant = (letter: Letter): boolean => letter.partition === partition && letter.offset === offset
    return (await this.#dead(isMeant, undefined, 1))[0]
  }

  async #recordAt(partition: number, offset: number): Promise<TopicRecord | undefined> {
    const [whole] = await this.#wholeRanges([partition])
    const range = { partition, start: Math.max(offset, whole!.start), end: Math.min(offset + 1, whole!.end) }
    return (await this.#search([range], () => true, 1))[0]
  }

  async #at(partition: number, offset: number, before: string | undefined): Promise<Found[]> {
    const record = await this.#recordAt(partition, offset)
    const unfinished = await this.#unfinishedAt(partition, offset, record)
    if (unfinished !== null) return [unfinished]
    const isMeant = (letter: Letter): boolean => letter.partition === partition && letter.offset === offset
    const dead = await this.#dead(isMeant, before, 1)
    this.mayHaveMissed = this.searchedBackTo !== null
    return dead.length > 0 || record === undefined ? dead.slice(0, 1) : [this.#done(record)]
  }

  async #withId(id: string, before: string | undefined, isFirstEnough: boolean): Promise<Found[]> {
    const { queue, topic } = this.#topics
    const found = await this.#scheduled(id)
    if (isFirstEnough && found.length > 0) return found
    const states = await this.#records.jobs.queues.unfinished(queue, topic.name)
    const whole = await this.#wholeRanges([...states.keys()])
    const starts = whole.map(({ partition, start, end }) => {
      const { ranges, next } = states[partition]!
      return Math.min(end, Math.max(start, ranges[0]?.[0] ?? next))
    })
    const hasId = (record: TopicRecord): boolean => jobIdOf(record.headers, record) === id
    const isOpen = (record: TopicRecord): boolean =>
      hasId(record) && isUnfinished(states[record.partition]!, record.offset)
    const open = whole.map((range, i) => ({ ...range, start: starts[i]! }))
    const records = await this.#search(open, isOpen, isFirstEnough ? 1 : JOBS_MAX)
    for (const record of records) {
      const unfinished = await this.#unfinishedAt(record.partition, record.offset, record)
      if (unfinished !== null) found.push(unfinished)
    }
    // If the first has finished meanwhile, an older one may not have.
    if (isFirstEnough && records.length > 0)
      return found.length > 0 ? found : (await this.#withId(id, before, false)).slice(0, 1)

    const dead = await this.#dead(
      (letter, record) => jobIdOf(record.headers, letter) === id,
      before,
      isFirstEnough ? 1 : JOBS_MAX,
    )
    // A job that is being redriven is in the queue before its dead letter is finished.
    const isListed = ({ job }: Found): boolean =>
      found.some(one => one.job.partition === job.partition && one.job.offset === job.offset)
    found.push(...dead.filter(one => !isListed(one)))
    this.mayHaveMissed = this.searchedBackTo !== null
    if (found.length > 0) return found
    return (await this.#search(whole, hasId, 1)).map(record => this.#done(record))
  }

  #wholeRanges(partitions: readonly number[]): Promise<Range[]> {
    return rangesFrom(this.#records.client, this.#topics.topic.name, partitions, { kind: 'earliest' })
  }

  async #search(
    ranges: readonly Range[],
    isWanted: (record: TopicRecord) => boolean,
    max: number,
  ): Promise<TopicRecord[]> {
    const search = new NewestRecords(this.#records.client, this.#topics.topic.name, ranges, isWanted, BUDGET)
    const found: TopicRecord[] = []
    for await (const record of search.read()) if (found.push(record) === max) return found
    this.#noteEnd(search)
    return found
  }

  #noteEnd({ backTo }: NewestRecords): void {
    if (backTo !== null) this.searchedBackTo = Math.max(backTo, this.searchedBackTo ?? 0)
  }

  async #scheduled(id: string): Promise<Found[]> {
    const { schedule: source } = this.#topics
    if (source === null) return []
    const shown: ShownSchedule | typeof UNKNOWN = await this.#records.peers.askLeader(
      { topicId: source.id, partition: 0 },
      messages.showSchedule,
      { topicId: source.id, id: Buffer.from(id), limit: 0 },
      ({ schedule }) => schedule ?? UNKNOWN,
    )
    if (shown === UNKNOWN) throw scheduleNotServed(source, 'COORDINATOR_NOT_AVAILABLE')
    this.taken = {
      isIdTaken: shown.jobs.length > 0 || shown.takenUntil >= 0,
      takenUntil: shown.takenUntil > 0 ? shown.takenUntil : null,
    }
    return shown.jobs.map(({ dueAt, scheduledAt: timestamp, key, value, headers: all }) => {
      const headers = all.map(({ name, value }) => ({ name: name.toString(), value }))
      const record = shownRecord({ timestamp, key, value, headers }, VALUE_BYTES)
      return { job: { ...NOTHING_KNOWN, id, state: 'scheduled', dueAt, record }, source, letters: [] }
    })
  }

  /** `record` is left out if it is deleted. */
  async #unfinishedAt(
    partition: number,
    offset: number,
    record: TopicRecord | undefined,
  ): Promise<Found | null> {
    const { queue: group, topic: source } = this.#topics
    const topics = [source.name]
    const { jobs } = await this.#records.jobs.queues.jobs({
      group,
      topic: source.name,
      partition,
      from: offset,
      limit: 1,
      topics,
      readable: topics,
    })
    const view: JobView | undefined = jobs.find(one => one.offset === offset)
    if (view === undefined) {
      // The list lacks a job that no worker has reached if its leader is silent. Such a job must not pass for done.
      const states =
        record === undefined ? [] : await this.#records.jobs.queues.unfinished(group, source.name)
      if (states[partition] !== undefined && isUnfinished(states[partition], offset))
        throw new DmqError(
          'LEADER_NOT_AVAILABLE',
          `the leader of ${source.name}-${partition} does not say what has become of this job. Try again`,
        )
      return null
    }
    const { state, deliveryCount: attempts, worker, runningSince = null, until, failure: reason } = view
    const facts = {
      partition,
      offset,
      state,
      attempts,
      worker,
      runningSince,
      reason,
      diedAt: null,
      dueAt: state === 'running' ? null : until,
    }
    const content = record === undefined ? { id: null, record: null } : contentIn(record, record)
    return { job: { ...facts, ...content }, source, letters: [] }
  }

  /** Resolves with up to `max` jobs. No dead letter is older than its death, so the search ends at the oldest of theirs. */
  async #dead(
    isMeant: (letter: Letter, record: TopicRecord) => boolean,
    before: string | undefined,
    max: number,
    since = 0,
  ): Promise<Found[]> {
    const { queue, topic, letters: source } = this.#topics
    if (source === null) return []
    const isWanted = (letter: Letter, record: object): boolean =>
      letter.topic === topic.name && isMeant(letter, record as TopicRecord)
    const search = await searchDead(
      this.#records,
      { queue, letterTopic: source.name, isWanted, before },
      BUDGET,
    )
    const byPosition = new Map<string, Found['letters'][number][]>()
    let oldestDeath = Number.POSITIVE_INFINITY
    for await (const record of search.read(() => (byPosition.size < max ? since : oldestDeath))) {
      const letter = letterIn(queue, record.headers)!
      const position = `${letter.partition}:${letter.offset}`
      if (byPosition.size === max && !byPosition.has(position)) continue
      byPosition.set(position, [...(byPosition.get(position) ?? []), { ...record, letter }])
      oldestDeath = Math.min(oldestDeath, Number(letter.death?.split('-').at(-1)) || record.timestamp)
    }
    if (byPosition.size < max) this.#noteEnd(search)
    return Array.from(byPosition.values(), letters => {
      const newest = letters[0]!
      const { partition, offset, deliveryCount: attempts, reason } = newest.letter
      const record = { ...newest, headers: newest.headers.filter(header => !isLetterHeader(header)) }
      const facts = { ...NOTHING_KNOWN, partition, offset, attempts, reason, diedAt: newest.timestamp }
      return { job: { ...facts, state: 'dead', ...contentIn(record, newest.letter) }, source, letters }
    })
  }

  #done(record: TopicRecord): Found {
    const { partition, offset } = record
    const job = {
      ...NOTHING_KNOWN,
      partition,
      offset,
      attempts: null,
      state: 'done',
      ...contentIn(record, record),
    } as const
    return { job, source: this.#topics.topic, letters: [] }
  }
}

function contentIn(
  record: TopicRecord,
  position: Pick<TopicRecord, 'partition' | 'offset'>,
): Pick<FoundJob, 'id' | 'record'> {
  return { id: jobIdOf(record.headers, position), record: shownRecord(record, VALUE_BYTES) }
}
