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
import type { Fetcher, HostedPartition } from '../hosted-partition.ts'
import type { BrokerLimits } from '../limits.ts'
import type { CopyLimit } from './copy-limit.ts'
import { FETCH_VERSION, REPLICA_FETCH } from './replica-session.ts'

/** The leader delays its response for up to this long while it has nothing new. */
const FETCH_MAX_WAIT_MS = 500
const TIMEOUT_MS = 10_000
const RECONNECT_MS_MIN = 50
const RECONNECT_MS_MAX = 1_000
/** A partition that could not be replicated is fetched again after this backoff. */
const FETCH_BACKOFF_MS = 1_000
/**
 * A replica outside the ISR fetches this many times the bytes that an in-sync replica does. Under overload,
 * producers write exactly as fast as the ISR replicates, which is one full response per round trip. With the
 * same fetch size, and with reads from the leader's disk, the replica would fall behind forever.
 */
const CATCH_UP_FACTOR = 8

export type FetcherParts = {
  readonly dialer: SessionDialer
  readonly clock: Clock
  readonly limits: BrokerLimits
  /** Throttles the replication to replicas that a reassignment adds. */
  readonly limit: CopyLimit
  readonly events: ReplicationEvents
  /** Returns the address of the leader, or null if it is not known at the moment. */
  readonly url: () => string | null
  /** Returns the identity under which this process is registered, including its broker epoch. */
  readonly hello: () => Hello
  /** Returns null if this node can accept more records now, or else a promise that resolves when it can. */
  readonly capacity: () => Promise<void> | null
}

/** The fetch state of one partition that this node follows. */
type Followed = {
  readonly hosted: HostedPartition
  /** The partition is followed in this leader epoch. */
  epoch: number
  /** These are the leader epoch and the fetch offset that were last sent to the leader. */
  requested: { readonly epoch: number; readonly offset: number }
  /** This is true while a backoff timer waits to fetch the partition again. */
  isRetrying?: boolean
}

type FetchResponse = ReturnType<typeof decodeFetchResponse>
type PartitionData = FetchResponse['topics'][number]['partitions'][number]

/**
 * Replicates all partitions that this node follows from one leader, over one session.
 *
 * Fetches are incremental: a request lists only the partitions whose fetch offset has changed, and the leader
 * responds with the partitions that have something new. The fetch offset is the log end offset, and it is
 * sent only once all records before it are synced to disk, because the leader takes it as an acknowledgement.
 */
export class ReplicaFetcher implements Fetcher {
  readonly #leaderId: number
  readonly #parts: FetcherParts
  readonly #followed = new ByPartition<Followed>()
  /** These partitions are waiting to be listed in a fetch request. */
  readonly #fetchQueue = new Set<Followed>()
  /** These partitions have received records that are not durable yet. */
  readonly #awaitingSync = new Set<Followed>()
  #dialled: { readonly hello: Hello; close(reason: string): void } | null = null
  #session: Session | null = null
  /** Counts the requests of this session to which the leader has not responded yet. */
  #inFlightRequests = 0
  #isFetchScheduled = false
  /**
   * The factor drops to 1 when a fetch fails or times out, as on a slow link. Each response that takes less
   * than half of the timeout doubles it, up to {@link CATCH_UP_FACTOR}.
   */
  #catchUpFactor = CATCH_UP_FACTOR
  #reconnectBackoffMs = RECONNECT_MS_MIN
  #reconnectTimer: Timer | null = null
  #isStopped = false

  constructor(leaderId: number, parts: FetcherParts) {
    this.#leaderId = leaderId
    this.#parts = parts
  }

  get isIdle(): boolean {
    return this.#followed.isEmpty
  }

  /** Starts to follow a partition, or continues to follow it in a new leader epoch. */
  follow(hosted: HostedPartition): void {
    const before = this.#followed.get(hosted.topicId, hosted.id)
    if (before?.epoch === hosted.replica.epoch) return
    const followed = before ?? { hosted, epoch: 0, requested: { epoch: -1, offset: 0 } }
    followed.epoch = hosted.replica.epoch
    this.#followed.set(hosted.topicId, hosted.id, followed)
    this.#queueFetch(followed)
  }

  forget(hosted: HostedPartition): void {
    const followed = this.#followed.get(hosted.topicId, hosted.id)
    if (followed === undefined) return
    this.#followed.delete(hosted.topicId, hosted.id)
    this.#fetchQueue.delete(followed)
    this.#awaitingSync.delete(followed)
    this.#scheduleFetch()
  }

  /** Queues the partition for the next fetch, once the records that it has received are durable. */
  synced(hosted: HostedPartition): void {
    const followed = this.#followed.get(hosted.topicId, hosted.id)
    if (followed === undefined) return
    this.#awaitingSync.delete(followed)
    this.#queueFetch(followed)
  }

  stop(reason: string): void {
    this.#isStopped = true
    this.#reconnectTimer?.cancel()
    this.#dialled?.close(reason)
  }

  #queueFetch(followed: Followed): void {
    this.#fetchQueue.add(followed)
    this.#scheduleFetch()
  }

  /**
   * Schedules a fetch for the end of this turn of the event loop, so that one request lists all partitions
   * that become durable until then.
   */
  readonly #scheduleFetch = (): void => {
    if (this.#isFetchScheduled || this.#isStopped) return
    this.#isFetchScheduled = true
    this.#parts.clock.afterPending(() => {
      this.#isFetchScheduled = false
      void this.#maybeFetch()
    })
  }

  // The session.

  #dial(): void {
    const url = this.#parts.url()
    if (this.#dialled !== null || this.#reconnectTimer !== null || this.#isStopped || this.isIdle) return
    if (url === null) return this.#scheduleReconnect()

    const hello = this.#parts.hello()
    const dialled = { hello, close: (reason: string): void => dialling.close(reason) }
    this.#dialled = dialled
    const dialling = this.#parts.dialer.dial(url, hello, {
      respond: () => Promise.resolve({ status: 404, body: [] }),
      opened: session => {
        if (this.#dialled !== dialled) return
        this.#session = session
        this.#parts.events.follows({ leaderId: this.#leaderId })
        this.#scheduleFetch()
      },
      closed: reason => {
        if (this.#dialled === dialled) this.#handleSessionClosed(reason)
      },
    })
  }

  /**
   * Handles a closed session. The leader has forgotten the fetch offsets of this node, so the next session
   * lists every partition again.
   */
  #handleSessionClosed(reason: string): void {
    if (this.#session !== null) this.#parts.events.leaderLost({ leaderId: this.#leaderId, reason })
    this.#dialled = null
    this.#session = null
    this.#inFlightRequests = 0
    for (const followed of this.#followed)
      if (!this.#awaitingSync.has(followed)) this.#fetchQueue.add(followed)
    this.#scheduleReconnect()
  }

  #scheduleReconnect(): void {
    if (this.#isStopped || this.#reconnectTimer !== null) return
    this.#reconnectTimer = this.#parts.clock.timer(this.#reconnectBackoffMs, () => {
      this.#reconnectTimer = null
      this.#dial()
    })
    this.#reconnectBackoffMs = Math.min(2 * this.#reconnectBackoffMs, RECONNECT_MS_MAX)
  }

  /**
   * Sends a fetch for the partitions whose fetch offsets have changed. If there are none, no request is in
   * flight and no partition waits for a sync, it sends a fetch without partitions, which waits at the leader
   * for new records.
   */
  async #maybeFetch(): Promise<void> {
    const capacity = this.#parts.capacity()
    if (capacity !== null) await capacity
    const session = this.#session
    if (session === null) return this.#dial()
    if (this.#dialled!.hello.brokerEpoch !== this.#parts.hello().brokerEpoch)
      return this.#dialled!.close('this storage node registered again')
    const listed = this.#takeFetchablePartitions()
    if (listed.length === 0 && (this.#inFlightRequests > 0 || this.#awaitingSync.size > 0)) return
    if (this.isIdle) return
    await this.#fetch(session, listed)
  }

  /**
   * Removes the partitions for the next request from the queue, and returns them. A partition whose last
   * records are not durable yet is queued again when they are. A partition that has lost records is truncated
   * first.
   */
  #takeFetchablePartitions(): Followed[] {
    const listed: Followed[] = []
    for (const followed of this.#fetchQueue) {
      if (listed.length === this.#parts.limits.fetchPartitionsMax) break
      const { hosted } = followed
      if (this.#deferIfThrottled(hosted)) continue
      this.#fetchQueue.delete(followed)
      if (hosted.isTruncating) continue
      if (hosted.durableEnd < hosted.end) this.#awaitingSync.add(followed)
      else if (firstLostOffset(hosted) !== null) void this.#truncate(followed, firstLostOffset(hosted)!)
      else listed.push(followed)
    }
    return listed
  }

  /**
   * Returns true if the partition is being reassigned to this node and the throttle is used up. In that case
   * it arranges another fetch for when the throttle allows one.
   */
  #deferIfThrottled(hosted: HostedPartition): boolean {
    const { limit } = this.#parts
    if (!limit.isReached || !isReassignedHere(hosted)) return false
    limit.awaitFree(this.#scheduleFetch)
    return true
  }

  async #fetch(session: Session, listed: readonly Followed[]): Promise<void> {
    this.#inFlightRequests += 1
    for (const followed of listed) followed.requested = { epoch: followed.epoch, offset: followed.hosted.end }
    const { clock, limits } = this.#parts
    const sentAt = clock.monotonic()
    const timeoutMs = timeoutOf(clock, TIMEOUT_MS)
    try {
      const request = encodeFetchRequest(listed, limits.fetchBytes, this.#partitionMaxBytes)
      const { body } = await session.request(REPLICA_FETCH, request, timeoutMs)
      if (this.#session !== session) return
      this.#inFlightRequests -= 1
      if (clock.monotonic() - sentAt < timeoutMs / 2)
        this.#catchUpFactor = Math.min(2 * this.#catchUpFactor, CATCH_UP_FACTOR)
      // The backoff is reset here and not when the session opens, because a leader that refuses this node
      // closes the session only after it has opened.
      this.#reconnectBackoffMs = RECONNECT_MS_MIN
      this.#processFetchResponse(decodeFetchResponse(body as Buffer))
      pool.release(body as Buffer)
      this.#scheduleFetch()
    } catch (error) {
      if (this.#session !== session) return
      this.#catchUpFactor = 1
      this.#dialled!.close(messageOf(error))
    }
  }

  readonly #partitionMaxBytes = (hosted: HostedPartition): number => {
    const { limits, limit } = this.#parts
    const { partition, brokerId } = hosted.replica
    const isInSync = membersOf(partition.replicas, partition.isr).includes(brokerId)
    // A throttled reassignment is meant to be slow and steady, so it does not get the larger fetch size.
    const catchesUp = !isInSync && !(limit.isSet && awaitedReplicas(partition).includes(brokerId))
    return limits.fetchPartitionBytes * (catchesUp ? this.#catchUpFactor : 1)
  }

  // Fetch responses.

  #processFetchResponse({ topics }: FetchResponse): void {
    for (const { topicId, partitions } of topics)
      for (const fetched of partitions) {
        const followed = this.#followed.get(topicId, fetched.partitionIndex)
        // A response is ignored if the leader epoch or the log end offset has changed since the request.
        if (followed === undefined || followed.hosted.isTruncating) continue
        const { hosted, requested } = followed
        const isCurrentEpoch =
          fetched.currentLeader.leaderEpoch === requested.epoch && hosted.replica.epoch === requested.epoch
        if (isCurrentEpoch && hosted.end === requested.offset) this.#processPartitionData(followed, fetched)
      }
  }

  #processPartitionData(followed: Followed, fetched: PartitionData): void {
    const { errorCode, divergingEpoch, records, highWatermark, logStartOffset, deleteHorizon } = fetched
    const { hosted } = followed
    if (errorCode === KAFKA_ERRORS.OFFSET_OUT_OF_RANGE)
      return void this.#fetchAfter(followed, hosted.beginAt(logStartOffset))
    if (errorCode === KAFKA_ERRORS.OFFSET_MOVED_TO_TIERED_STORAGE)
      return void this.#resumeFromRemoteLog(followed, logStartOffset)
    if (errorCode !== KAFKA_ERRORS.NONE) return this.#retryPartition(followed, `error code ${errorCode}`)
    if (divergingEpoch.endOffset >= 0)
      return void this.#truncate(followed, truncationOffset(hosted, divergingEpoch))
    if (hasMissedDeletions(hosted, deleteHorizon)) return this.#discardLog(followed, fetched)

    hosted.learned(highWatermark)
    const bytes = records[0] ?? Buffer.alloc(0)
    if (isReassignedHere(hosted)) this.#parts.limit.count(bytes.length)
    if (predatesTruncation(hosted, bytes, fetched.gapFrom)) return
    if (overlapsLogEnd(hosted, bytes)) return void this.#truncateOverlap(followed, baseOffsetOf(bytes))

    if (bytes.length > 0) hosted.log.compaction.copiesFrom(deleteHorizon)
    const fault = appendAsFollower(hosted, bytes, followed.epoch)
    if (hosted.hasLog) hosted.log.compaction.inheritDeleteHorizon(deleteHorizon)
    if (logStartOffset > hosted.start && logStartOffset <= hosted.end)
      void this.#advanceLogStartOffset(followed, logStartOffset)
    if (fault !== null) this.#retryPartition(followed, fault)
    else if (hosted.end > followed.requested.offset) this.#awaitingSync.add(followed)
  }

  /**
   * Handles OFFSET_MOVED_TO_TIERED_STORAGE by restarting the local log at the end of the remote log. A new
   * replica therefore fetches only the records that are not uploaded yet.
   */
  async #resumeFromRemoteLog(followed: Followed, logStart: number): Promise<void> {
    const { hosted, epoch } = followed
    const { end } = hosted
    if (hosted.tier === null || (hosted.tierRow?.end ?? 0) <= end)
      return this.#retryPartition(
        followed,
        'the leader has evicted these records, and this node does not know of their upload yet',
      )
    try {
      await hosted.tier.resume(
        logStart,
        () => hosted.fetcher === this && hosted.leaderEpoch === epoch && hosted.end === end,
      )
      this.synced(hosted)
    } catch (error) {
      if (!(error instanceof UnreadableRecords)) throw error
      this.#retryPartition(followed, error.message)
    }
  }

  /**
   * Raises the log start offset to that of the leader. Afterwards it reports the new offset to the current
   * leader with a fetch, because a DeleteRecords request may be waiting for it.
   */
  async #advanceLogStartOffset({ hosted }: Followed, before: number): Promise<void> {
    await hosted.deleteBefore(before)
    hosted.fetcher?.synced(hosted)
  }

  #retryPartition(followed: Followed, reason: string): void {
    const { topicId, id } = followed.hosted
    this.#parts.events.notCopied({ leaderId: this.#leaderId, topicId, partition: id, reason })
    // A partition has one timer at most. Otherwise each error would add another loop of requests, for as long
    // as the fault lasts.
    if (followed.isRetrying) return
    followed.isRetrying = true
    this.#parts.clock.timer(FETCH_BACKOFF_MS, () => {
      followed.isRetrying = false
      if (this.#followed.get(topicId, id) === followed) this.#queueFetch(followed)
    })
  }

  /**
   * Handles a fetched batch that overlaps the log end offset. This happens when the leader has compacted
   * these records, so that its batches begin at other offsets. The log is truncated at a boundary of its own
   * batches, and everything from there is fetched again.
   *
   * This replica is not in sync: it lacks some of these records, which were committed before they were
   * compacted.
   */
  #truncateOverlap(followed: Followed, offset: number): Promise<void> {
    return this.#truncate(followed, Math.max(offset, followed.hosted.localStart))
  }

  /**
   * Discards a log that has missed deletions ({@link hasMissedDeletions}), so that all of it is fetched
   * again. This is postponed while the leader has damaged records, because this log may have their last copy.
   */
  #discardLog(followed: Followed, { deleteHorizon, isDamaged }: PartitionData): void {
    const { hosted } = followed
    if (isDamaged)
      return this.#retryPartition(
        followed,
        'this replica has missed deletions and must be copied again, which waits until the damaged records of the leader are repaired or given up',
      )
    this.#parts.events.copiedAgain({
      topicId: hosted.topicId,
      partition: hosted.id,
      end: hosted.end,
      deleteHorizon,
    })
    // The log is truncated to 0 and not to its start offset, because a transaction that began before the
    // start offset may still be open.
    void this.#fetchAfter(followed, hosted.truncate(0))
  }

  #truncate(followed: Followed, offset: number): Promise<void> {
    const { hosted } = followed
    this.#parts.events.cut({ topicId: hosted.topicId, partition: hosted.id, from: hosted.end, to: offset })
    return this.#fetchAfter(followed, hosted.truncate(offset))
  }

  /**
   * Fetches a partition again when an operation on its log has finished. The operation may take long, and the
   * other partitions are replicated meanwhile.
   */
  async #fetchAfter(followed: Followed, work: Promise<void>): Promise<void> {
    await work
    this.synced(followed.hosted)
  }
}

/**
 * Returns the offset of the first record that this replica has lost and the leader may still have, or null if
 * there is none. The replica fetches everything from that offset again.
 */
function firstLostOffset(hosted: HostedPartition): number | null {
  return hosted.hasLog ? hosted.log.gaps.ownFrom : null
}

/**
 * Returns true if the leader has removed tombstones or transaction markers that this log has not received and
 * may need. Compaction waits for every replica before it removes those, so this happens only with a disk that
 * did not belong to the replica at that time, such as an old copy or a volume that was detached.
 *
 * A replica in the ISR or among the eligible leader replicas (ELR) has all committed records, and is never
 * discarded.
 */
function hasMissedDeletions(hosted: HostedPartition, deleteHorizon: number): boolean {
  if (!hosted.hasLog || !hosted.log.compaction.missesDeletions(deleteHorizon)) return false
  const { replicas, isr, elr } = hosted.replica.partition
  return !membersOf(replicas, isr | elr).includes(hosted.replica.brokerId)
}

function isReassignedHere(hosted: HostedPartition): boolean {
  return hosted.isMovedTo(hosted.replica.brokerId, hosted.end)
}

/**
 * Returns the offset at which this log diverges from the leader's, as far as the diverging epoch of one
 * response shows. It may take several fetches to find the final offset (KIP-279).
 */
function truncationOffset(
  hosted: HostedPartition,
  leader: { readonly epoch: number; readonly endOffset: number },
): number {
  const own = hosted.endOfEpoch(leader.epoch)
  return own === null ? 0 : Math.min(leader.endOffset, own.end)
}

/**
 * Returns true if the records respond to a fetch that was sent before a truncation. Such records begin after
 * the log end offset, although the leader reports no gap there.
 */
function predatesTruncation({ end }: HostedPartition, records: Buffer, gapFrom: number): boolean {
  return records.length >= BATCH_HEADER_BYTES && baseOffsetOf(records) > end && gapFrom !== end
}

/**
 * Returns true if the first batch begins before the log end offset and extends past it. It returns false for
 * an empty log, which can accept such a batch.
 */
function overlapsLogEnd(hosted: HostedPartition, records: Buffer): boolean {
  const { localStart: start, end } = hosted
  const hasHeader = records.length >= BATCH_HEADER_BYTES
  return (
    hasHeader &&
    baseOffsetOf(records) < end &&
    lastOffsetOf(records) >= end &&
    (start < end || hosted.bytes > 0)
  )
}

/**
 * Appends the fetched batches that continue the log. Returns null on success, or else the reason why the next
 * batch was rejected.
 */
function appendAsFollower(hosted: HostedPartition, records: Buffer, epoch: number): string | null {
  for (let at = 0; at + BATCH_LENGTH_END <= records.length;) {
    const bytes = batchBytes(records, at)
    const batch = records.subarray(at, at + bytes)
    if (!isSound(batch)) return `the batch at offset ${hosted.end} is damaged`
    const base = baseOffsetOf(batch)
    // The batch is a duplicate, because two requests listed the partition.
    if (base <= hosted.end && !hosted.log.continues(batch)) return null
    if (leaderEpochOf(batch) > epoch) return `epoch ${leaderEpochOf(batch)} came in epoch ${epoch}`

    if (base > hosted.end) hosted.log.skipTo(base)
    hosted.log.replicate(batch)
    at += bytes
  }
  return null
}

function encodeFetchRequest(
  listed: readonly Followed[],
  maxBytes: number,
  maxBytesFor: (hosted: HostedPartition) => number,
): Buffer {
  const topics = new Map<string, Followed[]>()
  for (const followed of listed) {
    const { topicId } = followed.hosted
    const same = topics.get(topicId)
    if (same === undefined) topics.set(topicId, [followed])
    else same.push(followed)
  }

  const writer = new WireWriter()
  fetch.request(FETCH_VERSION).write(writer, {
    ...plainFetch,
    sessionEpoch: 0,
    maxWaitMs: FETCH_MAX_WAIT_MS,
    minBytes: 1,
    maxBytes,
    topics: Array.from(topics, ([topicId, partitions]) => ({
      name: '',
      topicId,
      partitions: partitions.map(followed => toFetchPartition(followed, maxBytesFor(followed.hosted))),
    })),
  })
  return Buffer.concat(writer.finish())
}

function toFetchPartition({ hosted, requested }: Followed, partitionMaxBytes: number) {
  return {
    partition: hosted.id,
    currentLeaderEpoch: requested.epoch,
    fetchOffset: requested.offset,
    lastFetchedEpoch: hosted.lastEpoch ?? -1,
    logStartOffset: hosted.durableStart,
    partitionMaxBytes,
  }
}

function decodeFetchResponse(body: Buffer) {
  return fetch.response(FETCH_VERSION).read(new WireReader(body))
}
