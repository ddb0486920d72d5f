import { messageOf } from 'dmq-wire/base/errors'
import { pool } from '../../../shared/base/memory-pool.ts'
import { type Clock, type Timer, timeoutOf } from '../../../shared/io/clock.ts'
import type { Hello, Session, SessionDialer } from '../../../shared/io/session.ts'
import { awaitedReplicas } from '../../../shared/metadata/reassignment.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import { fetch, plainFetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_END,
  baseOffsetOf,
  batchBytes,
  isSound,
  lastOffsetOf,
  leaderEpochOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import { WireReader } from '../../../shared/protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../../shared/protocol/kafka/wire-writer.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import { ByPartition } from '../by-partition.ts'
import type { ReplicationEvents } from '../events.ts'
import type { Fetcher, HeldPartition } from '../held-partition.ts'
import type { BrokerLimits } from '../limits.ts'
import type { CopyLimit } from './copy-limit.ts'
import { FETCH_VERSION, REPLICA_FETCH } from './replica-session.ts'

/** The leader holds a request for this long while it has nothing new. */
const WAIT_MS = 500
const TIMEOUT_MS = 10_000
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 1_000
/** Time until the leader is asked again for a partition that could not be copied. */
const AGAIN_MS = 1_000
/**
 * A replica outside the ISR asks for so many times the bytes of a member. Under overload producers write exactly as fast as the members
 * copy, which is one full answer for each round trip. With the same size, and reads from the leader's disk, it would fall behind for ever.
 */
const CATCH_UP_FACTOR = 8

export type FetcherParts = {
  readonly dialer: SessionDialer
  readonly clock: Clock
  readonly limits: BrokerLimits
  /** Limit for moves. */
  readonly limit: CopyLimit
  readonly events: ReplicationEvents
  /** Address of the leader; null: it is not known now. */
  readonly url: () => string | null
  /** This process, as it is registered. */
  readonly hello: () => Hello
  /** Resolves when this node may copy more records. Null: it may now. */
  readonly capacity: () => Promise<void> | null
}

/** A partition that is followed. `epoch`: the leader epoch. `told`: what the leader was told of it last. */
type Followed = {
  readonly held: HeldPartition
  epoch: number
  told: { readonly epoch: number; readonly offset: number }
  /** Set while a timer waits to name it again. */
  isRetrying?: boolean
}

type Answer = ReturnType<typeof readAnswer>
type Fetched = Answer['topics'][number]['partitions'][number]

/**
 * Copies the records of all partitions that another node leads and this one follows, over one session. Each partition is *named* with its position,
 * the end of what is synced here, whenever that has moved. The leader answers with the partitions that have something new.
 */
export class ReplicaFetcher implements Fetcher {
  readonly #leaderId: number
  readonly #parts: FetcherParts
  readonly #followed = new ByPartition<Followed>()
  readonly #toName = new Set<Followed>()
  /** Partitions that were given records which are not durable yet. */
  readonly #settling = new Set<Followed>()
  #dialled: { readonly hello: Hello; close(reason: string): void } | null = null
  #session: Session | null = null
  /** Requests that the leader has not answered. */
  #asked = 0
  #isDue = false
  /** Falls to 1 when an answer does not come in time, as on a slow link, and doubles with each that takes less than half of that time. */
  #catchUpFactor = CATCH_UP_FACTOR
  #retryMs = RETRY_MS_MIN
  #retry: Timer | null = null
  #isStopped = false

  constructor(leaderId: number, parts: FetcherParts) {
    this.#leaderId = leaderId
    this.#parts = parts
  }

  get isIdle(): boolean {
    return this.#followed.isEmpty
  }

  /** Follows a partition from now on, or follows it in another leader epoch. */
  follow(held: HeldPartition): void {
    const before = this.#followed.get(held.topicId, held.id)
    if (before?.epoch === held.replica.epoch) return
    const followed = before ?? { held, epoch: 0, told: { epoch: -1, offset: 0 } }
    followed.epoch = held.replica.epoch
    this.#followed.set(held.topicId, held.id, followed)
    this.#name(followed)
  }

  forget(held: HeldPartition): void {
    const followed = this.#followed.get(held.topicId, held.id)
    if (followed === undefined) return
    this.#followed.delete(held.topicId, held.id)
    this.#toName.delete(followed)
    this.#settling.delete(followed)
    this.#sendSoon()
  }

  /** Called when all records that the partition has received are durable. */
  synced(held: HeldPartition): void {
    const followed = this.#followed.get(held.topicId, held.id)
    if (followed === undefined) return
    this.#settling.delete(followed)
    this.#name(followed)
  }

  stop(reason: string): void {
    this.#isStopped = true
    this.#retry?.cancel()
    this.#dialled?.close(reason)
  }

  #name(followed: Followed): void {
    this.#toName.add(followed)
    this.#sendSoon()
  }

  /** Sends a request at the end of this turn of the event loop, with everything that becomes durable until then. */
  readonly #sendSoon = (): void => {
    if (this.#isDue || this.#isStopped) return
    this.#isDue = true
    this.#parts.clock.afterPending(() => {
      this.#isDue = false
      void this.#send()
    })
  }

  // The session.

  #dial(): void {
    const url = this.#parts.url()
    if (this.#dialled !== null || this.#retry !== null || this.#isStopped || this.isIdle) return
    if (url === null) return this.#retryLater()

    const hello = this.#parts.hello()
    const dialled = { hello, close: (reason: string): void => dialling.close(reason) }
    this.#dialled = dialled
    const dialling = this.#parts.dialer.dial(url, hello, {
      respond: () => Promise.resolve({ status: 404, body: [] }),
      opened: session => {
        if (this.#dialled !== dialled) return
        this.#session = session
        this.#parts.events.follows({ leaderId: this.#leaderId })
        this.#sendSoon()
      },
      closed: reason => {
        if (this.#dialled === dialled) this.#closed(reason)
      },
    })
  }

  /** Called when the session is closed. The leader has forgotten the positions of this node, so they are named again. */
  #closed(reason: string): void {
    if (this.#session !== null) this.#parts.events.leaderLost({ leaderId: this.#leaderId, reason })
    this.#dialled = null
    this.#session = null
    this.#asked = 0
    for (const followed of this.#followed) if (!this.#settling.has(followed)) this.#toName.add(followed)
    this.#retryLater()
  }

  #retryLater(): void {
    if (this.#isStopped || this.#retry !== null) return
    this.#retry = this.#parts.clock.timer(this.#retryMs, () => {
      this.#retry = null
      this.#dial()
    })
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX)
  }

  /** Names the partitions whose positions have moved. If none has moved, and none will soon, sends a request without names, and waits for news. */
  async #send(): Promise<void> {
    const capacity = this.#parts.capacity()
    if (capacity !== null) await capacity
    const session = this.#session
    if (session === null) return this.#dial()
    if (this.#dialled!.hello.brokerEpoch !== this.#parts.hello().brokerEpoch)
      return this.#dialled!.close('this storage node registered again')
    const named = this.#take()
    if (named.length === 0 && (this.#asked > 0 || this.#settling.size > 0)) return
    if (this.isIdle) return
    await this.#ask(session, named)
  }

  /** Returns the partitions that the next request names. A partition whose last records are not durable yet is named later, when they are. */
  #take(): Followed[] {
    const named: Followed[] = []
    for (const followed of this.#toName) {
      if (named.length === this.#parts.limits.fetchPartitionsMax) break
      const { held } = followed
      if (this.#isHeldUp(held)) continue
      this.#toName.delete(followed)
      if (held.isTruncating) continue
      if (held.durableEnd < held.end) this.#settling.add(followed)
      else if (lostFrom(held) !== null) void this.#truncate(followed, lostFrom(held)!)
      else named.push(followed)
    }
    return named
  }

  /** True: moves have copied as much as they may. The partition is named later. */
  #isHeldUp(held: HeldPartition): boolean {
    const { limit } = this.#parts
    if (!limit.isReached || !isMovedHere(held)) return false
    limit.awaitFree(this.#sendSoon)
    return true
  }

  async #ask(session: Session, named: readonly Followed[]): Promise<void> {
    this.#asked += 1
    for (const followed of named) followed.told = { epoch: followed.epoch, offset: followed.held.end }
    const { clock, limits } = this.#parts
    const askedAt = clock.monotonic()
    const timeoutMs = timeoutOf(clock, TIMEOUT_MS)
    try {
      const request = requestOf(named, limits.fetchBytes, this.#bytesFor)
      const { body } = await session.request(REPLICA_FETCH, request, timeoutMs)
      if (this.#session !== session) return
      this.#asked -= 1
      if (clock.monotonic() - askedAt < timeoutMs / 2)
        this.#catchUpFactor = Math.min(2 * this.#catchUpFactor, CATCH_UP_FACTOR)
      // Not when the session opens: a leader that refuses this node closes it only then.
      this.#retryMs = RETRY_MS_MIN
      this.#took(readAnswer(body as Buffer))
      pool.release(body as Buffer)
      this.#sendSoon()
    } catch (error) {
      if (this.#session !== session) return
      this.#catchUpFactor = 1
      this.#dialled!.close(messageOf(error))
    }
  }

  readonly #bytesFor = (held: HeldPartition): number => {
    const { limits, limit } = this.#parts
    const { partition, brokerId } = held.replica
    const isInSync = membersOf(partition.replicas, partition.isr).includes(brokerId)
    // A throttled move is meant to be slow, and even.
    const catchesUp = !isInSync && !(limit.isSet && awaitedReplicas(partition).includes(brokerId))
    return limits.fetchPartitionBytes * (catchesUp ? this.#catchUpFactor : 1)
  }

  // Records.

  #took({ topics }: Answer): void {
    for (const { topicId, partitions } of topics)
      for (const fetched of partitions) {
        const followed = this.#followed.get(topicId, fetched.partitionIndex)
        // An answer is of no use if the leader or the end of the log has changed since the request.
        if (followed === undefined || followed.held.isTruncating) continue
        const { held, told } = followed
        const isOfNow = fetched.currentLeader.leaderEpoch === told.epoch && held.replica.epoch === told.epoch
        if (isOfNow && held.end === told.offset) this.#takeOne(followed, fetched)
      }
  }

  #takeOne(followed: Followed, fetched: Fetched): void {
    const { errorCode, divergingEpoch, records, highWatermark, logStartOffset, deleteHorizon } = fetched
    const { held } = followed
    if (errorCode === KAFKA_ERRORS.OFFSET_OUT_OF_RANGE)
      return void this.#settle(followed, held.beginAt(logStartOffset))
    if (errorCode === KAFKA_ERRORS.OFFSET_MOVED_TO_TIERED_STORAGE)
      return void this.#resume(followed, logStartOffset)
    if (errorCode !== KAFKA_ERRORS.NONE) return this.#askAgain(followed, `error code ${errorCode}`)
    if (divergingEpoch.endOffset >= 0) return void this.#truncate(followed, endInCommon(held, divergingEpoch))
    if (isStale(held, deleteHorizon)) return this.#copyAnew(followed, fetched)

    held.learned(highWatermark)
    const bytes = records[0] ?? Buffer.alloc(0)
    if (isMovedHere(held)) this.#parts.limit.count(bytes.length)
    if (isForLongerLog(held, bytes, fetched.gapFrom)) return
    if (isInside(held, bytes)) return void this.#goBack(followed, baseOffsetOf(bytes))

    if (bytes.length > 0) held.log.compaction.copiesFrom(deleteHorizon)
    const fault = replicate(held, bytes, followed.epoch)
    if (held.hasLog) held.log.compaction.inheritDeleteHorizon(deleteHorizon)
    if (logStartOffset > held.start && logStartOffset <= held.end) void this.#delete(followed, logStartOffset)
    if (fault !== null) this.#askAgain(followed, fault)
    else if (held.end > followed.told.offset) this.#settling.add(followed)
  }

  /** Goes on where the bucket ends. So a new replica copies only what is not uploaded yet. */
  async #resume(followed: Followed, logStart: number): Promise<void> {
    const { held, epoch } = followed
    const { end } = held
    if (held.tier === null || (held.tierRow?.end ?? 0) <= end)
      return this.#askAgain(
        followed,
        'the leader has evicted these records, and this node does not know of their upload yet',
      )
    try {
      await held.tier.resume(
        logStart,
        () => held.fetcher === this && held.leaderEpoch === epoch && held.end === end,
      )
      this.synced(held)
    } catch (error) {
      if (!(error instanceof UnreadableRecords)) throw error
      this.#askAgain(followed, error.message)
    }
  }

  /** Deletes records as the leader did. Tells the present leader when that is done: a client may wait for it. */
  async #delete({ held }: Followed, before: number): Promise<void> {
    await held.deleteBefore(before)
    held.fetcher?.synced(held)
  }

  #askAgain(followed: Followed, reason: string): void {
    const { topicId, id } = followed.held
    this.#parts.events.notCopied({ leaderId: this.#leaderId, topicId, partition: id, reason })
    // A timer for each error would add one more loop of requests, for as long as the fault lasts.
    if (followed.isRetrying) return
    followed.isRetrying = true
    this.#parts.clock.timer(AGAIN_MS, () => {
      followed.isRetrying = false
      if (this.#followed.get(topicId, id) === followed) this.#name(followed)
    })
  }

  /**
   * Cuts this log where one of its batches begins, and copies everything from there again. The leader has compacted these records, and its batches begin
   * at other offsets. This replica is not in sync: it lacks some of these records, which were committed before they were compacted.
   */
  #goBack(followed: Followed, offset: number): Promise<void> {
    return this.#truncate(followed, Math.max(offset, followed.held.localStart))
  }

  /** Discards a {@link isStale} log. That waits while the leader has damage: this log may have the last copy of those records. */
  #copyAnew(followed: Followed, { deleteHorizon, isDamaged }: Fetched): void {
    const { held } = followed
    if (isDamaged)
      return this.#askAgain(
        followed,
        'this replica has missed deletions and must be copied again, which waits until the damaged records of the leader are repaired or given up',
      )
    this.#parts.events.copiedAnew({ topicId: held.topicId, partition: held.id, end: held.end, deleteHorizon })
    // Not at its start: a transaction may be open from before that.
    void this.#settle(followed, held.truncate(0))
  }

  #truncate(followed: Followed, offset: number): Promise<void> {
    const { held } = followed
    this.#parts.events.cut({ topicId: held.topicId, partition: held.id, from: held.end, to: offset })
    return this.#settle(followed, held.truncate(offset))
  }

  /** Waits for work on one partition. It may take long: the others are copied meanwhile. */
  async #settle(followed: Followed, work: Promise<void>): Promise<void> {
    await work
    this.synced(followed.held)
  }
}

/** Returns the offset of the first lost record that the leader may still have; null: there is none. The replica copies everything from there again. */
function lostFrom(held: HeldPartition): number | null {
  return held.hasLog ? held.log.gaps.ownFrom : null
}

/**
 * True if the leader has removed tombstones or markers that this log has not got, and may need. Compaction waits for
 * every replica, so this takes a disk that was not the replica's then: an old copy, or a volume that was away.
 *
 * A replica that may be elected has all committed records, and is never discarded.
 */
function isStale(held: HeldPartition, deleteHorizon: number): boolean {
  if (!held.hasLog || !held.log.compaction.missesDeletions(deleteHorizon)) return false
  const { replicas, isr, elr } = held.replica.partition
  return !membersOf(replicas, isr | elr).includes(held.replica.brokerId)
}

function isMovedHere(held: HeldPartition): boolean {
  return held.isMovedTo(held.replica.brokerId, held.end)
}

/** Returns the offset from which on the logs of leader and follower differ, as far as that is known. It may take several requests to find it (KIP-279). */
function endInCommon(
  held: HeldPartition,
  leader: { readonly epoch: number; readonly endOffset: number },
): number {
  const own = held.endOfEpoch(leader.epoch)
  return own === null ? 0 : Math.min(leader.endOffset, own.end)
}

/** True if the records answer a position from before a cut. They begin behind the end of the log, and the leader has no gap there. */
function isForLongerLog({ end }: HeldPartition, records: Buffer, gapFrom: number): boolean {
  return records.length >= BATCH_HEADER_BYTES && baseOffsetOf(records) > end && gapFrom !== end
}

/** True if the first batch overlaps the end of the log. Always false for an empty log, which can take such a batch. */
function isInside(held: HeldPartition, records: Buffer): boolean {
  const { localStart: start, end } = held
  const isWhole = records.length >= BATCH_HEADER_BYTES
  return (
    isWhole && baseOffsetOf(records) < end && lastOffsetOf(records) >= end && (start < end || held.bytes > 0)
  )
}

/** Appends whole batches that follow what is here. Null: all is well; else what is wrong with the next one. */
function replicate(held: HeldPartition, records: Buffer, epoch: number): string | null {
  for (let at = 0; at + BATCH_LENGTH_END <= records.length;) {
    const bytes = batchBytes(records, at)
    const batch = records.subarray(at, at + bytes)
    if (!isSound(batch)) return `the batch at offset ${held.end} is damaged`
    const base = baseOffsetOf(batch)
    // The partition was named twice, and so the batch came twice.
    if (base <= held.end && !held.log.continues(batch)) return null
    if (leaderEpochOf(batch) > epoch) return `epoch ${leaderEpochOf(batch)} came in epoch ${epoch}`

    if (base > held.end) held.log.skipTo(base)
    held.log.replicate(batch)
    at += bytes
  }
  return null
}

function requestOf(
  named: readonly Followed[],
  maxBytes: number,
  bytesFor: (held: HeldPartition) => number,
): Buffer {
  const topics = new Map<string, Followed[]>()
  for (const followed of named) {
    const { topicId } = followed.held
    const same = topics.get(topicId)
    if (same === undefined) topics.set(topicId, [followed])
    else same.push(followed)
  }

  const writer = new WireWriter()
  fetch.request(FETCH_VERSION).write(writer, {
    ...plainFetch,
    sessionEpoch: 0,
    maxWaitMs: WAIT_MS,
    minBytes: 1,
    maxBytes,
    topics: Array.from(topics, ([topicId, partitions]) => ({
      name: '',
      topicId,
      partitions: partitions.map(followed => wantedOf(followed, bytesFor(followed.held))),
    })),
  })
  return Buffer.concat(writer.finish())
}

function wantedOf({ held, told }: Followed, partitionMaxBytes: number) {
  return {
    partition: held.id,
    currentLeaderEpoch: told.epoch,
    fetchOffset: told.offset,
    lastFetchedEpoch: held.lastEpoch ?? -1,
    logStartOffset: held.durableStart,
    partitionMaxBytes,
  }
}

function readAnswer(body: Buffer) {
  return fetch.response(FETCH_VERSION).read(new WireReader(body))
}
