import { DmqError } from '../../../shared/base/errors.ts'
import { LOCK_MS_MAX, redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { isLetterHeader } from '../../../shared/protocol/kafka/dead-letter.ts'
import type { Header } from '../../../shared/protocol/kafka/records.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import { JOBS_MAX } from '../../../shared/protocol/rest/job-limits.ts'
import type {
  CoordinatedRedriveBody,
  Redriven,
  RedrivePlace,
} from '../../../shared/protocol/rest/letter-schemas.ts'
import { NOTHING_REDRIVEN } from '../../../shared/protocol/rest/queue-counts.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import { PASSING_ERRORS } from '../../../shared/protocol/rest/record-writes.ts'
import { RUN_HEADER } from '../../../shared/protocol/rest/tracked-limits.ts'
import { THE_CLUSTER } from '../../../shared/security/caller.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import { asRedriven } from '../../delivery/job-store/job-record.ts'
import type { Delivered } from '../../delivery/schedule/own-records.ts'
import { UNFINISHED_MAX } from '../../queues/share-partition.ts'
import { isDirect } from '../../queues/tracked/attempt.ts'
import type { JobAccess } from '../record-access.ts'
import type { QueueTopics } from '../source.ts'
import { addAgain, isAddedAgain, type WholeLetter, wholeLetter } from './add-again.ts'
import { DeadIds } from './dead-ids.ts'
import { type Letter, type LetterTest, letterIn, letterTestOf } from './letter.ts'
import { isSetAside, LetterStatuses } from './letter-statuses.ts'
import { repeatedIn } from './repeated-letters.ts'

/** All redrives of a queue are one worker, so each can take over what one that was killed has left locked. */
const WORKER = 'redrive'

type Received = Omit<DeliveredJob, 'headers'> & { readonly headers: Header[] }
type Taken = Received & { readonly letter: Letter }

/**
 * One request of a redrive. It reads the letters as a share group, and accepts one only when its job is committed. Letters
 * that stay dead or do not match, and those that are newer than the redrive, stay locked until its end: so none is met twice, and it ends.
 */
export class Redrive {
  readonly #records: JobAccess
  readonly #queue: string
  readonly #group: string
  readonly #asked: CoordinatedRedriveBody
  readonly #matches: LetterTest
  readonly #statuses: LetterStatuses
  readonly #done: Redriven = { ...NOTHING_REDRIVEN }

  constructor(records: JobAccess, queue: string, asked: CoordinatedRedriveBody) {
    this.#records = records
    this.#queue = queue
    this.#group = redriveGroupOf(queue)
    this.#asked = asked
    this.#statuses = new LetterStatuses(records, queue)
    this.#matches = letterTestOf(jobTestOf(asked.filter))
    if (asked.drop === true) this.#done.dropped = 0
  }

  #topic(name: string): Topic | undefined {
    return this.#records.broker.clusterView.image.topic(name)
  }

  async step(): Promise<Redriven> {
    const { tracked, queues } = this.#records.jobs
    const { letterTopic, next } = this.#asked
    const letters = this.#topic(letterTopic)
    if (letters === undefined || (next?.letterTopicId ?? letters.id) !== letters.id) return this.#done
    const ends =
      next?.ends.slice(0, letters.rows.length) ??
      (await this.#records.jobs.queues.beginRedrive(this.#queue, letterTopic))
    const node = next?.node || tracked.newCall()
    const isTakenOver = queues.lastRedrives.get(this.#queue) !== node
    queues.lastRedrives.delete(this.#queue)
    if (isTakenOver) await this.#giveBack(letters)

    try {
      for (const [partition, end] of ends.entries()) {
        let hasMore = end > 0 && (await this.#redriveSome(letters, partition, end))
        // Two redrives with filters would else take the same dead letters from each other for ever.
        while (hasMore && isTakenOver && next?.node && this.#isEmpty)
          hasMore = await this.#redriveSome(letters, partition, end)
        if (this.#done.stalled !== null) break
        if (hasMore) {
          queues.lastRedrives.set(this.#queue, node)
          return { ...this.#done, next: { node, letterTopicId: letters.id, ends } }
        }
        ends[partition] = 0
      }
    } catch (error) {
      // Or the repeat of this request would pass over the letters that it has locked.
      await this.#giveBack(letters)
      throw error
    }
    await this.#giveBack(letters)
    return this.#done
  }

  get #isEmpty(): boolean {
    const { reopened, appended, dropped = 0, stalled } = this.#done
    return reopened + appended + dropped === 0 && stalled === null
  }

  async #giveBack({ id: topicId, name, rows }: Topic): Promise<void> {
    const request = { group: this.#group, topicId, worker: WORKER, call: null }
    if ((await this.#records.jobs.leaders.giveBack(request, [...rows.keys()])) === UNKNOWN)
      throw notServed(name)
  }

  /** Resolves with whether the partition may have more letters before `end`. */
  async #redriveSome(topic: Topic, partition: number, end: number): Promise<boolean> {
    const { id: topicId, name } = topic
    const { client } = this.#records
    const { leaders } = this.#records.jobs
    let all = await this.#receive(topicId, partition)
    if (all.length === 0) {
      if (!(await this.#hasMore(name, partition, end))) return false
      // Letters in the bucket are loaded by now.
      all = await this.#receive(topicId, partition)
    }
    if (all.length === 0) {
      this.#done.stalled = `the other dead letters in ${name}-${partition} cannot be taken now: their partition has no leader, the bucket does not give them, or ${UNFINISHED_MAX} older ones stay dead, which is the limit`
      return false
    }
    const inTime = all.filter(({ offset }) => offset < end)
    const letters = inTime.map(job => letterIn(this.#queue, job.headers))
    const own = inTime
      .flatMap((job, i) => (letters[i] ? { ...job, letter: letters[i] } : []))
      .filter(job => this.#matches(job.letter, job))
    const repeated = await repeatedIn(client, this.#queue, topic, own)
    this.#done.repeated += repeated.size

    // Letters of other queues are finished only for this one's redrives.
    const others = inTime.filter((_, i) => letters[i] === null)
    const { failed, outdated } = await this.#statuses.judge(own.filter(one => !repeated.has(one)))
    this.#done.repeated += outdated.size
    const first = own.filter(one => !repeated.has(one) && !outdated.has(one))
    const handled =
      this.#asked.drop === true ? await this.#drop(first, failed) : await this.#revive(first, failed)
    const finished = [...others, ...repeated, ...outdated, ...handled]
    const accepted = finished.map(job => ({ ...job, topicId, type: 'accept' as const }))
    if ((await leaders.acknowledge(this.#group, accepted)).includes(UNKNOWN)) throw notServed(name)
    return inTime.length === all.length || this.#hasMore(name, partition, end)
  }

  async #receive(topicId: string, partition: number): Promise<Received[]> {
    const jobs = await this.#records.jobs.receiver.receive({
      group: this.#group,
      topicId,
      partitions: [partition],
      worker: WORKER,
      max: JOBS_MAX,
      waitMs: 0,
      lockMs: LOCK_MS_MAX,
      request: '',
      isRepeat: true,
      left: new AbortController().signal,
      checkRights: () => {},
    })
    return jobs.map(job => ({
      ...job,
      headers: job.headers.map(({ name, value }) => ({ name: name.toString(), value })),
    }))
  }

  /** A partition also hands out nothing if it has no leader or is damaged, and it passes over letters that the bucket does not give. */
  async #hasMore(topic: string, partition: number, end: number): Promise<boolean> {
    const asked = { group: this.#group, topic, topics: [topic], readable: [], partition }
    const { jobs, lacks } = await this.#records.jobs.queues.jobs({
      ...asked,
      state: 'available',
      from: 0,
      limit: 1,
    })
    if (lacks === 'jobs') return true
    return (jobs[0]?.offset ?? end) < end || this.#records.client.leaderOf(topic, partition) === null
  }

  /** `failed`: the ids of those that have a status. */
  async #drop(all: readonly Taken[], failed: ReadonlyMap<Taken, string>): Promise<readonly Taken[]> {
    await this.#statuses.change([...failed.values()], 'remove')
    this.#done.dropped! += all.length
    return all
  }

  /** Resolves with the letters whose jobs are in the queue again. */
  async #revive(all: readonly Taken[], known: ReadonlyMap<Taken, string>): Promise<Taken[]> {
    // A flow that was set aside has to take its id again, as a job without a status does.
    const failed = new Map([...known].filter(([job, id]) => !isSetAside(job, id)))
    const meant = all.filter(({ letter }) =>
      isDirect(letter) ? letter.topic === this.#queue : this.#asked.topics.includes(letter.topic),
    )
    this.#done.unusable += all.length - meant.length
    const ids = new DeadIds(this.#records, this.#queue)
    const results = await ids.take(meant)
    const idTaken = results.filter(result => result === 'duplicate').length
    if (idTaken > 0) this.#done.idTaken = (this.#done.idTaken ?? 0) + idTaken
    if (results.includes(UNKNOWN) || results.includes('noRoom'))
      this.#done.stalled = 'unique jobs cannot take their ids again: the schedule has no leader, or no room'

    const withIds = meant.filter((_, i) => results[i] === 'stored')
    const unchanged = await this.#statuses.change(
      withIds.flatMap(job => failed.get(job) ?? []),
      'retry',
    )
    // A status may have expired since it was read. Then the letter is all that is left of its job, and stays for the next redrive.
    const stays = (job: Taken): boolean => failed.has(job) && unchanged.has(failed.get(job)!)
    const tracked = withIds.filter(job => failed.has(job) && !stays(job))
    this.#done.reopened += tracked.length
    const held = await this.#stillHeld(withIds.filter(job => !failed.has(job)))
    const { anew = [], inPlace = [] } = Object.groupBy(held, job =>
      isAddedAgain(this.#records, this.#queue, job) ? 'anew' : 'inPlace',
    )
    const { revived, undecided } = await this.#bringBack(inPlace)
    const added = await this.#addAgain(anew)
    const decided = withIds.filter(job => !undecided.has(job))
    await ids.confirm(decided, job => revived.get(job) ?? job.letter)
    return [...tracked, ...revived.keys(), ...added]
  }

  /**
   * Leaves out the dead letters that were dropped since this request has taken them. The removal of a tracked job drops its dead letter
   * before its status, so a job whose status was just missed must not be brought back by that letter.
   */
  async #stillHeld(all: readonly Taken[]): Promise<readonly Taken[]> {
    const topicId = this.#topic(this.#asked.letterTopic)?.id
    if (all.length === 0 || topicId === undefined) return []
    const renewals = all.map(job => ({ ...job, topicId, type: 'renew' as const }))
    const results = await this.#records.jobs.leaders.acknowledge(this.#group, renewals)
    if (results.includes(UNKNOWN)) throw notServed(this.#asked.letterTopic)
    return all.filter((_, i) => results[i] !== 'lockLost')
  }

  /** Resolves with those that are added. */
  async #addAgain(all: readonly Taken[]): Promise<Taken[]> {
    const whole = new Map<Taken, WholeLetter>()
    for (const job of all) {
      const letter = await wholeLetter(this.#records, job)
      if (letter !== null) whole.set(job, letter)
    }
    this.#done.unusable += all.length - whole.size
    const results = await addAgain(this.#records, this.#queue, [...whole.values()])
    return [...whole.keys()].filter((_, i) => {
      const { error, duplicateOf } = results[i]!
      if (duplicateOf !== undefined) this.#done.idTaken = (this.#done.idTaken ?? 0) + 1
      else if (error === undefined) this.#done.reopened += 1
      else if (/^(SCHEDULE_FULL|KAFKA_STORAGE_ERROR)$/.test(error.code)) this.#done.stalled = error.message
      else this.#done.unusable += 1
      return (error ?? duplicateOf) === undefined
    })
  }

  /** `revived`: with the positions that their jobs have now. */
  async #bringBack(
    meant: readonly Taken[],
  ): Promise<{ revived: Map<Taken, Delivered>; undecided: Set<Taken> }> {
    const inPlace = meant.filter(
      ({ letter }) => letter.topicId === this.#topic(letter.topic)?.id && letter.leaderEpoch !== null,
    )
    const results = await this.#records.jobs.leaders.reopen(
      this.#queue,
      inPlace.map(({ letter }) => ({
        ...letter,
        topicId: letter.topicId!,
        leaderEpoch: letter.leaderEpoch!,
      })),
    )
    if (results.includes(UNKNOWN))
      this.#done.stalled =
        'the queue takes no more jobs now: a partition has no leader, waits for the bucket, or has as many unfinished jobs as it may'
    const reopened = inPlace.filter((_, i) => results[i] === 'reopened')
    this.#done.reopened += reopened.length

    const existing = new Set(inPlace.filter((_, i) => results[i] !== 'deleted'))
    const gone = meant.filter(one => !existing.has(one))
    const whole = gone.filter(({ letter }) => letter.omitted === null)
    this.#done.unusable += gone.length - whole.length
    const appended = this.#asked.append === true ? await this.#append(whole) : []
    if (this.#asked.append !== true) this.#done.deleted += whole.length
    return {
      revived: new Map([...reopened.map(job => [job, job.letter] as const), ...appended]),
      undecided: new Set(inPlace.filter((_, i) => results[i] === UNKNOWN)),
    }
  }

  async #append(all: readonly Taken[]): Promise<[Taken, Delivered][]> {
    const appended: [Taken, Delivered][] = []
    for (const [topic, own] of Map.groupBy(all, ({ letter }) => letter.topic)) {
      if (this.#topic(topic) === undefined) throw new DmqError('UNKNOWN_TOPIC', `topic ${topic} was deleted`)
      const body = Buffer.from(own.map(job => `${JSON.stringify(recordIn(job))}\n`).join(''))
      for (const [i, result] of (await this.#records.writer.write(topic, body, THE_CLUSTER)).entries())
        if (!('error' in result)) appended.push([own[i]!, result])
        else if ((PASSING_ERRORS as readonly string[]).includes(result.error.code))
          this.#done.stalled = `${topic} takes no records now: ${result.error.message}`
        else this.#done.unusable += 1
    }
    this.#done.appended += appended.length
    return appended
  }
}

/** The ends are taken before any job is retried, so one that dies again stays dead. */
export async function firstRedrivePlace(
  { jobs }: JobAccess,
  { queue, letters }: QueueTopics,
): Promise<RedrivePlace> {
  const ends = letters === null ? [] : await jobs.queues.beginRedrive(queue, letters.name)
  return { node: '', letterTopicId: letters?.id ?? '', ends }
}

function recordIn(job: Taken): object {
  const headers = job.headers.filter(header => !isLetterHeader(header))
  return {
    key: contentOf(job.key),
    value: contentOf(job.value),
    headers: headers.map(({ name, value }) => ({
      name,
      value: contentOf(name === RUN_HEADER && value !== null ? asRedriven(value) : value),
    })),
  }
}

function notServed(topic: string): DmqError {
  return new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    `the dead letters in ${topic} are not served now: a leader or a coordinator is missing. Try again`,
  )
}
