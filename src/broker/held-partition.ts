import type { Image } from '../metadata/image.ts'
import { awaitedReplicas } from '../metadata/reassignment.ts'
import type { Partition } from '../metadata/table/partition-table.ts'
import type { Topic } from '../metadata/topic.ts'
import { configNumber } from '../metadata/topic-config.ts'
import { type IsrProposal, type LogEnds, type Member, Replica } from '../partition/replica.ts'
import type { PartitionLog } from '../records/partition-log.ts'
import type { Records } from '../records/records.ts'
import type { SegmentState } from '../records/segments/segment.ts'
import type { SegmentLimits } from '../records/segments/segment-file.ts'
import type { Place } from './place.ts'
import type { ReplicaFetcher } from './replication/replica-fetcher.ts'
import { Waiters } from './waiters.ts'

/** A follower that is told once when the log of its leader has grown. */
export type Follower = { hasMore(): void }

export type HeldPartitionParts = {
  readonly records: Records
  readonly brokerId: number
  /** Called when the log was cut back to where it is the same as its leader's. */
  readonly cut: () => void
  /** Called when records on the disk are damaged. */
  readonly damaged: (held: HeldPartition, reason: string) => void
  /** Called when the replica begins to lead, stops leading, or learns that more is committed. */
  readonly observer?: ((held: HeldPartition) => void) | undefined
}

/** A replica on this node: its state, its log, and the callers that wait for something to happen to it. */
export class HeldPartition implements LogEnds {
  readonly topicId: string
  readonly id: number
  readonly replica: Replica
  readonly #parts: HeldPartitionParts
  #log: PartitionLog | null = null
  /** Configuration of the topic. */
  #config: Topic['config'] = {}
  readonly #synced = new Waiters()
  readonly #committed = new Waiters()
  readonly #readers = new Set<() => void>()
  /** The offsets where the logs of followers begin, by broker id. */
  readonly #starts = new Map<number, number>()
  readonly #deleted = new Waiters()
  readonly #followers = new Set<Follower>()
  /** Brings records from the leader; null: this node leads, or nobody does. */
  fetcher: ReplicaFetcher | null = null
  #isCutting = false

  /** `log` null: there has been no record yet. */
  constructor(parts: HeldPartitionParts, partition: Partition, log: PartitionLog | null) {
    this.#parts = parts
    this.topicId = partition.topicId
    this.id = partition.id
    this.replica = new Replica(parts.brokerId, partition, this)
    if (log !== null) this.#take(log)
  }

  /** The log. It is created when the first record comes. */
  get log(): PartitionLog {
    return this.#log ?? this.#take(this.#parts.records.create(this.topicId, this.id))
  }

  #take(log: PartitionLog): PartitionLog {
    this.#log = log
    log.onDurable = () => this.#durable()
    log.onDamaged = reason => this.#parts.damaged(this, reason)
    log.limits = segmentLimits(this.#config)
    this.replica.remembers(log.committed)
    return log
  }

  get hasLog(): boolean {
    return this.#log !== null
  }

  get start(): number {
    return this.#log?.start ?? 0
  }

  /** {@link PartitionLog.durableStart} */
  get durableStart(): number {
    return this.#log?.durableStart ?? 0
  }

  get end(): number {
    return this.#log?.end ?? 0
  }

  get durableEnd(): number {
    return this.#log?.durableEnd ?? 0
  }

  /** Bytes of its records. */
  get bytes(): number {
    return this.#log?.bytes ?? 0
  }

  /** Segments of the log. Records that are only in the journal are left out. */
  get files(): readonly SegmentState[] {
    return this.#log?.segments.state ?? []
  }

  /** The offset after the last record that consumers see. */
  get highWatermark(): number {
    return this.replica.highWatermark
  }

  /** The last stable offset (KIP-98): no record before it belongs to an open transaction. So for all of them it is known whether they count. */
  get stableEnd(): number {
    const { highWatermark } = this
    return this.#log === null
      ? highWatermark
      : Math.max(this.start, this.#log.transactions.stableEnd(highWatermark))
  }

  /**
   * True if a move adds a replica on this broker, and that replica still lacks committed records. `end`: its end offset.
   *
   * Only such replicas are throttled. This delays no commit: members of the ISR, and brokers that are proposed for it,
   * have all committed records.
   */
  isMovedTo(brokerId: number, end: number): boolean {
    const { committed, partition } = this.replica
    return end < committed && awaitedReplicas(partition).includes(brokerId)
  }

  /** True: the log is being cut. Until that is durable, nothing else happens here. */
  get isCutting(): boolean {
    return this.#isCutting
  }

  follow(partition: Partition, image: Image, serves: boolean, now: number): void {
    const { isLeader } = this.replica
    this.replica.follow(partition, image, serves, now)
    this.#config = image.configOf(image.topicById(partition.topicId)!)
    if (this.#log !== null) this.#log.limits = segmentLimits(this.#config)
    if (isLeader && !this.replica.isLeader) this.#giveUp()
    if (isLeader || this.replica.isLeader) this.#parts.observer?.(this)
    this.#advance()
    this.#deletedEverywhere()
  }

  /** Called when this node is stopping, or has the replica no more. */
  resign(): void {
    this.replica.resign()
    this.#parts.observer?.(this)
    this.#giveUp()
  }

  #giveUp(): void {
    this.#starts.clear()
    this.#deleted.giveUp()
    this.#synced.giveUp()
    this.#committed.giveUp()
    this.#wakeReaders()
  }

  // The leader.

  /** Appends a batch. Its bytes belong to the log from now on. Returns its base offset. */
  append(batch: Buffer): number {
    const { log } = this
    log.beginEpoch(this.replica.epoch)
    const offset = log.append(batch, this.replica.epoch)
    this.#tellFollowers()
    return offset
  }

  /** Calls back when everything before this offset is synced here, or this node leads no more. */
  whenSynced(offset: number, done: (isReached: boolean) => void): void {
    if (this.durableEnd >= offset) done(true)
    else this.#synced.add(offset, done)
  }

  /** Calls back when everything before this offset is committed, or this node leads no more. */
  whenCommitted(offset: number, done: (isReached: boolean) => void): void {
    if (this.highWatermark >= offset) done(true)
    else this.#committed.add(offset, done)
  }

  /** Calls back once when there is more to read. Returns a function that cancels this. */
  whenMore(wake: () => void): () => void {
    this.#readers.add(wake)
    return () => void this.#readers.delete(wake)
  }

  /** Tells the follower once, when the log grows. */
  awaitMore(follower: Follower): void {
    this.#followers.add(follower)
  }

  awaitNoMore(follower: Follower): void {
    this.#followers.delete(follower)
  }

  /** Deletes the records before this offset; followers do the same. Resolves when that is durable. */
  async deleteBefore(offset: number): Promise<void> {
    const deleting = this.#parts.records.deleteBefore(this.log, offset)
    this.#tellFollowers()
    await deleting
    this.#deletedEverywhere()
  }

  /** Calls back when no replica that may lead next has a record before this offset, or this node leads no more. */
  whenDeleted(offset: number, done: (isReached: boolean) => void): void {
    this.#deleted.add(offset, done)
    this.#deletedEverywhere()
  }

  /** Notes the offset where the log of a follower begins. */
  followerBeginsAt(brokerId: number, offset: number): void {
    this.#starts.set(brokerId, offset)
    this.#deletedEverywhere()
  }

  #deletedEverywhere(): void {
    if (!this.replica.isLeader) return
    const starts = this.replica.counted.map(id => this.#starts.get(id) ?? 0)
    this.#deleted.reached(Math.min(this.durableStart, ...starts))
  }

  #tellFollowers(): void {
    const followers = [...this.#followers]
    this.#followers.clear()
    for (const follower of followers) follower.hasMore()
  }

  /** Notes that a follower has synced everything before this offset. */
  heard(follower: Member, offset: number, now: number): void {
    this.replica.heard(follower, offset, now)
    this.#advance()
  }

  /** {@link Replica.isrToPropose}. */
  isrToPropose(place: Place, lagMs: number, now: number): IsrProposal | null {
    const proposal = this.replica.isrToPropose(place.image, place.brokerEpoch ?? -1, lagMs, now)
    // A proposal that was given up may have held up commits or deletions.
    this.#advance()
    this.#deletedEverywhere()
    return proposal
  }

  #durable(): void {
    this.#synced.reached(this.durableEnd)
    this.#advance()
    if (this.durableEnd === this.end) this.fetcher?.synced(this)
  }

  #advance(): void {
    if (!this.replica.advance()) return
    this.#log?.commit(this.highWatermark)
    this.#parts.observer?.(this)
    this.#committed.reached(this.highWatermark)
    this.#wakeReaders()
  }

  #wakeReaders(): void {
    const readers = [...this.#readers]
    this.#readers.clear()
    for (const wake of readers) wake()
  }

  // The follower.

  /** Notes the high watermark that the leader has told. */
  learned(highWatermark: number): void {
    this.replica.learned(highWatermark)
    this.#advance()
  }

  /** Cuts off everything from this offset on. Resolves when that is durable. */
  cut(offset: number): Promise<void> {
    return this.#alone(() => this.#parts.records.cut(this.log, offset))
  }

  /** Empties the log, and begins it anew at this offset: the leader may have no records before it. */
  beginAt(offset: number): Promise<void> {
    const { records } = this.#parts
    return this.#alone(async () => {
      await records.cut(this.log, this.start)
      await records.deleteBefore(this.log, offset)
    })
  }

  async #alone(work: () => Promise<void>): Promise<void> {
    this.#isCutting = true
    await work()
    this.replica.cut()
    this.#isCutting = false
    this.#parts.cut()
  }
}

/** Segments in the time that records are kept. Whole segments are deleted: with four, no record is kept for much longer. */
const SEGMENTS_IN_RETENTION = 4

function segmentLimits(config: Readonly<Record<string, string>>): SegmentLimits {
  const retentionMs = configNumber(config, 'retention.ms')
  const shortMs = retentionMs < 0 ? Number.POSITIVE_INFINITY : retentionMs / SEGMENTS_IN_RETENTION
  const segmentMs = Math.min(configNumber(config, 'segment.ms'), shortMs)
  return { segmentMs, segmentBytes: configNumber(config, 'segment.bytes') }
}
