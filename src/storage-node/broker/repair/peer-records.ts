import { messageOf } from 'dmq-wire/base/errors'
import type { Clock } from '../../../shared/io/clock.ts'
import {
  abortedList,
  fetched,
  plainFetch,
  READ_COMMITTED,
} from '../../../shared/protocol/kafka/apis/fetch.ts'
import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import {
  BATCH_LENGTH_END,
  baseOffsetOf,
  batchBytes,
  headerOf,
  isSound,
  isTransactional,
  lastOffsetOf,
  leaderEpochOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { recordsIn } from '../../../shared/protocol/kafka/records.ts'
import { coveredBy, rewrittenBatch } from '../../../shared/protocol/kafka/rewritten-batch.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Gap } from '../../records/gaps.ts'
import { DamagedRange } from '../../records/segments/segment-file.ts'
import { DamagedRecords, UnavailableRecords } from '../../records/unreadable-records.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { isLoadedSoon } from '../partition-reads.ts'
import type { Peers } from '../peers.ts'

type Wanted = {
  readonly partition: number
  readonly fetchOffset: number
  readonly partitionMaxBytes: number
  readonly currentLeaderEpoch: number
}

/** Thrown when another replica has answered that it cannot give the records. */
export class NotAtPeer extends UnavailableRecords {
  /** The offset from which on it may have records again. */
  readonly to: number

  constructor(brokerId: number, to = Number.POSITIVE_INFINITY) {
    super(`broker ${brokerId} does not have these records, or not yet as committed`)
    this.to = to
  }
}

/** Reads records from the replicas on other storage nodes, and gives them the records of this one. All methods throw {@link UnreadableRecords}. */
export class PeerRecords {
  readonly #peers: Peers
  readonly #bytesAtOnce: number

  /** `hosted` returns the replica of a partition; undefined: there is none here. */
  constructor(
    peers: Peers,
    hosted: (topicId: string, partition: number) => HostedPartition | undefined,
    bytesAtOnce: number,
    clock: Clock,
  ) {
    this.#peers = peers
    this.#bytesAtOnce = bytesAtOnce
    peers.serve(messages.readReplica, async request => {
      const { topicId, partitions } = request.topics[0]!
      const wanted = partitions[0]!
      const found = await recordsFor(hosted(topicId, wanted.partition), wanted, request.isolationLevel, clock)

      const partition = { ...fetched, partitionIndex: wanted.partition, ...found }
      const topics = [{ name: '', topicId, partitions: [partition] }]
      return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, sessionId: 0, topics }
    })
  }

  /** Reads the first batches of the range from another replica, with the same leader epoch as here: at least one. */
  async same(brokerId: number, hosted: HostedPartition, range: Gap): Promise<Buffer[]> {
    const epoch = hosted.log.epochAt(range.from) ?? -1
    const { batches } = await this.#read(brokerId, hosted, range.from, { currentLeaderEpoch: epoch })

    const same = batches.filter(batch => epoch < 0 || leaderEpochOf(batch) === epoch)
    if (same[0] !== batches[0]) throw new NotAtPeer(brokerId)
    return partsIn(hosted, range, same)
  }

  /** Reads all committed records that another replica still has of the range, in its own batches. */
  async *all(brokerId: number, hosted: HostedPartition, range: Gap): AsyncGenerator<Buffer> {
    const { to } = range
    for (let from = Math.max(range.from, hosted.localStart); from < to;) {
      const { batches, deleteHorizon } = await this.#read(brokerId, hosted, from)
      hosted.log.compaction.inheritDeleteHorizon(Math.min(deleteHorizon, to))
      // The other replica has compacted meanwhile: its later batches do not fit the earlier ones.
      if (baseOffsetOf(batches[0]!) < from && from > hosted.localStart) throw new NotAtPeer(brokerId)
      yield* await partsIn(hosted, { from, to }, batches)
      from = lastOffsetOf(batches.at(-1)!) + 1
    }
  }

  /**
   * Resolves with the offsets of this batch whose records consumers get from another replica. Throws
   * {@link NotAtPeer} if that replica does not know how the batch's transaction has ended.
   */
  async visibleOffsets(brokerId: number, hosted: HostedPartition, own: Buffer): Promise<number[]> {
    const { baseOffset, lastOffset, leaderEpoch, producerId } = headerOf(own)
    const offset = Math.max(baseOffset, hosted.localStart)
    const { batches, aborted } = await this.#read(brokerId, hosted, offset, {
      isolationLevel: READ_COMMITTED,
    })
    const batch = batches[0]!
    if (leaderEpochOf(batch) !== leaderEpoch) throw new NotAtPeer(brokerId)
    if (
      isTransactional(batch) &&
      aborted?.some(one => one.producerId === producerId && one.firstOffset <= baseOffset)
    )
      return []

    const offsets = (await recordsOf(batch)).map(record => record.offset)
    return offsets.filter(one => one >= baseOffset && one <= lastOffset)
  }

  /** Resolves with the log start offset of another replica; null: it does not answer. */
  async startOf(brokerId: number, hosted: Pick<HostedPartition, 'topicId' | 'id'>): Promise<number | null> {
    // No log has this offset, so the answer names its start.
    const refusal = await this.#read(brokerId, hosted, -1).catch((error: unknown) => error)
    return refusal instanceof NotAtPeer ? refusal.to : null
  }

  /** Reads sound batches that follow each other, from the one with this offset on: at least one. */
  async #read(
    brokerId: number,
    { topicId, id }: Pick<HostedPartition, 'topicId' | 'id'>,
    offset: number,
    { currentLeaderEpoch = -1, isolationLevel = 0 } = {},
  ): Promise<{ batches: Buffer[]; aborted: (typeof fetched)['abortedTransactions']; deleteHorizon: number }> {
    const wanted = { currentLeaderEpoch, lastFetchedEpoch: -1, logStartOffset: -1 }
    const partition = { ...wanted, partition: id, fetchOffset: offset, partitionMaxBytes: this.#bytesAtOnce }
    const answer = await this.#peers.ask(brokerId, messages.readReplica, {
      ...plainFetch,
      isolationLevel,
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: this.#bytesAtOnce,
      topics: [{ name: '', topicId, partitions: [partition] }],
    })
    const found = answer?.topics[0]?.partitions[0]
    if (found === undefined) throw new UnavailableRecords(`broker ${brokerId} does not answer`)
    if (found.errorCode !== KAFKA_ERRORS.NONE)
      throw new UnavailableRecords(`broker ${brokerId} cannot read them now; its log has the reason`)

    const batches = unbroken(Buffer.concat(found.records))
    const next = batches[0] === undefined ? found.logStartOffset : baseOffsetOf(batches[0])
    if (next > offset) throw new NotAtPeer(brokerId, next)
    if (batches.length === 0) throw new NotAtPeer(brokerId)
    return { batches, aborted: found.abortedTransactions, deleteHorizon: found.deleteHorizon }
  }
}

/** Reads records for another node. If they are damaged here too, `logStartOffset` says where the damage ends. */
async function recordsFor(
  hosted: HostedPartition | undefined,
  { fetchOffset: offset, currentLeaderEpoch, partitionMaxBytes }: Wanted,
  isolationLevel: number,
  clock: Clock,
): Promise<Partial<typeof fetched>> {
  const notNow = { errorCode: KAFKA_ERRORS.KAFKA_STORAGE_ERROR }
  if (hosted === undefined) return notNow
  if (offset < hosted.start) return { logStartOffset: hosted.start }

  const isStable = isolationLevel === READ_COMMITTED
  const upTo = isStable ? 'lastStableOffset' : currentLeaderEpoch < 0 ? 'highWatermark' : 'durableEnd'
  // The first batch is all that is needed to tell an outcome.
  const request = { offset, bytesMax: isStable ? 1 : partitionMaxBytes, upTo, passesGaps: true } as const
  let found = await hosted.readNow(request)
  // This request has a slot that commits need too. The other node asks again.
  while (found.kind === 'later' && (await isLoadedSoon(found, clock))) found = await hosted.readNow(request)
  if (found.kind === 'later') return notNow
  if (found.kind === 'outOfRange') return {}
  if (found.kind === 'records')
    return {
      records: found.batches,
      abortedTransactions: isStable ? abortedList(found.aborted) : null,
      deleteHorizon: hosted.deleteHorizon,
    }

  const segment = hosted.log.damage.ranges.find(({ to }) => to > offset)
  if (!(found.error instanceof DamagedRange) || segment === undefined) return notNow
  return { logStartOffset: Math.min(found.error.to, segment.to) }
}

/** Returns the batches before the first one that is damaged, or that comes after a gap. */
function unbroken(records: Buffer): Buffer[] {
  const batches: Buffer[] = []
  for (let at = 0; at + BATCH_LENGTH_END <= records.length;) {
    const batch = records.subarray(at, at + batchBytes(records, at))
    const before = batches.at(-1)
    if (!isSound(batch) || (before !== undefined && baseOffsetOf(batch) !== lastOffsetOf(before) + 1)) break
    batches.push(batch)
    at += batch.length
  }
  return batches
}

/** Returns what the batches have of the range. The first batch of a log keeps its deleted records. */
function partsIn(
  { localStart: start }: HostedPartition,
  { from, to }: Gap,
  batches: readonly Buffer[],
): Promise<Buffer[]> {
  const inRange = batches.filter(batch => baseOffsetOf(batch) < to)
  return Promise.all(inRange.map(batch => partOf(batch, { from: from > start ? from : 0, to })))
}

/** Returns the part of a batch in the range. It reaches further only if compaction has joined records, or an operator has given them up. */
async function partOf(batch: Buffer, { from, to }: Gap): Promise<Buffer> {
  const covered = coveredBy(batch)
  if (covered.base >= from && covered.last < to) return batch

  const records = await recordsOf(batch)
  return rewrittenBatch(
    { ...covered, base: Math.max(from, covered.base), last: Math.min(to - 1, covered.last) },
    records.filter(({ offset }) => offset >= from && offset < to),
  )
}

/** Throws {@link UnreadableRecords} if the batch cannot be decompressed. */
export function recordsOf(batch: Buffer): Promise<ReadRecord[]> {
  return decompressed(batch).then(recordsIn, (error: unknown) =>
    Promise.reject(new DamagedRecords(messageOf(error))),
  )
}
