import { isQueueOfBullmq } from '../../../shared/base/bullmq-names.ts'
import { commandLine } from '../../../shared/base/command-line.ts'
import { DmqError, nullIfRefused } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { LeftLetter, ListedStatus } from '../../../shared/protocol/peers/tracked-messages.ts'
import { NO_PARTITION } from '../../../shared/protocol/rest/job-limits.ts'
import type { FindJobQuery } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { phasesInSchedule } from '../../../shared/protocol/rest/queue-counts.ts'
import type { JobStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import { type AnyJob, foundJobOf } from '../../../shared/protocol/rest/tracked-as-found.ts'
import {
  anyStateOf,
  RUN_HEADER,
  TRACKED_LIMITS,
  WAITING_CHILDREN,
} from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { reachError } from '../../delivery/job-store/changes/children.ts'
import { headerText, runIdIn } from '../../delivery/job-store/job-id.ts'
import { runHeaderAmong, runHeaderIn } from '../../delivery/job-store/job-record.ts'
import type { Listed } from '../../delivery/job-store/reads/phases.ts'
import { areStatusesCopied, statusesOf } from '../../delivery/job-store/statuses-of.ts'
import type { LeaderRequest } from '../../delivery/leader/tracked-client.ts'
import type { ScheduleFacts } from '../../delivery/operators/schedule-side.ts'
import { scheduleOf } from '../../delivery/operators/schedule-side.ts'
import type { JobAction } from '../../delivery/workers/leaders.ts'
import { isAt, isDirect, type Position } from '../../queues/tracked/attempt.ts'
import { idBeside } from '../../queues/tracked/status.ts'
import { type ExpiredLetters, expiredLettersOf } from '../dead/expired-letters.ts'
import { errorOf, served, statusesNotServed } from '../faults.ts'
import type { JobAccess } from '../record-access.ts'
import {
  type Acted,
  type Counted,
  FOUND_MAX,
  type Found,
  type JobSource,
  NO_JOBS,
  newLookup,
  onlyTopicOf,
  type PageRequest,
  type QueueTopics,
  type Reach,
  type SourcePage,
  type Sources,
  VALUE_BYTES,
  valueBytesFor,
} from '../source.ts'
import { statusesOfRuns } from '../tracked-attempts.ts'
import type { TrackedRecord } from './topic-source.ts'

/** The other sources that have a part of a tracked job. */
type Others = Pick<Sources, 'topic' | 'letters'>

/** The tracked jobs. It counts and lists those that have no record in the topic and no dead letter, and decides on all. */
export class StatusSource implements JobSource {
  readonly #access: JobAccess
  readonly #topics: QueueTopics
  readonly #others: Others
  #expired: Promise<ExpiredLetters | null> | undefined

  constructor(access: JobAccess, topics: QueueTopics, others: Others) {
    this.#access = access
    this.#topics = topics
    this.#others = others
  }

  /** Null: the queue can have no tracked jobs now, as far as this node knows. */
  get #schedule(): Topic | null {
    return statusesOf(this.#access.node.image, this.#topics.queue)
  }

  /** One request to the leader of the schedule counts its plain jobs too. */
  async count(): Promise<Counted<ScheduleFacts>> {
    const { queue } = this.#topics
    const facts = await this.#withExpiredLetters(await this.facts())
    const phases = phasesInSchedule(facts)
    // A failed job of BullMQ has only its status too, so without the statuses the dead letters tell nothing.
    const hasOnlyStatuses =
      this.#topics.isDirect || isQueueOfBullmq(queue, shareRulesOf(this.#access.node.image.cluster, queue))
    return {
      ...facts,
      phases: hasOnlyStatuses && phases.completed === null ? { ...phases, dead: null } : phases,
    }
  }

  facts(): Promise<ScheduleFacts> {
    const { queue, topics } = this.#topics
    return scheduleOf(
      this.#access.broker,
      queue,
      topics.map(({ name }) => name),
    )
  }

  /** The jobs that have failed before this time have lost their dead letters. Undefined: none has. */
  async lettersSince(): Promise<number | undefined> {
    const schedule = this.#schedule
    return (schedule && (await this.#expiredLetters(schedule)))?.since
  }

  async #withExpiredLetters(facts: ScheduleFacts): Promise<ScheduleFacts> {
    const { tracked, ofStatuses } = facts
    const schedule = this.#schedule
    if (schedule === null || ofStatuses === undefined || tracked!.failed <= ofStatuses.dead) return facts
    const expired = await this.#expiredLetters(schedule)
    return { ...facts, ofStatuses: { ...ofStatuses, dead: ofStatuses.dead + (expired?.count ?? 0) } }
  }

  #expiredLetters(schedule: Topic): Promise<ExpiredLetters | null> {
    if (this.#topics.isDirect) return Promise.resolve(null)
    this.#expired ??= expiredLettersOf(this.#access, this.#topics.queue, schedule).catch(nullIfRefused)
    return this.#expired
  }

  /** `fromSequence`: finished jobs come oldest first, from this sequence number on. */
  async list(request: PageRequest, fromSequence?: number): Promise<SourcePage> {
    const { phase, after, limit } = request
    const keyHash = request.filter?.keyHash
    // Dead jobs are for those who may know of the dead letters.
    const isOfDead = phase === 'dead' && this.#topics.isDirect && this.#topics.letters !== null
    const schedule = isOfDead || this.#topics.schedule !== null ? this.#schedule : null
    if (schedule === null) return NO_JOBS
    const expired = phase === 'dead' ? await this.#expiredLetters(schedule) : null
    const which = {
      phase,
      after,
      limit,
      ...(keyHash !== undefined && { keyHash }),
      ...(expired !== null && { lettersSince: expired.since }),
      ...(fromSequence !== undefined && { fromSequence }),
    }
    const listed = await this.#askToList(schedule, which, valueBytesFor(request))
    return {
      jobs: listed.jobs.map(one => ({ ...this.listedOf(schedule, one), cursor: one.cursor })),
      next: listed.next,
      isComplete: listed.lacksJobs !== true,
    }
  }

  #askToList(schedule: Topic, which: LeaderRequest<'list'>['which'], valueBytes: number): Promise<Listed> {
    return served(schedule, this.#access.jobs.tracked.ask('list', schedule, { which, valueBytes }))
  }

  listedOf(schedule: Topic, listed: ListedStatus): Found {
    const { status, record, isDying } = listed
    const found = this.#foundOf(schedule, status)
    return { ...found, job: { ...found.job, record, isDying }, listed }
  }

  #foundOf(schedule: Topic, status: JobStatus): Found {
    const job = foundJobOf(status, this.#access.broker.expiryClock.epoch())
    // Workers may read the topic, and so what lies there. A reader of dead jobs may not even know of it.
    const [topic = schedule] = this.#topics.topics
    return {
      job,
      source: status.position === null ? schedule : topic,
      owner: this,
      letters: [],
    }
  }

  /** Adds their statuses to jobs that other sources have listed. Those keep the states in which they were counted there. */
  async addedTo(page: SourcePage, request: Pick<PageRequest, 'filter'>): Promise<SourcePage> {
    const schedule = this.#schedule
    const { tracksAll } = shareRulesOf(this.#access.node.image.cluster, this.#topics.queue)
    const mayHaveStatus = ({ job, owner }: Found): boolean =>
      owner !== this && job.offset !== null && job.id !== null && (tracksAll || hasRunHeader(job))
    let ids = page.jobs.filter(mayHaveStatus).flatMap(({ job }) => idsOf(job))
    if (schedule === null || this.#topics.topics.length > 1 || ids.length === 0) return page

    const valueBytes = page.isFiltered ? VALUE_BYTES.listed : valueBytesFor(request)
    const known = new Map<string, ListedStatus>()
    while (ids.length > 0) {
      const listed = await this.#askToList(schedule, { ids }, valueBytes)
      for (const one of listed.jobs) known.set(one.status.id, one)
      ids = ids.slice(Number(listed.next ?? ids.length))
    }
    const jobs = page.jobs.map(found => {
      const candidates = mayHaveStatus(found) ? idsOf(found.job).flatMap(id => known.get(id) ?? []) : []
      const own = candidates.find(({ status }) => isRecordOf(status, found.job))
      if (own === undefined)
        return candidates.some(one => wasRecordOf(one, found.job)) ? { ...found, isSuperseded: true } : found
      const { topic, phase, isDying, partition, offset, diedAt } = found.job
      const { job } = this.listedOf(schedule, own)
      return {
        ...found,
        job: {
          ...job,
          ...(topic && { topic }),
          phase,
          isDying,
          partition,
          offset,
          diedAt: job.diedAt ?? diedAt,
        },
        owner: this,
        listed: own,
      }
    })
    return { ...page, jobs }
  }

  async find(which: FindJobQuery, schedule = this.#schedule): Promise<Found[]> {
    const { id } = which
    // A worker names a job of a direct queue by the position that it has got with it.
    if (which.partition === NO_PARTITION) return this.#findAll({ directOffset: which.offset! })
    if (schedule === null || id === undefined || id === '' || id.length > TRACKED_LIMITS.idLength) return []
    const reading = this.#access.jobs.tracked.ask('read', schedule, { body: { ids: [id], withData: true } })
    const [status] = (await served(schedule, reading)).jobs
    if (status == null) return []
    return [await this.#withBlocked(this.#foundOf(schedule, status))]
  }

  async #findAll(which: LeaderRequest<'list'>['which']): Promise<Found[]> {
    const schedule = this.#schedule
    if (schedule === null) return []
    const { jobs, lacksJobs } = await this.#askToList(schedule, which, VALUE_BYTES.found)
    if (jobs.length === 0 && lacksJobs)
      throw new DmqError(
        'SEARCH_INCOMPLETE',
        `the job may be among the dead letters that ${this.#topics.queue} is still making jobs of. Try again; ${commandLine('explain queue', [this.#topics.queue])} says more`,
      )
    return jobs.map(one => this.listedOf(schedule, one))
  }

  async ofRun(runId: string): Promise<Found[]> {
    const all = await this.#findAll({ runId })
    return this.#topics.isDirect ? all : Array.fromAsync(all, one => this.#withBlocked(one))
  }

  /** Finds the job that has an id, and then the newest others that were sent with it. */
  sentAs(id: string): Promise<Found[]> {
    return this.#findAll({ sentAs: id, max: FOUND_MAX })
  }

  /** Finds the first job of an event. Its position is its run id, unless it was sent before its queue had a cursor. */
  async ofEvent(position: Position): Promise<Found[]> {
    const own = await this.ofRun(`${position.partition}-${position.offset}`)
    const id = own.length > 0 ? undefined : await this.#others.topic.idGivenAt(position)
    if (id === undefined) return own
    const isMeant = ({ job, listed }: Found): boolean =>
      isAt(position, listed!.origin) || isAt(position, job.status!.position ?? undefined)
    return (await this.sentAs(id)).filter(isMeant).slice(0, 1)
  }

  /** Finds the job that a finished record has begun. A direct queue accepts a record when it takes it in, and a retry is another record. */
  async ofRecord(job: AnyJob, schedule = this.#schedule): Promise<Found | undefined> {
    const { id, record } = job
    if (id === null || record === null) return undefined
    const position = { partition: job.partition!, offset: job.offset! }
    const runId = runIdIn(record.headers, position)
    // Another job may have had its id.
    const ids = [idBeside(id, position), id].filter(
      one => one !== '' && one.length <= TRACKED_LIMITS.idLength,
    )
    if (schedule === null || ids.length === 0) return undefined
    const listed = await this.#askToList(schedule, { ids }, VALUE_BYTES.found)
    const hasOwnRunId =
      id === `${position.partition}-${position.offset}` ||
      record.headers.some(({ name }) => name === SCHEDULE_HEADERS.runId)
    const own = listed.jobs.find(({ status, origin }) => {
      // Records that bring only an id share their run id.
      return status.runId === runId && (hasOwnRunId || isAt(position, origin))
    })
    return own && this.listedOf(schedule, own)
  }

  /** To be called after the removal of a record. A direct queue or a worker may have given it a status since it was found, and that would run it. */
  async removeIfAdopted({ job }: Found, acted: Acted): Promise<Acted> {
    const { cluster } = this.#access.node.image
    const { isDirect, tracksAll } = shareRulesOf(cluster, this.#topics.queue)
    const schedule = this.#schedule
    if (schedule === null || !(isDirect || tracksAll)) return acted
    const position = { partition: job.partition!, offset: job.offset! }
    if (acted === 'changed')
      await served(
        schedule,
        this.#access.jobs.tracked.ask('noteRemovedRecord', schedule, position),
        'COMMIT_TIMEOUT',
      )
    const found = await this.ofRecord(job)
    const isMeant = found !== undefined && (acted === 'changed' || found.job.status!.finishedAt === null)
    return isMeant ? this.act(found, 'remove') : acted
  }

  /** Only the queue knows of the other jobs with its key. */
  async #withBlocked(found: Found): Promise<Found> {
    const { phase, partition, offset } = found.job
    const { runningPerKey } = shareRulesOf(this.#access.node.image.cluster, this.#topics.queue)
    if (runningPerKey === 0 || offset === null || phase !== 'available') return found
    const isBlocked = (await this.#others.topic.phaseAt(partition!, offset)) === 'blocked'
    return isBlocked ? { ...found, job: { ...found.job, phase: 'blocked' } } : found
  }

  /**
   * Returns a job by its status if other sources have found its records. It may have been added during their search, or this node
   * may not have heard of its schedule. To act on its record alone would leave its status, which runs it again.
   */
  async inPlaceOf(all: Found[], which: FindJobQuery): Promise<Found[]> {
    const { queue } = this.#topics
    if (all.length === 0 || areStatusesCopied(this.#access.node.image, queue)) return all
    const hasRuns = all.some(({ job }) => hasRunHeader(job))
    const schedule = hasRuns ? await statusesOfRuns(this.#access, queue) : this.#schedule
    if (schedule === UNKNOWN) throw statusesNotServed({ name: scheduleNameOf(queue) })
    if (which.id !== undefined) {
      const { isDirect: mayBeTakenIn } = shareRulesOf(this.#access.node.image.cluster, queue)
      const late = hasRuns || mayBeTakenIn ? await this.find(which, schedule) : []
      return late.length === 0 ? all : late
    }
    const { id, partition, offset, phase } = all[0]!.job
    if (phase === 'done') return [(await this.ofRecord(all[0]!.job, schedule)) ?? all[0]!]
    const [tracked] = id === null ? [] : await this.find({ id }, schedule)
    return tracked?.job.partition === partition && tracked.job.offset === offset ? [tracked] : all
  }

  async act(found: Found, action: JobAction, reach?: Reach): Promise<Acted> {
    const { job } = found
    if (this.#topics.isDirect) return this.#actAtLeader(job, action, reach)
    const { id } = job.status!
    const { topic, letters } = this.#others
    const change = changeFor(job, action, reach !== undefined)
    // Where keys matter, a job waits for its retry in the queue.
    if (change === null) return job.phase === 'retrying' ? topic.act(found, 'retry') : 'unchanged'
    const schedule = this.#schedule!
    if (action === 'remove' && Array.isArray(reach)) await this.#requireReach(schedule, id, reach)
    const dead = job.status!.state === 'failed' ? await this.#lettersOf(job) : undefined
    const ids = action === 'retry' && dead !== undefined ? await letters.takeIdOf(dead) : null
    if (ids === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
    // The dead letter goes before the status changes, which has all of the job. Left behind by a request that ends halfway, it would
    // run the job once more when that status is no longer kept.
    if (dead !== undefined) await letters.drop(dead)
    // Only the retry of a dead job sets its attempts back.
    if (action === 'remove' && job.status!.failures.length > job.status!.attempts)
      await letters.dropEarlier(job.status!)
    // A job that has failed since it was found may have a dead letter by now, which must go first.
    const ifJobs = action === 'retry' ? {} : { ifJobs: [{ id, state: anyStateOf(job.status!) }] }
    const changed = await this.#access.jobs.tracked.change(
      schedule,
      this.#topics.queue,
      { changes: [change], ...ifJobs },
      true,
      { by: 'command', ...(Array.isArray(reach) && { reach }) },
    )
    if (changed === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
    await ids?.confirm()
    // A direct queue may have written the dead letter since it was looked for.
    if (dead === undefined && changed.leftLetters?.some(isDirect)) await letters.dropLeft(changed.leftLetters)
    // A request that was sent again finds the job gone.
    if (changed.results.length === 0) return (await this.find({ id })).length === 0 ? 'changed' : 'moved'
    const { error } = changed.results[0]!
    if (error?.code === 'UNKNOWN_JOB' && action === 'remove') return 'changed'
    if (error?.code === 'UNKNOWN_JOB' || error?.code === 'WRONG_JOB_STATE') return 'moved'
    if (error !== undefined) throw errorOf(error)
    return 'changed'
  }

  async #actAtLeader(job: AnyJob, action: JobAction, reach?: Reach): Promise<Acted> {
    const change = changeFor(job, action, reach !== undefined)
    if (change === null) return 'unchanged'
    const schedule = this.#schedule!
    const { tracked } = this.#access.jobs
    const body = { changes: [change], client: { id: tracked.newCall(), request: 1 } }
    const context = { by: 'command' as const, ...(Array.isArray(reach) && { reach }) }
    const { results } = await served(
      schedule,
      tracked.change(schedule, this.#topics.queue, body, true, context),
      'COMMIT_TIMEOUT',
    )
    const { error } = results[0]!
    if (error === undefined) return 'changed'
    // To look for its id again could find another job.
    if (error.code === 'WRONG_JOB_STATE') return 'unchanged'
    throw errorOf(error)
  }

  /** The leader would refuse the removal too, but only after the dead letter is dropped. */
  async #requireReach(schedule: Topic, id: string, reach: readonly string[]): Promise<void> {
    const listed = await this.#askToList(schedule, { ids: [id] }, 0)
    const fault = reachError(id, listed.jobs[0]?.childQueues, reach)
    if (fault !== null) throw errorOf(fault.error!)
  }

  async #lettersOf({ status, partition, offset }: AnyJob): Promise<Found | undefined> {
    if (partition === null || offset === null) return undefined
    await this.finishRecords([{ id: status!.id, partition, offset }])
    return (await this.#others.letters.find({ partition, offset }, newLookup()))[0]
  }

  /** Resolves with how many of these jobs had a dead letter, or were still to get one. */
  async dropLeftLetters(all: readonly LeftLetter[]): Promise<number> {
    return (await this.finishRecords(all)) + (await this.#others.letters.dropLeft(all))
  }

  /**
   * A status is failed before the queue has heard of it. Once its record is finished, no dead letter can come any more. Resolves with how
   * many of these jobs get none for that.
   */
  async finishRecords(all: readonly TrackedRecord[]): Promise<number> {
    const topic = onlyTopicOf(this.#topics)
    const unfinished = await this.#others.topic.unfinishedAmong(all.filter(one => !isDirect(one)))
    if (unfinished.length === 0) return 0
    const positions = unfinished.map(({ partition, offset }) => ({ topicId: topic.id, partition, offset }))
    const results = await this.#access.jobs.leaders.change(this.#topics.queue, 'remove', positions)
    if (results.includes(UNKNOWN)) throw statusesNotServed(topic, 'COMMIT_TIMEOUT')
    return results.filter(result => result !== 'unchanged').length
  }
}

function changeFor({ status }: AnyJob, action: 'retry' | 'remove', withDescendants: boolean): Change | null {
  const { id, runId, children } = status!
  const job = { id, ...(runId !== undefined && { runId }) }
  const from = anyStateOf(status!)
  if (action === 'remove')
    return { remove: { ...job, evenIfActive: true, ...(children && { withDescendants }) } }
  if (from === 'failed') return { move: { ...job, from: [from], resets: ['attempts'] } }
  return from === 'delayed' || from === WAITING_CHILDREN ? { move: { ...job, from: [from] } } : null
}

function runHeaderOf({ record, phase }: AnyJob): string | undefined {
  // A dead job is shown with the headers of its dead letter, which name the run that has died.
  const headers = record?.headers ?? []
  return phase === 'dead' ? headerText(headers, RUN_HEADER) : (runHeaderAmong(headers) ?? undefined)
}

export function hasRunHeader(job: AnyJob): boolean {
  return runHeaderOf(job) !== undefined
}

/** Returns the ids that the status of a record may have. */
function idsOf(job: AnyJob): string[] {
  const beside = idBeside(job.id!, { partition: job.partition!, offset: job.offset! })
  return hasRunHeader(job) ? [job.id!] : [job.id!, beside]
}

function wasRecordOf({ status, origin }: ListedStatus, job: AnyJob): boolean {
  if (job.phase === 'dead') return false
  const run = runHeaderOf(job)
  if (run !== undefined) return runHeaderIn(run).addedAt === status.addedAt
  return origin?.partition === job.partition && origin.offset === job.offset
}

/** A status hears the position of its record only after that is written. */
function isRecordOf({ position, state, addedAt }: JobStatus, job: AnyJob): boolean {
  if (position !== null) return position.partition === job.partition && position.offset === job.offset
  const isUnsent = job.phase === 'available' && (state === 'waiting' || state === 'prioritized')
  return isUnsent && runHeaderIn(runHeaderOf(job) ?? '').addedAt === addedAt
}
