import { commandLine } from '../../shared/base/command-line.ts'
import { DmqError, nullIfRefused } from '../../shared/base/errors.ts'
import { scheduleNameOf } from '../../shared/base/schedule-name.ts'
import { scheduleTargetOf } from '../../shared/metadata/schedule-topic.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import { hasSubscription, topicOfQueue } from '../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { COPY_OF } from '../../shared/metadata/topic-config.ts'
import type { Tally } from '../../shared/protocol/peers/bulk-messages.ts'
import type { RequestIn } from '../../shared/protocol/peers/message.ts'
import type * as messages from '../../shared/protocol/peers/messages.ts'
import type { LeftLetter } from '../../shared/protocol/peers/tracked-messages.ts'
import { NO_PARTITION } from '../../shared/protocol/rest/job-limits.ts'
import type { Phase } from '../../shared/protocol/rest/job-phases.ts'
import type { CoordinatedRedriveBody, JobList, Redriven } from '../../shared/protocol/rest/letter-schemas.ts'
import { phaseOf } from '../../shared/protocol/rest/older-words.ts'
import type { FindJobQuery, Outcomes, WhichJob } from '../../shared/protocol/rest/one-job-schemas.ts'
import type { QueueView } from '../../shared/protocol/rest/queue-view-schemas.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import { jobIdOf, jobNameOf } from '../delivery/job-store/job-id.ts'
import type { JobAction } from '../delivery/workers/leaders.ts'
import type { Position } from '../queues/tracked/attempt.ts'
import type { BulkRequest } from './bulk/bulk.ts'
import { type BulkPage, bulkOf, changeSome, previewAll } from './bulk/bulk-change.ts'
import { DeadSet } from './dead/dead-set.ts'
import { directViewsOf } from './direct-views.ts'
import { outcomesOf } from './job-outcomes.ts'
import type { FoundPage, ListRequest } from './merged-list.ts'
import { type OldestJobs, oldestJobsOf } from './oldest-jobs.ts'
import { onlyJobOf } from './only-job.ts'
import { queueViewOf } from './queue-view.ts'
import type { JobAccess } from './record-access.ts'
import type { Found, FoundWithLookup, Lookup, OpenQueue, QueueTopics, Reach, Sources } from './source.ts'
import { newLookup, onlyTopicOf } from './source.ts'
import { LetterSource } from './sources/letter-source.ts'
import { ScheduleSource } from './sources/schedule-source.ts'
import { StatusSource } from './sources/status-source.ts'
import { TopicSource } from './sources/topic-source.ts'
import { listJobs } from './whole-list.ts'

/**
 * The jobs of one queue, for one request. Tracking decides what is remembered of a job, and never where it is found: whoever
 * counts, lists, finds or changes jobs asks this, and it asks the sources.
 */
export class QueueJobs {
  readonly topics: QueueTopics
  readonly dead: DeadSet
  readonly #access: JobAccess
  readonly #sources: Sources
  readonly #open: OpenQueue

  /** Throws UNKNOWN_GROUP. `sees`: whether the caller may know of a topic. The jobs of the others are left out. */
  static async open(
    access: JobAccess,
    queue: string,
    sees: (topic: string) => boolean = () => true,
  ): Promise<QueueJobs> {
    const names = await access.jobs.queues.topicsOf(queue)
    const { image } = access.node
    const named = (name: string | null): Topic | null =>
      (name !== null && sees(name) && image.topic(name)) || null
    const [owner, other] = hasSubscription(image, queue) ? [queue] : names
    const schedule = owner !== undefined && other === undefined ? named(scheduleNameOf(owner)) : null
    const isSchedule = schedule !== null && scheduleTargetOf(schedule) === owner && !schedule.config[COPY_OF]
    return new QueueJobs(access, names, {
      queue,
      isDirect: hasSubscription(image, queue),
      topics: names.flatMap(name => named(name) ?? []),
      letters: named(shareRulesOf(image.cluster, queue).letterTopic),
      schedule: isSchedule ? schedule : null,
    })
  }

  /** Also those that the caller may not know of. */
  readonly topicNames: readonly string[]

  private constructor(access: JobAccess, topicNames: readonly string[], topics: QueueTopics) {
    this.topicNames = topicNames
    this.topics = topics
    this.#access = access
    const letters = new LetterSource(access, topics)
    const topic = new TopicSource(access, topics, letters)
    const statuses = new StatusSource(access, topics, { topic, letters })
    this.#sources = { schedule: new ScheduleSource(access, topics), topic, statuses, letters }
    this.#open = { access, topics, sources: this.#sources }
    this.dead = new DeadSet(this.#open)
  }

  /** It counts in the order in which jobs move, so one that moves meanwhile may be counted in two states, and never in none. */
  async count(): Promise<QueueView> {
    const { queue } = this.topics
    const schedule = await this.#sources.statuses.count()
    const topic = await this.#sources.topic.count(schedule.cursor)
    const letters = await this.#sources.letters.count([
      ...(topic.dyingJobs ?? []),
      ...(schedule.direct?.dyingJobs ?? []),
    ])
    return queueViewOf(queue, shareRulesOf(this.#access.node.image.cluster, queue), {
      schedule,
      topic,
      letters,
    })
  }

  list(request: ListRequest): Promise<FoundPage> {
    return listJobs(this.#open, request)
  }

  /** Lists what the topics have. A first page of all partitions also has the jobs of a direct queue, for programs that know no other list. */
  async listByOffset(asked: Omit<RequestIn<typeof messages.listJobs>, 'group'>): Promise<JobList> {
    const { jobs, hasMore } = this.#sources.topic.isSubscribed
      ? { jobs: [], hasMore: false }
      : await this.#access.jobs.queues.jobs({ ...asked, group: this.topics.queue })
    const named = jobs.map(job => ({
      ...job,
      id: job.record && jobIdOf(job.record.headers, job),
      name: jobNameOf(job.record?.headers ?? []),
      phase: phaseOf(job) as Phase,
    }))
    const { queue } = this.topics
    const topic = topicOfQueue(this.#access.node.image, queue)
    const isFirstOfAll = asked.partition === undefined && asked.from === 0 && asked.topics.includes(topic)
    if (hasMore || !isFirstOfAll || !shareRulesOf(this.#access.node.image.cluster, queue).isDirect)
      return { jobs: named, hasMore }
    const all = [...named, ...(await directViewsOf(this.#sources.statuses, topic, asked))]
    return { jobs: all.slice(0, asked.limit), hasMore: all.length > asked.limit }
  }

  oldest(): Promise<OldestJobs> {
    return oldestJobsOf(this.#sources.topic, this.#sources.statuses)
  }

  /** `since`: a time before which none of these records was written. */
  outcomes(positions: readonly Position[], since: number): Promise<Outcomes['jobs']> {
    return outcomesOf(this.#open, positions, since)
  }

  /** Finds the jobs with an id, or the one at an offset. */
  async find(which: FindJobQuery): Promise<FoundWithLookup> {
    this.#check(which)
    const lookup = newLookup()
    if (this.topics.isDirect || which.runId !== undefined) {
      const all = await this.#findAtLeader(which, lookup)
      return { ...lookup, all: which.first ? all.slice(0, 1) : all }
    }
    // A status answers at once. Only a job without one is searched for.
    const tracked = await this.#sources.statuses.find(which)
    if (tracked.length > 0) {
      // It fills in the lookup.
      const all = await this.#withDelayed(tracked[0]!, which, lookup)
      return { ...lookup, all }
    }
    const all = await this.#sources.statuses.inPlaceOf(await this.#findRecords(which, lookup), which)
    return { ...lookup, all }
  }

  async #findAtLeader({ id, runId, partition = 0, offset }: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    const { statuses, schedule } = this.#sources
    if (runId !== undefined) return statuses.ofRun(runId)
    if (id === undefined)
      return partition === NO_PARTITION
        ? statuses.find({ partition, offset: offset! })
        : statuses.ofEvent({ partition, offset: offset! })
    const own = await statuses.sentAs(id)
    // It fills in the lookup. A delayed record of the topic may wait with this id, and the schedule also shows the scheduled jobs.
    const delayed = await schedule.find({ id }, lookup)
    const isShown = own.some(({ job }) => job.phase === 'scheduled')
    return meantById([...(isShown ? [] : delayed), ...own])
  }

  /** The schedule says whether the id is taken. A plain job may wait there with the id of a tracked one that has run. */
  async #withDelayed(tracked: Found, which: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    const delayed = await this.#sources.schedule.find(which, lookup)
    const { phase } = tracked.job
    // The schedule also shows a tracked job that waits for its first run.
    if (delayed.length === 0 || phase === 'scheduled') return [tracked]
    return phase === 'completed' ? delayed : [...delayed, tracked]
  }

  #check({ id, runId, partition, offset }: FindJobQuery): void {
    const { name, rows } = onlyTopicOf(this.topics)
    if (
      (id ?? runId) === undefined
        ? offset === undefined
        : (partition ?? offset) !== undefined || (id && runId)
    )
      throw new DmqError(
        'INVALID_REQUEST',
        'give either the id of a job, or its runId, or its partition and offset',
      )
    if ((partition ?? 0) >= rows.length)
      throw new DmqError(
        'UNKNOWN_PARTITION',
        `${name} has no partition ${partition}: it has ${rows.length}, from 0 on`,
      )
  }

  /** It looks in the order in which jobs move, so one that moves meanwhile is not missed. */
  async #findRecords(which: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    const found: Found[] = []
    // A job that is being redriven is in the queue before its dead letter is finished.
    const isListed = ({ job }: Found): boolean =>
      found.some(one => one.job.partition === job.partition && one.job.offset === job.offset)
    const { schedule, topic, letters } = this.#sources
    const hasRecord = which.partition !== NO_PARTITION
    for (const source of hasRecord ? [schedule, topic, letters] : [letters]) {
      found.push(...(await source.find(which, lookup)).filter(one => !isListed(one)))
      if (found.length > 0 && (which.first === true || which.id === undefined)) return found
    }
    return found.length > 0 || !hasRecord ? found : topic.findDone(which, lookup)
  }

  /** Retries or removes one job. `allow` throws if the caller may not do that to it. */
  async act(
    which: WhichJob,
    action: JobAction,
    allow: (found: Found) => void,
    reachOf?: () => Reach,
  ): Promise<{ readonly found: Found; readonly isChanged: boolean }> {
    const { peers, broker } = this.#access
    const { queue } = this.topics
    const { topic, letters, statuses } = this.#sources
    const changed = await peers.retry(async () => {
      // Only a direct queue knows at once which job comes first.
      const result = await this.find({ ...which, first: which.first === true && this.topics.isDirect })
      // A job that is on its way is in the schedule and in the queue for a moment, and must not pass for two.
      const now = broker.expiryClock.epoch()
      const isDue = ({ job }: Found): boolean =>
        job.status === undefined && job.phase === 'scheduled' && job.dueAt! <= now
      if (result.all.length > 1 && result.all.some(isDue)) return UNKNOWN
      const found = onlyJobOf(result, which, queue)
      allow(found)
      const whole = found.owner === topic ? await letters.addedTo(found) : found
      let acted = await found.owner.act(whole, action, found.job.status?.children && reachOf?.())
      if (action === 'remove' && found.owner === topic) acted = await statuses.removeIfAdopted(found, acted)
      return acted === 'moved' ? UNKNOWN : { found, isChanged: acted === 'changed' }
    })
    if (changed !== UNKNOWN) return changed
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `the job is on its way into the queue or into the dead-letter queue, and nothing was done. Try again; ${commandLine('explain queue', [queue])} says more`,
    )
  }

  /** One request of a purge, a bulk retry or a bulk removal. `after`: the `next` of the last one. */
  async changeMany(request: BulkRequest, after?: string): Promise<BulkPage> {
    const bulk = bulkOf(this.#open, request)
    return request.isDryRun && bulk.test === null
      ? previewAll(bulk, await this.count())
      : changeSome(bulk, after)
  }

  /** For a change of statuses that has not gone through {@link act}. */
  async dropLeftLetters(all: readonly LeftLetter[]): Promise<void> {
    await this.#sources.statuses.dropLeftLetters(all)
  }

  /** A whole purge, for the route that has no cursor. */
  purge(phases: readonly Phase[]): Promise<Tally> {
    return this.#access.jobs.queues.longPurges.run(this.topics.queue, phases.join(), async () => {
      const sum: Tally = {}
      for (let after: string | null | undefined; after !== null;) {
        const { tally, next } = await this.changeMany({ action: 'purge', phases }, after)
        for (const phase of phases) sum[phase] = (sum[phase] ?? 0) + (tally[phase] ?? 0)
        after = next
      }
      return sum
    })
  }

  redrive(body: CoordinatedRedriveBody): Promise<Redriven> {
    return this.#access.jobs.queues.redrives.run(() => this.dead.redrive(body))
  }
}

/** For jobs that were retried or removed at their statuses. That is committed, and not every caller can repeat it safely. So if this fails, the letters stay. */
export async function dropLeftLetters(
  access: JobAccess,
  queue: string,
  all: readonly LeftLetter[],
): Promise<void> {
  await QueueJobs.open(access, queue)
    .then(jobs => jobs.dropLeftLetters(all))
    .catch(nullIfRefused)
}

/** Returns the unfinished jobs first, and then the newest. A completed job that another has followed is found only by its run id. */
function meantById(all: readonly Found[]): Found[] {
  const isFinished = ({ job }: Found): boolean => job.phase === 'dead' || job.phase === 'completed'
  const unfinished = all.filter(one => !isFinished(one))
  const isFollowed = ({ job }: Found, i: number): boolean =>
    job.phase === 'completed' && (i > 0 || unfinished.length > 0)
  return [...unfinished, ...all.filter(isFinished).filter((one, i) => !isFollowed(one, i))]
}
