import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { clusterNumber } from '../../../shared/metadata/cluster-config.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { groupTimingOf } from '../../../shared/metadata/own-config.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import type { GroupError } from '../../groups/classic/messages.ts'
import type { CommittedOffset } from '../../groups/offsets.ts'
import { CoordinatorLog } from '../runtime/coordinator-log.ts'
import type { IdLimit } from '../runtime/shards.ts'
import { type ShardError, Shards } from '../runtime/shards.ts'
import { ClusterTopics } from './cluster-topics.ts'
import type { OnRebalance } from './group-members.ts'
import { GroupShard } from './group-shard.ts'
import { type GroupView, viewOf } from './group-view.ts'
import type { GroupAndOffsets } from './loaded-group.ts'
import { ShareStore } from './share/share-store.ts'
import { GROUP_CODEC } from './stored-groups.ts'

/** Maximum number of characters of a client's name in the ids of its members. */
const NAME_MAX = 1_000
const MINUTE_MS = 60_000

/** True if an offset belongs to the topic that has this name now. A topic that was deleted and created again has other records. */
export function isCurrent(image: Image, { topic, topicId }: TopicPartition & CommittedOffset): boolean {
  const { id } = image.topic(topic) ?? {}
  return id !== undefined && (topicId === null || topicId === id)
}

export type GroupCoordinatorParts = {
  readonly broker: Broker
  readonly clock: Clock
  /** Time that the first rebalance of an empty group waits for more members. */
  readonly initialDelayMs: number
  /** Time between two heartbeats of a member whose partitions are assigned here. */
  readonly heartbeatMs: number
  /** Creates the topic, if there is none. Resolves when that was tried. */
  readonly createTopic: () => Promise<void>
  readonly uuid: () => string
  readonly onRebalance?: OnRebalance | undefined
  readonly limit?: IdLimit | undefined
  /** Logs are rewritten from this size on; left out: 1 MiB. */
  readonly logBytesMin?: number | undefined
  /** Memory for the unfinished jobs of share groups; left out: any amount. */
  readonly jobBytesMax?: number | undefined
}

/** Reason why a group cannot be asked here and now. */
export type CoordinatorError = GroupError | ShardError

/** The consumer groups that this node coordinates: those whose partitions of `__consumer_offsets` it leads. */
export class GroupCoordinator extends Shards<GroupShard> {
  readonly topics: ClusterTopics
  readonly heartbeatMs: number
  readonly shareStore: ShareStore
  readonly #broker: Broker
  readonly #uuid: () => string

  constructor({
    broker,
    clock,
    initialDelayMs,
    heartbeatMs,
    createTopic,
    uuid,
    logBytesMin,
    limit,
    onRebalance,
    jobBytesMax,
  }: GroupCoordinatorParts) {
    const topics = new ClusterTopics(() => broker.clusterView.image, clock)
    const shareStore = new ShareStore(broker, () => this, jobBytesMax)
    const make = (hosted: LocalPartition, mayAdd: (id: string) => boolean): GroupShard =>
      new GroupShard({
        mayAdd,
        log: new CoordinatorLog(hosted, GROUP_CODEC, clock, logBytesMin),
        clock,
        initialDelayMs,
        onRebalance,
        topics,
        shareEvents: shareStore,
        isCurrent: offset => isCurrent(broker.clusterView.image, offset),
        sessionMsOf: (kind, id) => groupTimingOf(broker.clusterView.image.cluster, kind, id).sessionMs,
        isInLog: offset =>
          broker.clusterView.image.cluster.config?.['offsets.retention.minutes'] === undefined &&
          offset.offset >= broker.logStarts.of(offset),
        retentionMs: () =>
          MINUTE_MS * clusterNumber(broker.clusterView.image.cluster.config, 'offsets.retention.minutes'),
      })
    super({ broker, clock, topic: GROUPS_TOPIC, make, createTopic, limit })

    this.topics = topics
    this.shareStore = shareStore
    this.heartbeatMs = heartbeatMs
    this.#broker = broker
    this.#uuid = uuid
  }

  override stop(): void {
    this.shareStore.stop()
    super.stop()
  }

  view(loaded: Pick<GroupAndOffsets, 'group'>): GroupView {
    return viewOf(loaded, this.topics)
  }

  /** Returns what the group has committed, except for topics that were deleted since. */
  committedBy({ committed }: Pick<GroupAndOffsets, 'committed'>): (TopicPartition & CommittedOffset)[] {
    return [...committed.offsets].filter(each => isCurrent(this.#broker.clusterView.image, each))
  }

  /** The same without negative offsets. They are no positions: clients mean "none", "earliest" or "latest" by them. */
  offsetsOf(loaded: Pick<GroupAndOffsets, 'committed'>): (TopicPartition & CommittedOffset)[] {
    return this.committedBy(loaded).filter(({ offset }) => offset >= 0)
  }

  /** Makes an id for a new member. `name`: the name that the client gives itself. */
  newMemberId(name: string): string {
    return `${name.slice(0, NAME_MAX).toWellFormed()}-${this.#uuid()}`
  }
}
