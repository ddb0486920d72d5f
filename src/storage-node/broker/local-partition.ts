import type { TierRow } from '../../shared/metadata/tier.ts'
import type { BatchHeader } from '../../shared/protocol/kafka/record-batch.ts'
import type { EpochEnd } from '../records/leader-epochs.ts'
import type { SequenceVerdict } from '../records/producers/producers.ts'
import type { Aborted } from '../records/producers/transactions.ts'
import type { SegmentState } from '../records/segments/segment.ts'
import type { PlacedBatches } from '../records/segments/segment-search.ts'
import type { MissedRead } from './missed-reads.ts'
import type { Later, ReadLimit, ReadRequest, ReadResult, Searcher, TimeResult } from './partition-reads.ts'
import type {
  ActiveProducer,
  OpenTransaction,
  ProducerStatus,
  UnendedTransaction,
} from './producer-status.ts'

/** `endOffset`: the offset after the batch. A batch that was sent again is not written again, and has its old offsets. */
export type AppendResult =
  | { readonly kind: 'appended'; readonly baseOffset: number; readonly endOffset: number }
  | { readonly kind: 'notEnoughReplicas'; readonly inSync: number; readonly minIsr: number }
  /** The producer has a transaction open here, and the batch is no part of it. */
  | { readonly kind: 'outsideTransaction' }
  /** Only with {@link AppendOptions.needsVerification}: the batch would begin a transaction here. */
  | { readonly kind: 'unverified' }
  /** Only with {@link AppendOptions.followsRefused}: the partition may lack the producer's batch before this one. */
  | { readonly kind: 'mayLeaveGap' }
  | Extract<SequenceVerdict, { kind: 'fenced' | 'outOfOrder' }>

export type AppendOptions = {
  /** The header of the batch, if the caller has parsed it. */
  readonly header?: BatchHeader
  /** False: the batch is taken even if too few replicas are in sync to commit it (acks=0 or 1). */
  readonly needsMinIsr?: boolean
  /** True: the batch is transactional, and its coordinator has not confirmed that the partition is part of the transaction (KIP-890). */
  readonly needsVerification?: boolean
  /** True: the producer's batch before this one was refused. So it is not enough that the producer is unknown here. */
  readonly followsRefused?: boolean
}

/** Called with whether an offset was reached. False: this node leads no more. */
export type Reached = (isReached: boolean) => void

/**
 * A partition on this node, as handlers and coordinators see it. It answers with results, and they turn these into the
 * errors of the wire. The replica's state, its log and its producers stay in this module.
 */
export type LocalPartition = {
  readonly topicId: string
  readonly id: number
  readonly brokerId: number

  readonly isLeader: boolean
  readonly leaderEpoch: number
  /** True: everything that earlier leaders have shown to consumers is known to be committed (KIP-207). */
  readonly knowsCommitted: boolean
  /** True: enough replicas are in sync for a record to be committed. */
  readonly isCommitting: boolean
  /** The replicas that a move adds, with their log end offsets. */
  readonly newcomers: readonly { readonly brokerId: number; readonly end: number }[]
  /** Returns the log end offset of a follower, as far as this leader knows. */
  followerEnd(brokerId: number): number

  /** The log start offset. */
  readonly start: number
  /** The first offset on this disk. Records between {@link start} and it are only in the bucket. */
  readonly localStart: number
  /** What the bucket has; null: nothing. */
  readonly tierRow: TierRow | null
  /** Committed bytes that the leader has not uploaded; null: the topic is not tiered. */
  readonly uploadLagBytes: number | null
  /** The log end offset. */
  readonly end: number
  /** The offset after the last record that consumers see. */
  readonly highWatermark: number
  /** No record before this offset belongs to an open transaction (KIP-98). */
  readonly lastStableOffset: number
  /** Compaction may have removed tombstones before this offset. */
  readonly deleteHorizon: number
  offsetOf(limit: ReadLimit): number
  /** The leader epoch of the last record, even if that is deleted; null: it is not known. */
  readonly lastEpoch: number | null
  epochAt(offset: number): number | null
  /** Returns the newest leader epoch that is not newer than this one; null: there is none. */
  endOfEpoch(epoch: number): EpochEnd | null

  readonly bytes: number
  bytesFrom(offset: number): number
  /** The time of the newest records, in epoch milliseconds; null: there are none, or they have no time. */
  readonly newestTime: number | null
  /** Segments of the log. Records that are only in the journal are left out. */
  readonly files: readonly SegmentState[]
  readonly isDamaged: boolean
  /** Counts the committed records that consumers get from an offset on. Null: it is not known now. */
  countRecords(from?: number): Promise<number | null>
  /** Returns the milliseconds for which this leader has had a record at least, whatever its timestamp says. */
  heldForMs(offset: number): number
  /** Returns the newest timestamp near a record that only the bucket has. Null: it is on the disk, or the bucket has yet to tell. */
  evictedTimeOf(offset: number): number | null
  /** Returns a time by which a record had arrived, in epoch milliseconds; undefined: that is not known. */
  arrivalOf(offset: number): number | undefined
  /** Notes that a consumer was told that this offset is out of range. Only one before the log start offset is kept. */
  noteMissedRead(from: number): void
  readonly missedReads: MissedRead[]

  /** Waits for the bucket if the records are only there. */
  read(request: ReadRequest): Promise<ReadResult>
  /** Does not wait for the bucket. */
  readNow(request: ReadRequest): Promise<ReadResult | Later>
  /** Takes what lies before {@link localStart} for out of range. */
  readLocal(request: ReadRequest): Promise<ReadResult>
  /** Finds the first record that reaches a time (epoch milliseconds), or the one with the latest time. */
  offsetForTime(time: number | 'latest', upTo: ReadLimit, searcher?: Searcher): Promise<TimeResult>
  /** Returns the transactions that were aborted, and have records between these offsets. */
  abortedBetween(from: number, to: number): Promise<readonly Aborted[]>
  /** Calls back once when there is more to read. Returns a function that cancels this. */
  whenMore(wake: () => void): () => void
  /** The same when the leader has appended a batch, which is not committed yet. */
  whenAppended(wake: () => void): () => void
  /** Returns the batches from the one with this offset on, committed or not. Empty: they are not in memory. */
  readFromMemory(offset: number, bytesMax: number): Buffer[]
  /** Returns only that batch, and makes no copy. It is good until the next `await`. */
  batchInMemory(offset: number): Buffer | undefined
  /** Reads the batches around an offset from their segment, committed or not. Null: {@link read} tells why not. */
  readPlaced(offset: number, bytesMax: number): Promise<PlacedBatches | null>

  /** Appends a batch, if its producer's earlier batches allow it. The log may keep its bytes. */
  appendAsLeader(batch: Buffer, options?: AppendOptions): AppendResult
  /** Calls back when everything before this offset is synced here. */
  whenSynced(offset: number, done: Reached): void
  /** Calls back when everything before this offset is committed. */
  whenCommitted(offset: number, done: Reached): void
  /** Deletes the records before this offset; followers do the same. Resolves when that is durable. */
  deleteBefore(offset: number): Promise<void>
  /** Calls back when no replica that may lead next has a record before this offset. */
  whenDeleted(offset: number, done: Reached): void

  producerStatus(producerId: number): ProducerStatus
  /** Returns where the batch lies with which a producer has begun its present epoch; null: none is remembered. */
  firstOffsetOf(producerId: number, producerEpoch: number): number | null
  /** Undefined: the producer has no transaction open here. */
  openTransactionOf(producerId: number): OpenTransaction | undefined
  activeProducers(): ActiveProducer[]
  /** Returns the transactions that no marker has ended here, those in doubt first. */
  unendedTransactions(): UnendedTransaction[]
}

export type { PlacedBatches }
