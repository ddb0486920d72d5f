import { commandLine } from '../../../shared/base/command-line.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { isLetterHeader } from '../../../shared/protocol/kafka/dead-letter.ts'
import type { DyingJobs } from '../../../shared/protocol/peers/queue-messages.ts'
import type { LeftLetter } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { FindJobQuery } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { NO_COUNTS } from '../../../shared/protocol/rest/queue-counts.ts'
import type { JobStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import { NOTHING_KNOWN } from '../../../shared/protocol/rest/tracked-as-found.ts'
import { RUN_HEADER } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Unknown } from '../../broker/peer-client.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idAside } from '../../delivery/job-store/changes/set-aside.ts'
import { headerText, isStatusIdOf, jobIdOf } from '../../delivery/job-store/job-id.ts'
import { runHeaderIn } from '../../delivery/job-store/job-record.ts'
import type { LetterCount } from '../../delivery/operators/queues.ts'
import type { JobAction, ReopenResult } from '../../delivery/workers/leaders.ts'
import { isDirect } from '../../queues/tracked/attempt.ts'
import type { TopicRecord } from '../../topics/topic-record.ts'
import { addAgain, isAddedAgain, wholeLetter } from '../dead/add-again.ts'
import { DeadIds } from '../dead/dead-ids.ts'
import { deathsIn, SKEW_MS, searchDead } from '../dead/dead-jobs.ts'
import { deathTimeOf, isOfFlow, type Letter, letterIn, letterTestOf } from '../dead/letter.ts'
import { countOwnLetters, isShared } from '../dead/own-letters.ts'
import { countWrittenLetters } from '../dead/written-letters.ts'
import { noRoom, unknownOutcome } from '../faults.ts'
import type { RecordAccess } from '../record-access.ts'
import type {
  Acted,
  DeadLetter,
  Found,
  JobSource,
  Lookup,
  PageRequest,
  QueueTopics,
  SourcePage,
} from '../source.ts'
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
import { changeAt, positionOf } from './positions.ts'

type LetterSearch = {
  readonly isMeant: (letter: Letter, record: TopicRecord) => boolean
  readonly max: number
  readonly before?: string | undefined
  /** No older dead letter is wanted. */
  readonly since?: number
}

/** `lettersOfDying`: the dead letters that are not counted here, since their jobs still wait for them in another source. */
export type LetterFacts = { readonly lettersOfDying: number }

/** The dead jobs of a queue on a topic that have a dead letter. */
export class LetterSource implements JobSource {
  readonly #records: RecordAccess
  readonly #topics: QueueTopics

  constructor(records: RecordAccess, topics: QueueTopics) {
    this.#records = records
    this.#topics = topics
  }

  async count(dyingJobs: readonly DyingJobs[]): Promise<Counted<LetterFacts>> {
    const { queue } = this.#topics
    const { letterTopic } = shareRulesOf(this.#records.broker.clusterView.image.cluster, queue)
    if (letterTopic === null || this.#topics.isDirect) return { phases: NO_COUNTS, lettersOfDying: 0 }
    const counted = await this.#records.jobs.queues.countLetters(queue, letterTopic)
    const count = counted && (await this.#countOwn(letterTopic, counted))
    if (counted === null || count === null) return { phases: { ...NO_COUNTS, dead: null }, lettersOfDying: 0 }
    const lettersOfDying =
      count === 0 || dyingJobs.length === 0
        ? 0
        : await countWrittenLetters(this.#records, { queue, letterTopic }, counted.ends, dyingJobs)
    return { phases: { ...NO_COUNTS, dead: count - lettersOfDying }, lettersOfDying }
  }

  /** Counts the dead letters of other queues that this one has not passed over yet. Null: no other queue writes there. */
  async countOfOthers(): Promise<LetterCount | null> {
    const { queue, letters } = this.#topics
    if (!isShared(this.#records.broker.clusterView.image, queue, letters!.name)) return null
    const counted = await this.#records.jobs.queues.countLetters(queue, letters!.name)
    const own = counted && (await this.#countOwn(letters!.name, counted))
    if (own !== null) return { count: counted!.count - own, ends: counted!.ends }
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `the dead letters in ${letters!.name} cannot be counted now. Try again`,
    )
  }

  /** Null: it is not known now. */
  async #countOwn(letterTopic: string, { count, ends }: LetterCount): Promise<number | null> {
    const { queue } = this.#topics
    const mayHaveOthers = count > 0 && isShared(this.#records.broker.clusterView.image, queue, letterTopic)
    return mayHaveOthers ? countOwnLetters(this.#records, queue, letterTopic, ends) : count
  }

  async list(request: PageRequest): Promise<SourcePage> {
    const { queue, letters: source } = this.#topics
    const { phase, after, limit, filter } = request
    if (source === null || phase !== 'dead' || this.#topics.isDirect) return NO_JOBS
    const asked = {
      queue,
      letterTopic: source.name,
      isWanted: letterTestOf(filter),
      before: after ?? undefined,
    }
    const search = await searchDead(this.#records, asked)
    const jobs: SourcePage['jobs'][number][] = []
    for await (const [letter, record] of deathsIn(queue, search)) {
      const found = this.#foundOf([{ ...record, letter }], VALUE_BYTES.listed)
      if (jobs.push({ ...found, cursor: search.place }) === limit) break
    }
    return { jobs, next: search.next, isFiltered: true }
  }

  #foundOf(letters: readonly DeadLetter[], valueBytes?: number): Found {
    const newest = letters[0]!
    const { partition, offset, deliveryCount: attempts, reason } = newest.letter
    const record = { ...newest, headers: newest.headers.filter(header => !isLetterHeader(header)) }
    const facts = { ...NOTHING_KNOWN, partition, offset, attempts, reason, diedAt: newest.timestamp }
    const job = { ...facts, phase: 'dead', ...contentIn(record, newest.letter, valueBytes) } as const
    return { job, source: this.#topics.letters!, owner: this, letters }
  }

  async find({ id, partition = 0, offset, before, first }: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    const isMeant: LetterSearch['isMeant'] = (letter, record) =>
      id === undefined
        ? letter.partition === partition && letter.offset === offset
        : jobIdOf(record.headers, letter) === id
    const max = id === undefined || first === true ? 1 : FOUND_MAX
    const found = await this.#search({ isMeant, before, max }, lookup)
    lookup.mayHaveMissed = lookup.searchedBackTo !== null
    return found
  }

  /** A retry that has ended halfway leaves its job in the queue with its dead letters. This adds them to an unfinished job. */
  async addedTo(found: Found): Promise<Found> {
    const { phase, partition, offset, record } = found.job
    if (record === null || ['scheduled', 'dead', 'done'].includes(phase)) return found
    const { id } = onlyTopicOf(this.#topics)
    const isMeant = (letter: Letter): boolean =>
      letter.topicId === id && letter.partition === partition && letter.offset === offset
    const [dead] = await this.#search({ isMeant, max: 1, since: record.timestamp }, newLookup())
    return { ...found, letters: dead?.letters ?? [] }
  }

  /** Drops the dead letters of a tracked job that has been retried since. A redrive that has ended halfway leaves them. */
  async dropEarlier({ id, addedAt }: JobStatus): Promise<void> {
    const isMeant: LetterSearch['isMeant'] = (letter, { headers }) => {
      const run = headerText(headers, RUN_HEADER)
      return run !== undefined && runHeaderIn(run).addedAt === addedAt && jobIdOf(headers, letter) === id
    }
    for (const found of await this.#search(
      { isMeant, max: FOUND_MAX, since: addedAt - SKEW_MS },
      newLookup(),
    ))
      await this.drop(found)
  }

  /** Drops the dead letters of tracked jobs that have been retried or removed. Resolves with how many had one. */
  async dropLeft(all: readonly LeftLetter[]): Promise<number> {
    const ids = new Map(all.map(({ id, partition, offset }) => [`${partition}:${offset}`, id]))
    const isMeant: LetterSearch['isMeant'] = (letter, { headers }) => {
      const id = ids.get(`${letter.partition}:${letter.offset}`)
      return id !== undefined && isStatusIdOf(id, jobIdOf(headers, letter), letter)
    }
    const since = Math.min(...all.map(({ failedAt }) => failedAt)) - SKEW_MS
    const found = await this.#search({ isMeant, max: ids.size, since }, newLookup())
    if (found.length > 0) await this.drop({ letters: found.flatMap(({ letters }) => letters) })
    return found.length
  }

  /** Resolves with up to `max` jobs. No dead letter is older than its death, so the search ends at the oldest of theirs. */
  async #search({ isMeant, before, max, since = 0 }: LetterSearch, lookup: Lookup): Promise<Found[]> {
    const { queue, letters: source } = this.#topics
    const topic = onlyTopicOf(this.#topics)
    if (source === null) return []
    const isWanted = (letter: Letter, record: object): boolean =>
      letter.topic === (isDirect(letter) ? queue : topic.name) && isMeant(letter, record as TopicRecord)
    const search = await searchDead(
      this.#records,
      { queue, letterTopic: source.name, isWanted, before },
      LOOKUP_BUDGET,
    )
    const byPosition = new Map<string, DeadLetter[]>()
    let oldestDeath = Number.POSITIVE_INFINITY
    for await (const record of search.read(() => (byPosition.size < max ? since : oldestDeath))) {
      const letter = letterIn(queue, record.headers)!
      const position = `${letter.partition}:${letter.offset}`
      if (byPosition.size === max && !byPosition.has(position)) continue
      byPosition.set(position, [...(byPosition.get(position) ?? []), { ...record, letter }])
      oldestDeath = Math.min(oldestDeath, deathTimeOf(letter) || record.timestamp)
    }
    if (byPosition.size < max) noteEnd(lookup, search)
    return Array.from(byPosition.values(), letters => this.#foundOf(letters))
  }

  async act(found: Found, action: JobAction): Promise<Acted> {
    // The job comes first, so a crash leaves it in both places and not in none.
    if (action === 'retry')
      await (isAddedAgain(this.#records, this.#topics.queue, found.letters[0]!)
        ? this.#addAgain(found)
        : this.#reopen(found))
    await this.drop(found)
    if (action === 'remove' && isOfFlow(found.letters[0]!)) await this.#removeAside(found)
    return 'changed'
  }

  async #removeAside({ job, letters: [dead] }: Found): Promise<void> {
    const { queue, schedule } = this.#topics
    if (schedule === null) return
    const changes = [{ remove: { id: idAside(job.id!, dead!.letter) } }]
    if ((await this.#records.jobs.tracked.change(schedule, queue, { changes }, true)) === UNKNOWN)
      throw unknownOutcome(queue)
  }

  /**
   * Drops the dead letters of a job that is in the queue already. It is reopened once more, which does nothing to an unfinished job:
   * if it has died again since it was found, its letters must not go without it.
   */
  async finishRetry(found: Found): Promise<boolean> {
    const leaderEpoch = found.letters[0]?.letter.leaderEpoch ?? null
    if (leaderEpoch === null) return false
    const result = await this.#reopenWithId(found, leaderEpoch)
    if (result === UNKNOWN) throw unknownOutcome(this.#topics.queue)
    if (result === 'reopened') await this.drop(found)
    return result === 'reopened'
  }

  async #addAgain({ letters: [dead] }: Found): Promise<void> {
    const whole = await wholeLetter(this.#records, dead!)
    if (whole === null)
      throw new DmqError(
        'UNKNOWN_JOB',
        `this job is no longer kept, and its dead letter lacks it: ${dead!.letter.omitted}`,
      )
    const [{ error, duplicateOf }] = (await addAgain(this.#records, this.#topics.queue, [whole])) as [
      ChangeResult,
    ]
    if (error !== undefined)
      throw new DmqError(error.code === 'SCHEDULE_FULL' ? error.code : 'INVALID_REQUEST', error.message)
    if (duplicateOf !== undefined)
      throw new DmqError(
        'JOB_ID_TAKEN',
        'another job has taken the id of this one. Retry it when that one is finished, or remove it',
      )
  }

  async #reopen(found: Found): Promise<void> {
    const { queue } = this.#topics
    const topic = onlyTopicOf(this.#topics)
    const { topicId, leaderEpoch } = found.letters[0]!.letter
    const isInPlace = topicId === topic.id && leaderEpoch !== null
    const result = isInPlace ? await this.#reopenWithId(found, leaderEpoch) : 'deleted'
    if (result === UNKNOWN) throw unknownOutcome(this.#topics.queue)
    if (result === 'reopened') return
    throw new DmqError(
      'UNKNOWN_JOB',
      `the record of this job is not in ${topic.name} any more. To send its dead letter as a new job: ${commandLine('queue redrive', [queue], { '--append': true, '--search': `${found.job.partition}:${found.job.offset}` })}`,
    )
  }

  async #reopenWithId(found: Found, leaderEpoch: number): Promise<ReopenResult> {
    const id = await this.takeIdOf(found)
    if (id === UNKNOWN) return UNKNOWN
    const [result] = await this.#records.jobs.leaders.reopen(this.#topics.queue, [
      { ...positionOf(onlyTopicOf(this.#topics), found), leaderEpoch },
    ])
    if (result !== UNKNOWN) await id.confirm()
    return result!
  }

  /** Takes the id of a dead job again, if that was sent as a unique one. The caller confirms it when the job is back. */
  async takeIdOf(found: Found): Promise<{ confirm(): Promise<void> } | Unknown> {
    const { queue, schedule } = this.#topics
    const ids = new DeadIds(this.#records, queue)
    const letters = found.letters.slice(0, 1)
    const [taken] = await ids.take(letters)
    if (taken === UNKNOWN) return UNKNOWN
    if (taken === 'noRoom') throw noRoom(schedule ?? onlyTopicOf(this.#topics))
    if (taken === 'duplicate')
      throw new DmqError(
        'JOB_ID_TAKEN',
        'this job was sent as a unique one, and another job has taken its id. Retry it when that one is finished, or remove it',
      )
    return { confirm: () => ids.confirm(letters) }
  }

  async drop({ letters }: Pick<Found, 'letters'>): Promise<void> {
    const { queue, letters: source } = this.#topics
    const group = await this.#records.jobs.queues.openLetters(queue, source!.name)
    const positions = letters.map(({ partition, offset }) => ({ topicId: source!.id, partition, offset }))
    await changeAt(this.#records, { queue, group }, 'remove', positions)
  }
}
