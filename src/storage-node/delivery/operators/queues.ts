import { BoundedMap } from '../../../shared/base/bounded-map.ts'
import { DmqError, nullIfRefused } from '../../../shared/base/errors.ts'
import { Semaphore } from '../../../shared/base/semaphore.ts'
import { timeoutOf } from '../../../shared/io/clock.ts'
import { isRedriveGroup, redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { DROPPED_STATES } from '../../../shared/protocol/peers/job-codes.ts'
import type { PeerMessage, RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { OpenQueueBody } from '../../../shared/protocol/rest/queue-schemas.ts'
import type { QueuePartition } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN } from '../../broker/peer-client.ts'
import type { GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import type { Delivery } from '../shares/delivery.ts'
import { unknownQueue } from '../workers/receiver.ts'
import { CoordinatorSide, noCoordinator, noLeader } from './coordinator-side.ts'
import { serveLogSide } from './log-side.ts'
import { LongPurges } from './long-purges.ts'
import { serveSingleJobs } from './single-jobs.ts'

/** `ends`: by partition, the offset before which it has counted. */
export type LetterCount = { readonly count: number; readonly ends: readonly number[] }

export type PageOfJobs = Pick<RequestIn<typeof messages.listJobs>, 'state' | 'partition' | 'from' | 'limit'>

/** The queues of the cluster, for operators. Any storage node has them: it asks the coordinator, which asks the leaders. */
export class Queues {
  /** A redrive takes over the letters that an earlier one holds, so their steps must not overlap. */
  readonly redrives = new Semaphore(1)
  /** By queue, the redrive that holds the dead letters which it has passed over. Any other must take those from it. */
  readonly lastRedrives = new BoundedMap<string, string>(1_000)
  readonly longPurges: LongPurges
  readonly #broker: Broker
  readonly #groups: GroupCoordinator

  constructor(delivery: Delivery, groups: GroupCoordinator) {
    this.longPurges = new LongPurges(delivery.broker.clock)
    this.#broker = delivery.broker
    this.#groups = groups
    new CoordinatorSide(delivery.broker, groups).serve()
    serveLogSide(delivery)
    serveSingleJobs(delivery)
  }

  /** Asks the coordinator of a group. While there is none that is ready, it asks again. */
  async #ask<Request extends { readonly group: string }, Response>(
    message: PeerMessage<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = RETRY_TIMEOUT_MS / 2,
  ): Promise<Response> {
    const { peerClient, clusterView } = this.#broker
    let failure = noCoordinator(request.group)
    const response = await peerClient.retry<Response>(async () => {
      const coordinator = peerClient.coordinatorOf(request.group)
      if (coordinator === 'noPartition' && clusterView.serves) throw unknownQueue(request.group)
      if (typeof coordinator !== 'number') return UNKNOWN
      return peerClient.askOnce(coordinator, message, request).catch(error => {
        if (!(error instanceof DmqError && /_NOT_AVAILABLE$/.test(error.code))) throw error
        failure = error
        return UNKNOWN
      })
    }, timeoutMs)
    if (response === UNKNOWN) throw failure
    return response
  }

  /** Resolves with the names of the queues that this node coordinates. */
  async coordinated(): Promise<string[]> {
    const shards = await this.#groups.shards()
    if (shards === null) throw new DmqError('COORDINATOR_NOT_AVAILABLE', 'groups are being loaded')
    return shards
      .flatMap(({ shares }) => Array.from(shares.groups, ({ id }) => id))
      .filter(id => !isRedriveGroup(id))
  }

  describeTopics(group: string, cursor?: number[]): Promise<ResponseIn<typeof messages.describeQueue>> {
    return this.#ask(messages.describeQueue, { group, cursor })
  }

  /** Counts the dead letters that were not redriven yet. Null: that is not known now. */
  async countLetters(group: string, topic: string): Promise<LetterCount | null> {
    const asked = { group: redriveGroupOf(group), topic }
    const facts = await this.#ask(messages.describeQueue, asked, 0).catch(nullIfRefused)
    if (facts === null) return null
    const ends = facts.partitions.map(({ end }) => end)
    if (ends.includes(null)) return null
    return { count: facts.partitions.reduce((sum, { lag }) => sum + lag, 0), ends: ends as number[] }
  }

  topicsOf(group: string): Promise<string[]> {
    return this.#ask(messages.listQueueTopics, { group })
  }

  jobs(request: RequestIn<typeof messages.listJobs>): Promise<ResponseIn<typeof messages.listJobs>> {
    return this.#ask(messages.listJobs, request)
  }

  /** The same for one topic, with all its records. */
  jobsIn(group: string, topic: string, asked: PageOfJobs): Promise<ResponseIn<typeof messages.listJobs>> {
    return this.jobs({ ...asked, group, topic, topics: [topic], readable: [topic] })
  }

  /** Resolves with what a group has not finished in each partition of a topic. All of it, if there is no such group. */
  unfinished(group: string, topic: string): Promise<ResponseIn<typeof messages.listUnfinished>> {
    return this.#ask(messages.listUnfinished, { group, topic })
  }

  /** Makes the group that reads the letters of a queue. Resolves with its name. */
  async openLetters(queue: string, topic: string): Promise<string> {
    const group = redriveGroupOf(queue)
    await this.#ask(messages.startQueue, { group, topic, movesToEnd: 'none' })
    return group
  }

  /** Does the same, and resolves with the ends of their partitions. */
  async beginRedrive(queue: string, topic: string): Promise<number[]> {
    const group = await this.openLetters(queue, topic)
    return endsOf((await this.#ask(messages.describeQueue, { group, topic })).partitions)
  }

  /** Lets a group go on at the ends of its topics, or of one. Resolves with its partitions, which count the jobs that are dropped. */
  async dropAll(group: string, topic?: string): Promise<readonly QueuePartition[]> {
    return (await this.#ask(messages.startQueue, { group, topic, movesToEnd: 'all' })).dropped!
  }

  /** Drops the jobs of one state in these partitions, and resolves with their number. */
  async drop(
    group: string,
    state: (typeof DROPPED_STATES)[number],
    partitions: readonly QueuePartition[],
  ): Promise<number> {
    const ends = partitions.map(({ topic, partition, end }) => {
      const topicId = this.#broker.clusterView.image.topic(topic)?.id
      if (topicId !== undefined && end !== null) return { topicId, partition, offset: end }
      throw noLeader(topic, partition)
    })
    const counts = await this.#broker.peerClient.askLeaders(ends, {
      message: messages.dropJobs,
      requestOf: own => ({ group, state, ends: own }),
      resultsOf: ({ results, counts }) =>
        results.map((result, i) => (result === UNKNOWN ? UNKNOWN : counts[i]!)),
      ifDeleted: 0,
    })
    if (!counts.includes(UNKNOWN)) return (counts as number[]).reduce((sum, count) => sum + count, 0)
    throw new DmqError(
      'COMMIT_TIMEOUT',
      `some partitions of ${group} may still have these jobs: a leader or the coordinator is missing. Purge again`,
    )
  }

  async delete(group: string): Promise<void> {
    await this.#ask(messages.deleteQueue, { group: redriveGroupOf(group) })
    await this.#ask(messages.deleteQueue, { group })
  }

  /** Makes a share group in a topic, and resolves when this node can hand out its jobs. */
  async open(group: string, { version, topic, from }: OpenQueueBody): Promise<{ readonly isNew: boolean }> {
    const broker = this.#broker
    await broker.waitForMetadata(image => image.version >= version, timeoutOf(broker.clock, RETRY_TIMEOUT_MS))
    if (broker.peerClient.partitionOfGroup(group) === null) await this.#groups.createTopic()
    if (broker.clusterView.image.version < version || broker.peerClient.partitionOfGroup(group) === null)
      throw noCoordinator(group)
    const checked = { isNew: (await this.#ask(messages.checkQueue, { group }, RETRY_TIMEOUT_MS)).isNew }
    if (topic === undefined) return checked

    const known = broker.clusterView.image.topic(topic)
    if (known === undefined) throw new DmqError('UNKNOWN_TOPIC', `topic ${topic} does not exist`)
    await this.#ask(
      messages.startQueue,
      { group, topic, movesToEnd: from === 'latest' ? 'new' : 'none' },
      RETRY_TIMEOUT_MS,
    )
    const served = await broker.peerClient.retry(async () =>
      (await this.#isServed(group, known)) ? checked : UNKNOWN,
    )
    if (served !== UNKNOWN) return served
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `the queue ${group} is created, but not every partition of ${topic} has a leader that serves it; try again`,
    )
  }

  /** Lets the leaders load the group, which gives it its states. */
  async #isServed(group: string, { id: topicId, rows }: Topic): Promise<boolean> {
    const leaders = new Set(
      rows.keys().map(partition => this.#broker.peerClient.leaderOf({ topicId, partition })),
    )
    const request = { group, topicId, worker: '', request: '', wakes: -1 }
    const answers = await Promise.all(
      Array.from(leaders, leader => this.#broker.peerClient.ask(leader, messages.pollJobs, request)),
    )
    return answers.flatMap(answer => answer?.partitions ?? []).length >= rows.length
  }
}

export function endsOf(partitions: readonly QueuePartition[]): number[] {
  return partitions.map(({ topic, partition, end }) => {
    if (end !== null) return end
    throw noLeader(topic, partition)
  })
}
