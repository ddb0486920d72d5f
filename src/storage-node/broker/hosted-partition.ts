import { assert } from '../../shared/base/assert.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { awaitedReplicas } from '../../shared/metadata/reassignment.ts'
import { countOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import type { TierRow } from '../../shared/metadata/tier.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { COPY_OF } from '../../shared/metadata/topic-config.ts'
import {
  headerOf,
  isControl,
  isTransactional,
  NO_PRODUCER,
} from '../../shared/protocol/kafka/record-batch.ts'
import type { InSyncOffsets } from '../partition/in-sync-offsets.ts'
import { type IsrProposal, type LogEnds, type Member, Replica } from '../partition/replica.ts'
import type { EpochEnd } from '../records/leader-epochs.ts'
import type { PartitionLog } from '../records/partition-log.ts'
import type { ProducerState } from '../records/producers/learn-batch.ts'
import { Producers } from '../records/producers/producers.ts'
import type { Aborted, TransactionInDoubt } from '../records/producers/transactions.ts'
import { Transactions } from '../records/producers/transactions.ts'
import type { Records } from '../records/records.ts'
import type { SegmentState } from '../records/segments/segment.ts'
import type { PlacedBatches } from '../records/segments/segment-search.ts'
import type { TieredEnd } from '../records/tiered-end.ts'
import { UnreadableRecords } from '../records/unreadable-records.ts'
import { Arrivals } from './arrivals.ts'
import type { ClusterView } from './cluster-view.ts'
import type { AppendOptions, AppendResult, LocalPartition, Reached } from './local-partition.ts'
import { type MissedRead, MissedReads } from './missed-reads.ts'
import {
  ANY_SEARCHER,
  type Later,
  NO_RECORDS,
  type ReadLimit,
  type ReadRequest,
  type ReadResult,
  readLog,
  searchLog,
  type TimeResult,
} from './partition-reads.ts'
import type {
  ActiveProducer,
  OpenTransaction,
  ProducerStatus,
  UnendedTransaction,
} from './producer-status.ts'
import { activeProducers, producerStatus, unendedTransactions } from './producer-status.ts'
import { segmentLimits } from './segment-limits.ts'
import type { TieredPartition } from './tiers/tiered-partition.ts'
import { Waiters } from './waiters.ts'

/** The state of a replica that has no log yet. */
const NO_PRODUCERS: ProducerState = { producers: new Producers(), transactions: new Transactions() }

/** A follower that is told once when the log of its leader has grown. */
export type Follower = { hasMore(): void }

/** Copies the records of a partition from its leader. */
export type Fetcher = {
  follow(hosted: HostedPartition): void
  forget(hosted: HostedPartition): void
  /** Called when all records that the partition has received are durable. */
  synced(hosted: HostedPartition): void
}

export type HostedPartitionParts = {
  readonly records: Records
  readonly brokerId: number
  /** Clock by which followers lag. */
  readonly clock: Pick<Clock, 'monotonic'>
  /** Clock by which records grow old. */
  readonly expiryClock: Pick<Clock, 'monotonic'>
  /** Called when the log was truncated to where it is the same as its leader's. */
  readonly truncated: () => void
  /** Called when records on the disk are damaged. */
  readonly damaged: (hosted: HostedPartition, reason: string) => void
  /** Called when the replica begins to lead, stops leading, or learns that more is committed. */
  readonly observer?: ((hosted: HostedPartition) => void) | undefined
}

/**
 * A replica on this node: its state, its log, and the callers that wait for something to happen to it. Other modules
 * see it as a {@link LocalPartition}.
 */
export class HostedPartition implements LocalPartition, LogEnds {
  readonly topicId: string
  readonly id: number
  readonly replica: Replica
  readonly #parts: HostedPartitionParts
  #log: PartitionLog | null = null
  /** Configuration of the topic. */
  #config: Topic['config'] = {}
  readonly #synced = new Waiters()
  readonly #committed = new Waiters()
  readonly #readers = new Set<() => void>()
  /** Most partitions never have any. */
  #earlyReaders: Set<() => void> | null = null
  /** The offsets where the logs of followers begin, by broker id. */
  readonly #starts = new Map<number, number>()
  readonly #deleted = new Waiters()
  readonly #followers = new Set<Follower>()
  /** Brings records from the leader; null: this node leads, or nobody does. */
  fetcher: Fetcher | null = null
  /** Null: its topic has never been tiered. */
  tier: TieredPartition | null = null
  /** Null: this process does not serve, so its metadata may be older than its log. */
  inSyncOffsets: InSyncOffsets | null = null
  #isTruncating = false
  /** Only a leader with records has them. */
  #arrivals: Arrivals | null = null
  /** Most partitions never have any. */
  #missedReads: MissedReads | null = null

  /** `log` null: there has been no record yet. */
  constructor(parts: HostedPartitionParts, partition: Partition, log: PartitionLog | null) {
    this.#parts = parts
    this.topicId = partition.topicId
    this.id = partition.id
    this.replica = new Replica(parts.brokerId, partition, this)
    if (log !== null) this.#take(log)
  }

  /** The log, for the upkeep in this module: replication, cleanup and repair. It is created when the first record comes. */
  get log(): PartitionLog {
    return this.#log ?? this.#take(this.#parts.records.create(this.topicId, this.id))
  }

  #take(log: PartitionLog): PartitionLog {
    this.#log = log
    log.onDurable = () => this.#durable()
    log.damage.onDamaged = reason => this.#parts.damaged(this, reason)
    log.limits = segmentLimits(this.#config)
    this.replica.remembers(log.committed)
    return log
  }

  get brokerId(): number {
    return this.replica.brokerId
  }

  get isLeader(): boolean {
    return this.replica.isLeader
  }

  get leaderEpoch(): number {
    return this.replica.epoch
  }

  get knowsCommitted(): boolean {
    return this.replica.knowsCommitted
  }

  get isCommitting(): boolean {
    return this.replica.isCommitting
  }

  get newcomers(): LocalPartition['newcomers'] {
    return this.replica.newcomers
  }

  followerEnd(brokerId: number): number {
    return this.replica.endAt(brokerId)
  }

  get hasLog(): boolean {
    return this.#log !== null
  }

  /** The log start offset. With tiered storage it may be lower than {@link localStart}. */
  get start(): number {
    return this.#log?.logStart ?? 0
  }

  /** The local log start offset: the first offset on this disk. */
  get localStart(): number {
    return this.#log?.start ?? 0
  }

  get tierRow(): TierRow | null {
    const row = this.tier?.remote.row
    return row == null || row.last === null ? null : row
  }

  get uploadLagBytes(): number | null {
    return this.tier?.isOn ? this.tier.lag.bytes : null
  }

  /** {@link LogContent.durableStart} */
  get durableStart(): number {
    return this.#log?.durableStart ?? 0
  }

  /** The log end offset: the offset after the last record that was appended, durable or not. */
  get end(): number {
    return this.#log?.end ?? 0
  }

  get durableEnd(): number {
    return this.#log?.durableEnd ?? 0
  }

  get bytes(): number {
    return this.#log?.bytes ?? 0
  }

  get files(): readonly SegmentState[] {
    return this.#log?.segments.state ?? []
  }

  get highWatermark(): number {
    return this.replica.highWatermark
  }

  get lastStableOffset(): number {
    const { highWatermark } = this
    return this.#log === null
      ? highWatermark
      : Math.max(this.localStart, this.#log.transactions.lastStableOffset(highWatermark))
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

  /** True: the log is being truncated. Until that is durable, nothing else happens here. */
  get isTruncating(): boolean {
    return this.#isTruncating
  }

  follow(partition: Partition, image: Image, serves: boolean, now: number): void {
    const { isLeader } = this.replica
    this.replica.follow(partition, image, serves, now)
    this.#config = image.configOf(image.topicById(partition.topicId)!, this.#parts.brokerId)
    if (this.#log !== null) this.#log.limits = segmentLimits(this.#config)
    if (isLeader && !this.replica.isLeader) this.#giveUp()
    if (!isLeader && this.replica.isLeader && this.end > this.start) this.#noteArrival()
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
    this.#arrivals = null
    this.#starts.clear()
    this.#deleted.giveUp()
    this.#synced.giveUp()
    this.#committed.giveUp()
    wakeAll(this.#readers)
  }

  // Readers.

  read(request: ReadRequest): Promise<ReadResult> {
    const { tier } = this
    return tier === null
      ? this.readLocal(request)
      : this.#inBothTiers(request, () => tier.remote.read(request))
  }

  readNow(request: ReadRequest): Promise<ReadResult | Later> {
    const { tier } = this
    return tier === null
      ? this.readLocal(request)
      : this.#inBothTiers(request, () => tier.remote.readNow(request))
  }

  /** The disk is asked first: records may be evicted while they are read. */
  async #inBothTiers<T>(request: ReadRequest, remote: () => Promise<T>): Promise<ReadResult | T> {
    const found = await this.readLocal(request)
    return found.kind === 'outOfRange' && request.offset < this.localStart ? remote() : found
  }

  readLocal(request: ReadRequest): Promise<ReadResult> {
    if (this.#log !== null) return readLog(this.#log, request, () => this.offsetOf(request.upTo))
    return Promise.resolve(request.offset === 0 ? NO_RECORDS : { kind: 'outOfRange' })
  }

  readFromMemory(offset: number, bytesMax: number): Buffer[] {
    const log = this.#log
    if (log === null || offset < log.start || offset >= log.end || log.gaps.all.length > 0) return []
    return log.reader.isInMemory(offset) ? (log.read(offset, bytesMax) as Buffer[]) : []
  }

  batchInMemory(offset: number): Buffer | undefined {
    return this.#log?.reader.batchInMemory(offset)
  }

  async readPlaced(offset: number, bytesMax: number): Promise<PlacedBatches | null> {
    const log = this.#log
    return log === null || log.gaps.all.length > 0 ? null : log.reader.placed(offset, bytesMax)
  }

  async offsetForTime(
    time: number | 'latest',
    upTo: ReadLimit,
    searcher = ANY_SEARCHER,
  ): Promise<TimeResult> {
    const log = this.#log
    const end = this.offsetOf(upTo)
    if (log === null) return { kind: 'none' }
    const local = (): Promise<TimeResult> => searcher.withMemory(() => searchLog(log, time, end))
    return this.tier === null ? local() : this.tier.remote.search({ time, end, local, searcher })
  }

  offsetOf(limit: ReadLimit): number {
    return limit === 'logEnd' ? this.end : this[limit]
  }

  epochAt(offset: number): number | null {
    return this.#log?.epochAt(offset) ?? null
  }

  endOfEpoch(epoch: number): EpochEnd | null {
    return this.#log?.endOfEpoch(epoch) ?? null
  }

  get lastEpoch(): number | null {
    return this.#log?.lastEpoch ?? null
  }

  bytesFrom(offset: number): number {
    return this.#log?.bytesFrom(offset) ?? 0
  }

  get newestTime(): number | null {
    const row = this.tierRow
    return (
      this.#log?.newestTime ?? (row !== null && row.end > this.start && row.latest >= 0 ? row.latest : null)
    )
  }

  /** {@link LogCompaction.deleteHorizon} */
  get deleteHorizon(): number {
    return this.#log?.compaction.deleteHorizon ?? 0
  }

  get isDamaged(): boolean {
    return this.#log?.damage.isDamaged ?? false
  }

  // Producers and their transactions.

  get #producerState(): ProducerState {
    return this.#log ?? NO_PRODUCERS
  }

  producerStatus(producerId: number): ProducerStatus {
    return producerStatus(this.#producerState, producerId)
  }

  firstOffsetOf(producerId: number, producerEpoch: number): number | null {
    const producer = this.#producerState.producers.of(producerId)
    const first = producer?.epoch === producerEpoch ? producer.batches[0] : undefined
    return first?.firstSequence === 0 ? first.baseOffset : null
  }

  openTransactionOf(producerId: number): OpenTransaction | undefined {
    return this.#producerState.transactions.open.get(producerId)
  }

  activeProducers(): ActiveProducer[] {
    return activeProducers(this.#producerState)
  }

  unendedTransactions(): UnendedTransaction[] {
    return unendedTransactions(this.#producerState)
  }

  get transactionsInDoubt(): readonly TransactionInDoubt[] {
    return this.#producerState.transactions.inDoubt
  }

  async abortedBetween(from: number, to: number): Promise<readonly Aborted[]> {
    return this.#log?.aborted.between(from, to) ?? []
  }

  async countRecords(from = 0): Promise<number | null> {
    if (this.#log === null) return 0
    const first = Math.max(from, this.start)
    const row = this.tierRow
    const isRemote = first < this.localStart
    if (isRemote && (row === null || row.end < this.localStart)) return null
    // Counting never asks the bucket. From the middle of a tier on, all its offsets count as equally full.
    const remote = isRemote ? Math.round((row!.records * (row!.end - first)) / (row!.end - row!.start)) : 0
    return this.#log.reader.countBefore(this.highWatermark, isRemote ? row!.end : from).then(
      local => (local === null ? null : remote + local),
      error => (error instanceof UnreadableRecords ? null : Promise.reject(error)),
    )
  }

  // The leader.

  appendAsLeader(batch: Buffer, options: AppendOptions = {}): AppendResult {
    const {
      header = headerOf(batch),
      needsMinIsr = true,
      needsVerification = false,
      followsRefused = false,
    } = options
    const { producers, transactions } = this.#producerState
    // Markers, and batches that coordinators write for a producer, have no sequence.
    const isNumbered = header.producerId !== NO_PRODUCER && header.baseSequence >= 0
    const verdict = isNumbered ? producers.judge(header) : null
    const open = transactions.open.get(header.producerId)
    // A batch that is here already is answered as before, though its transaction may have ended.
    if (needsVerification && verdict?.kind !== 'duplicate' && open?.epoch !== header.producerEpoch)
      return { kind: 'unverified' }
    if (followsRefused && (verdict?.kind === 'outOfOrder' || !producers.has(header.producerId)))
      return { kind: 'mayLeaveGap' }

    const { log, replica } = this
    if (needsMinIsr && !replica.isCommitting)
      return { kind: 'notEnoughReplicas', inSync: countOf(replica.partition.isr), minIsr: replica.minIsr }
    // A copy has no transactions, and a marker would take the offset of a record that is still to come.
    if (this.#config[COPY_OF] && isControl(batch))
      return { kind: 'appended', baseOffset: log.end, endOffset: log.end }
    if (verdict?.kind === 'fenced' || verdict?.kind === 'outOfOrder') return verdict
    if (isNumbered && open !== undefined && !isTransactional(batch)) return { kind: 'outsideTransaction' }

    const count = header.lastOffset - header.baseOffset + 1
    const baseOffset = verdict?.kind === 'duplicate' ? verdict.baseOffset : this.#append(batch)
    return { kind: 'appended', baseOffset, endOffset: baseOffset + count }
  }

  #append(batch: Buffer): number {
    const { log, replica } = this
    replica.beforeAppend(this.#parts.clock.monotonic())
    log.beginEpoch(replica.epoch)
    const offset = log.append(batch, replica.epoch)
    this.#noteArrival()
    this.#tellFollowers()
    if (this.#earlyReaders !== null) wakeAll(this.#earlyReaders)
    return offset
  }

  #noteArrival(): void {
    this.#arrivals ??= new Arrivals()
    this.#arrivals.note(this.end, this.#parts.expiryClock.monotonic())
  }

  heldForMs(offset: number): number {
    return Math.floor(this.#arrivals?.ageOf(offset, this.#parts.expiryClock.monotonic()) ?? 0)
  }

  evictedTimeOf(offset: number): number | null {
    const times = offset < this.localStart ? this.tier?.remote.timesAt(offset) : null
    return times ? (times.maxTimestamp < 0 ? times.latest : times.maxTimestamp) : null
  }

  arrivalOf(offset: number): number | undefined {
    return offset < this.localStart ? this.tier?.remote.timesAt(offset)?.latest : this.#log?.arrivalOf(offset)
  }

  noteMissedRead(from: number): void {
    if (from < 0 || from >= this.start) return
    this.#missedReads ??= new MissedReads()
    this.#missedReads.note({ from, to: this.start }, this.#parts.clock.monotonic())
  }

  get missedReads(): MissedRead[] {
    return this.#missedReads?.recent(this.#parts.clock.monotonic()) ?? []
  }

  whenSynced(offset: number, done: Reached): void {
    if (this.durableEnd >= offset) done(true)
    else this.#synced.add(offset, done)
  }

  whenCommitted(offset: number, done: Reached): void {
    if (this.highWatermark >= offset) done(true)
    else this.#committed.add(offset, done)
  }

  whenMore(wake: () => void): () => void {
    this.#readers.add(wake)
    return () => void this.#readers.delete(wake)
  }

  whenAppended(wake: () => void): () => void {
    this.#earlyReaders ??= new Set()
    this.#earlyReaders.add(wake)
    return () => void this.#earlyReaders?.delete(wake)
  }

  /** Tells the follower once, when the log grows. */
  awaitMore(follower: Follower): void {
    this.#followers.add(follower)
  }

  awaitNoMore(follower: Follower): void {
    this.#followers.delete(follower)
  }

  async deleteBefore(offset: number): Promise<void> {
    const deleting = this.#parts.records.deleteBefore(this.log, offset)
    wakeAll(this.#readers)
    this.#tellFollowers()
    await deleting
    this.#deletedEverywhere()
  }

  whenDeleted(offset: number, done: Reached): void {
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
    if (this.#followers.size === 0) return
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
  isrToPropose(clusterView: ClusterView, lagMs: number, now: number): IsrProposal | null {
    const proposal = this.replica.isrToPropose(clusterView.image, clusterView.brokerEpoch ?? -1, lagMs, now)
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
    wakeAll(this.#readers)
  }

  // The follower.

  /** Notes the high watermark that the leader has told. */
  learned(highWatermark: number): void {
    this.replica.learned(highWatermark)
    this.#advance()
  }

  /** Removes everything from this offset on. Resolves when that is durable. */
  truncate(offset: number): Promise<void> {
    // What it knows of transactions does not reach back behind its local start.
    const from = offset < this.localStart && this.start < this.localStart ? 0 : offset
    return this.#alone(() => this.#parts.records.truncate(this.log, from))
  }

  /** {@link Records.resume} */
  resume(tieredEnd: TieredEnd): Promise<void> {
    return this.#alone(() => this.#parts.records.resume(this.log, tieredEnd))
  }

  /** {@link Records.evictBefore} */
  evictBefore(offset: number): Promise<void> {
    return this.#parts.records.evictBefore(this.log, offset)
  }

  /** Empties the log, and begins it again at this offset: the leader may have no records before it. */
  beginAt(offset: number): Promise<void> {
    const { records } = this.#parts
    return this.#alone(async () => {
      await records.truncate(this.log, this.start)
      await records.deleteBefore(this.log, offset)
    })
  }

  async #alone(work: () => Promise<void>): Promise<void> {
    this.#isTruncating = true
    await work()
    this.replica.truncate()
    this.#isTruncating = false
    this.#parts.truncated()
  }
}

function wakeAll(readers: Set<() => void>): void {
  if (readers.size === 0) return
  const all = [...readers]
  readers.clear()
  for (const wake of all) wake()
}

/** Returns the replica behind a partition that another module has handed back. */
export function hostedOf(partition: LocalPartition): HostedPartition {
  assert(partition instanceof HostedPartition, 'every local partition comes from this room')
  return partition
}
