import { Loan } from '../../../shared/base/memory-pool.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import type { Session, SessionAnswer } from '../../../shared/io/session.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import { fetch, fetched } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { baseOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { WireReader } from '../../../shared/protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../../shared/protocol/kafka/wire-writer.ts'
import type { Member } from '../../partition/replica.ts'
import { ByPartition } from '../by-partition.ts'
import type { Follower, HostedPartition } from '../hosted-partition.ts'
import { isUnreadable } from '../partition-reads.ts'
import type { CopyLimit } from './copy-limit.ts'

/** The name of a request for records: a Fetch of Kafka's protocol, without its header. */
export const REPLICA_FETCH = 'fetch'
export const FETCH_VERSION = 17

type Request = ReturnType<typeof readRequest>
type Wanted = Request['topics'][number]['partitions'][number]

export type ReplicaSessionParts = {
  readonly connection: Pick<Session, 'close'>
  readonly follower: Member
  readonly clock: Clock
  /** Limit for moves. */
  readonly limit: CopyLimit
  /** Undefined: this node has no such replica, or does not know of it yet. */
  readonly hosted: (topicId: string, partition: number) => HostedPartition | undefined
  /** Called when a follower that was not in sync may be now. */
  readonly progressed: (hosted: HostedPartition) => void
}

/**
 * The leader's side of a session in which one follower copies records. The follower names a partition with its position when that has moved. It is
 * answered when some of the partitions that it has named have something new. So a request costs what has changed, however many partitions there are.
 */
export class ReplicaSession {
  readonly #parts: ReplicaSessionParts
  readonly #positions = new ByPartition<Position>()
  /** Positions in leader epochs that this node does not know of yet, or knows to be over. */
  readonly #unknown = new Set<Position>()
  readonly #ready = new Set<Position>()
  /** Positions whose follower may not know everything that is committed. */
  readonly #untold = new Set<Position>()
  #parked: PromiseWithResolvers<void> | null = null

  constructor(parts: ReplicaSessionParts) {
    this.#parts = parts
  }

  async respond(body: Buffer): Promise<SessionAnswer> {
    const request = readRequest(body)
    // A request that still waits is answered before a new one is looked at.
    this.#wake()
    for (const { topicId, partitions } of request.topics)
      for (const wanted of partitions) this.#name(topicId, wanted)
    if (this.#ready.size === 0) await this.#news(request.maxWaitMs)
    if (this.#ready.size === 0) this.#tellCommitted()
    const loan = new Loan()
    return { status: 200, body: answerOf(await this.#read(request.maxBytes, loan)), sent: () => loan.end() }
  }

  /** Closes the session: this node serves nobody any more. */
  end(reason: string): void {
    this.#parts.connection.close(reason)
  }

  /** Called when the connection is gone. */
  close(): void {
    for (const position of this.#positions) this.#forget(position)
    this.#wake()
  }

  /** Called when replicas here have learned of other leader epochs. */
  metadataChanged(): void {
    for (const position of this.#unknown) this.#judge(position)
  }

  #name(topicId: string, wanted: Wanted): void {
    const before = this.#positions.get(topicId, wanted.partition)
    if (before !== undefined) this.#forget(before)
    const position = new Position(topicId, wanted, () => this.#isReady(position))
    this.#positions.set(topicId, wanted.partition, position)
    this.#judge(position)
  }

  /** Tells the high watermark by itself if no records have come for a while. Otherwise it goes with the records. */
  #tellCommitted(): void {
    for (const position of this.#untold)
      if (position.hosted!.highWatermark > position.committed) this.#ready.add(position)
  }

  #forget(position: Position): void {
    position.hosted?.awaitNoMore(position)
    this.#parts.limit.awaitNoMore(position.hasMore)
    this.#ready.delete(position)
    this.#untold.delete(position)
    this.#unknown.delete(position)
  }

  #judge(position: Position): void {
    const { follower, clock, hosted: find, progressed } = this.#parts
    const { topicId, wanted } = position
    const hosted = find(topicId, wanted.partition)
    const isKnown =
      hosted?.replica.isLeader === true &&
      hosted.replica.epoch === wanted.currentLeaderEpoch &&
      hosted.replica.partition.replicas.includes(follower.brokerId)
    if (!isKnown) return void this.#unknown.add(position)

    this.#unknown.delete(position)
    position.hosted = hosted
    if (wanted.fetchOffset < hosted.localStart || divergence(hosted, wanted) !== null)
      return this.#isReady(position)

    hosted.heard(follower, wanted.fetchOffset, clock.monotonic())
    hosted.followerBeginsAt(follower.brokerId, wanted.logStartOffset)
    progressed(hosted)

    const { fetchOffset, logStartOffset } = wanted
    if (hosted.end > fetchOffset || hosted.start > logStartOffset) this.#isReady(position)
    else hosted.awaitMore(position)
    this.#untold.add(position)
  }

  #isReady(position: Position): void {
    this.#ready.add(position)
    // Records that are appended in this turn of the event loop go with the same answer.
    if (this.#parked !== null) this.#parts.clock.afterPending(() => this.#wake())
  }

  #wake(): void {
    this.#parked?.resolve()
    this.#parked = null
  }

  async #news(maxWaitMs: number): Promise<void> {
    this.#parked = Promise.withResolvers()
    const timer = this.#parts.clock.timer(maxWaitMs, () => this.#wake())
    await this.#parked.promise
    timer.cancel()
  }

  /**
   * Reads the partitions that have something new, each in its turn, until the answer is full. A partition that was answered is not answered again
   * until it is named again.
   *
   * An overloaded leader takes one full answer of records in each round trip, so with equal turns a follower would gain on no partition.
   * Half of each answer therefore goes to those outside the ISR, always in the same order. They join one after the other.
   */
  async #read(bytesMax: number, loan: Loan): Promise<Found[]> {
    const behind =
      this.#ready.size > 1
        ? this.#ready
            .values()
            .filter(one => this.#catchesUp(one))
            .toArray()
        : []
    const first =
      behind.length === 0 ? [] : await this.#readEach(behind.sort(byPartition), bytesMax / 2, loan)
    const left = first.reduce((bytes, { partition }) => bytes - bytesOf(partition), bytesMax)
    // One batch may be larger than the whole answer.
    return [...first, ...(await this.#readEach(this.#ready, Math.max(left, bytesMax / 2), loan))]
  }

  #catchesUp(position: Position): boolean {
    const { replicas, isr } = position.hosted!.replica.partition
    const { follower, limit } = this.#parts
    return !membersOf(replicas, isr).includes(follower.brokerId) && !(limit.isSet && this.#isMoved(position))
  }

  async #readEach(positions: Iterable<Position>, bytesMax: number, loan: Loan): Promise<Found[]> {
    const found: Found[] = []
    let left = Math.ceil(bytesMax)
    for (const position of positions) {
      if (left <= 0) break
      // Another request may have answered or replaced it meanwhile.
      if (!this.#ready.delete(position) || this.#isHeldUp(position)) continue

      const { end } = position.hosted!
      const allowed = Math.min(left, position.wanted.partitionMaxBytes)
      const one = await (this.#isMoved(position)
        ? this.#readWithinLimit(position, allowed, loan)
        : read(position, allowed, loan))
      if (one === null) continue

      found.push({ topicId: position.topicId, partition: one })
      position.committed = one.highWatermark
      if (one.highWatermark === end) this.#untold.delete(position)
      // The answer had no records. If some came meanwhile, they are told next.
      if (isEmptyAnswer(one) && position.hosted!.end > end) this.#isReady(position)
      else if (isEmptyAnswer(one)) position.hosted!.awaitMore(position)

      left -= bytesOf(one)
    }
    return found
  }

  async #readWithinLimit(position: Position, bytesMax: number, loan: Loan): Promise<typeof fetched | null> {
    const settle = this.#parts.limit.reserve(bytesMax)
    let one: typeof fetched | null = null
    try {
      one = await read(position, bytesMax, loan)
      return one
    } finally {
      settle(one === null ? 0 : bytesOf(one))
    }
  }

  #isMoved({ hosted, wanted }: Position): boolean {
    return hosted!.isMovedTo(this.#parts.follower.brokerId, wanted.fetchOffset)
  }

  /** True: moves have copied as much as they may. The position is ready again later. */
  #isHeldUp(position: Position): boolean {
    const { limit } = this.#parts
    if (!limit.isReached || !this.#isMoved(position)) return false
    limit.awaitFree(position.hasMore)
    return true
  }
}

/** The position of a follower in one partition. */
class Position implements Follower {
  readonly topicId: string
  readonly wanted: Wanted
  readonly hasMore: () => void
  hosted: HostedPartition | null = null
  /** The high watermark that the follower was told; -1: none. */
  committed = -1

  constructor(topicId: string, wanted: Wanted, hasMore: () => void) {
    this.topicId = topicId
    this.wanted = wanted
    this.hasMore = hasMore
  }
}

function byPartition(a: Position, b: Position): number {
  return a.topicId === b.topicId ? a.wanted.partition - b.wanted.partition : a.topicId < b.topicId ? -1 : 1
}

type Found = { readonly topicId: string; readonly partition: typeof fetched }

/** Reads records for a follower. Null: this node leads no more in the epoch in which it was asked. */
async function read(
  { hosted, wanted }: Position,
  bytesMax: number,
  loan: Loan,
): Promise<typeof fetched | null> {
  const { partition, currentLeaderEpoch, fetchOffset } = wanted
  const isOver = (): boolean => !hosted!.replica.isLeader || hosted!.replica.epoch !== currentLeaderEpoch
  if (isOver()) return null

  const { highWatermark } = hosted!
  const state = { highWatermark, lastStableOffset: highWatermark, logStartOffset: hosted!.start }
  // The follower may have named the partition again in another epoch by now: it is told which epoch this is about.
  const currentLeader = { leaderId: hosted!.replica.brokerId, leaderEpoch: currentLeaderEpoch }
  const answer = { ...fetched, ...state, currentLeader, partitionIndex: partition }

  if (fetchOffset < hosted!.localStart) return notHere(answer, fetchOffset, hosted!)
  const divergingEpoch = divergence(hosted!, wanted)
  if (divergingEpoch !== null) return { ...answer, divergingEpoch }

  const found = await hosted!.readLocal({
    offset: fetchOffset,
    bytesMax,
    upTo: 'logEnd',
    passesGaps: true,
    lending: { loan },
  })
  if (isOver()) return null
  if (found.kind === 'outOfRange') return notHere(answer, fetchOffset, hosted!)
  if (isUnreadable(found)) return { ...answer, errorCode: KAFKA_ERRORS.KAFKA_STORAGE_ERROR }

  const records = found.batches
  const hasGap = records[0] !== undefined && baseOffsetOf(records[0]) > fetchOffset
  // The horizon is taken after the read: a compaction may have replaced the segment meanwhile.
  const { deleteHorizon } = hosted!
  const isDamaged = fetchOffset < deleteHorizon && hosted!.isDamaged
  return { ...answer, records, gapFrom: hasGap ? fetchOffset : -1, deleteHorizon, isDamaged }
}

function bytesOf({ records }: typeof fetched): number {
  return records.reduce((sum, { length }) => sum + length, 0)
}

function notHere(
  answer: typeof fetched,
  offset: number,
  { start, localStart, tier }: HostedPartition,
): typeof fetched {
  const isTiered = start <= offset && offset < localStart
  if (isTiered) tier?.followerResumes()
  const errorCode = isTiered ? KAFKA_ERRORS.OFFSET_MOVED_TO_TIERED_STORAGE : KAFKA_ERRORS.OFFSET_OUT_OF_RANGE
  return { ...answer, logStartOffset: start, errorCode }
}

/** True if the answer has no records and no error. */
function isEmptyAnswer({ errorCode, divergingEpoch, records }: typeof fetched): boolean {
  return errorCode === KAFKA_ERRORS.NONE && divergingEpoch.endOffset < 0 && records.length === 0
}

const NOTHING_IN_COMMON = { epoch: -1, endOffset: 0 }

/** Returns where the epoch of the follower's last record ends here, if the two logs differ; null: they do not. */
function divergence(hosted: HostedPartition, { lastFetchedEpoch, fetchOffset }: Wanted) {
  // An empty log has no epochs: it is only known where it goes on.
  if (lastFetchedEpoch < 0) return fetchOffset > hosted.end ? NOTHING_IN_COMMON : null
  const here = hosted.endOfEpoch(lastFetchedEpoch)
  if (here === null) return NOTHING_IN_COMMON
  return here.epoch === lastFetchedEpoch && here.end >= fetchOffset
    ? null
    : { epoch: here.epoch, endOffset: here.end }
}

function readRequest(body: Buffer) {
  return fetch.request(FETCH_VERSION).read(new WireReader(body))
}

function answerOf(found: readonly Found[]): readonly Buffer[] {
  const writer = new WireWriter()
  fetch.response(FETCH_VERSION).write(writer, {
    throttleTimeMs: 0,
    errorCode: KAFKA_ERRORS.NONE,
    sessionId: 0,
    topics: found.map(({ topicId, partition }) => ({ name: '', topicId, partitions: [partition] })),
  })
  return writer.finish()
}
