import { hasSubscription, subscriptionsTo } from '../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { CommittedCursor } from '../../shared/protocol/peers/subscription-messages.ts'
import { type JobTimes, TimesByQueue } from '../attempts/job-times.ts'
import type { Broker } from '../broker/broker.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import { serveTargets } from '../delayed-records/target-side.ts'
import type { TargetParts } from '../delayed-records/target-writer.ts'
import type { DeadLetterWriterParts } from '../delivery/letter-writer.ts'
import { DeadLetterWriter } from '../delivery/letter-writer.ts'
import { QueueLeaders } from '../jobs/leader/leader-client.ts'
import { serveQueueLogs } from '../jobs/leader/queue-log-requests.ts'
import { QueueLogs, type QueueLogsParts } from '../jobs/leader/queue-logs.ts'
import { logOfQueue } from '../jobs/log/log-of-queue.ts'
import { serveRecordFates } from '../jobs/migration/record-fates.ts'
import { serveOldRecords } from '../jobs/migration/share-side.ts'
import { serveLeaderEpochs } from '../jobs/store/leadership.ts'
import { serveEvents } from '../jobs/subscription/topic-side.ts'
import type { Topics } from '../jobs/subscription/topics.ts'
import { Receiver } from '../jobs/workers/receiver.ts'
import { ShareGroupClient } from '../share-groups/share-group-client.ts'
import { ShareLeaders, type ShareLeadersParts } from '../share-groups/share-leaders.ts'

export type JobsParts = Pick<ShareLeadersParts, 'onLetterFault'> &
  Pick<DeadLetterWriterParts, 'createLetterTopic'> & {
    readonly broker: Broker
    readonly groups: GroupCoordinator
    readonly budgets: ShareLeadersParts['budgets'] & QueueLogsParts['budgets']
    /** Appends a batch at the leader of a partition, on any node. */
    readonly send: TargetParts['send']
    readonly newProducerId: TargetParts['newProducerId']
    readonly oldLetters: QueueLogsParts['oldLetters']
    readonly onEviction?: QueueLogsParts['onEviction']
    readonly topics: Topics
  }

/** The share groups, delayed records and queues of a storage node. It answers the other nodes as soon as it is built. */
export class Jobs {
  /** The share partitions and the schedules that this node leads. */
  readonly shares: ShareLeaders
  readonly schedules: QueueLogs
  readonly receiver: Receiver
  readonly leaders: QueueLeaders
  readonly groups: ShareGroupClient
  /** Bytes of events that queues have fetched from this node. */
  fetchedBytes = 0
  readonly #times = new TimesByQueue()

  constructor({ groups, send, newProducerId, onEviction, oldLetters, topics, ...parts }: JobsParts) {
    const { broker, budgets } = parts
    const letterWriter = new DeadLetterWriter({
      ...parts,
      async produce(topic, partition, batch) {
        const written = await send(topic, partition, batch)
        return 'message' in written ? written.message : null
      },
    })
    this.shares = new ShareLeaders({ ...parts, shareStore: groups.shareStore, letterWriter })
    this.schedules = new QueueLogs({
      broker,
      budgets,
      target: { send, newProducerId },
      onEviction,
      times: this.#times,
      dispatch: {
        topics,
        letters: letterWriter,
        receiver: () => this.receiver,
      },
      flows: {
        carry: (schedule, request) => this.leaders.ask('carryFlows', schedule, request),
        askForCapacity: (schedule, asked) => this.leaders.ask('holdKeyCapacity', schedule, asked),
      },
      oldLetters,
    })
    serveQueueLogs(broker, this.schedules)
    serveTargets(broker)
    serveEvents(broker, bytes => (this.fetchedBytes += bytes))
    serveLeaderEpochs(broker)
    serveOldRecords(this.shares)
    serveRecordFates(this.shares)
    this.receiver = new Receiver(broker)
    this.leaders = new QueueLeaders(broker, this.schedules)
    this.groups = new ShareGroupClient(this.shares, groups)
  }

  /** Resolves with how far a subscription has read its topic, as that is now. Null: its leader does not say. */
  async cursorOf(queue: string, { id }: Pick<Topic, 'id'>): Promise<CommittedCursor | null> {
    const schedule = logOfQueue(this.shares.broker.clusterView.image, queue)
    const cursor = schedule === null ? UNKNOWN : await this.leaders.ask('cursor', schedule, {})
    return cursor !== UNKNOWN && cursor.topicId === id ? cursor : null
  }

  /** True also if the queue's leader does not answer: a cut-over that went on would run the jobs of its workers twice. */
  async mayHaveWorkers(queue: string): Promise<boolean> {
    const queueLog = logOfQueue(this.shares.broker.clusterView.image, queue)
    if (queueLog === null) return false
    const count = await this.leaders.ask('countWorkers', queueLog, {})
    return count === UNKNOWN || count > 0
  }

  /** {@link RetentionParts.unfinishedFrom} */
  async unfinishedFrom(hosted: LocalPartition, group: string): Promise<() => number> {
    const { image } = this.shares.broker.clusterView
    const queues = subscriptionsTo(image, image.topicById(hosted.topicId)?.name ?? '')
    const cursors = await Promise.all(queues.map(queue => this.cursorOf(queue, { id: hosted.topicId })))
    const needed = Math.min(...cursors.map(cursor => cursor?.neededFrom[hosted.id] ?? 0))
    if (group === '' || hasSubscription(image, group)) return () => needed
    const ofGroup = await this.shares.unfinishedFrom(hosted, group)
    return () => Math.min(needed, ofGroup())
  }

  /** Returns the times and outcomes of the queues that this node leads. */
  timesByQueue(): ReadonlyMap<string, JobTimes> {
    const led = new Set([...this.schedules.all].flatMap(({ queue }) => queue?.store.queue ?? []))
    return this.#times.keep(queue => led.has(queue))
  }

  /** For a clock that a test moves. */
  extendLocks(ms: number): void {
    this.shares.extendLocks(ms)
    this.schedules.extendLocks(ms)
  }

  stop(): void {
    this.schedules.stop()
    this.receiver.stop()
    this.leaders.stop()
    this.shares.stop()
  }
}
