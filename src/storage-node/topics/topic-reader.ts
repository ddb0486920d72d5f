import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { sleep, timeoutOf } from '../../shared/io/clock.ts'
import { fetch, plainFetch, READ_COMMITTED } from '../../shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../shared/protocol/kafka/fields.ts'
import { bucketTroubleOf } from '../broker/tiers/bucket-trouble.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import { PartitionCursor, sizeOf } from './partition-cursor.ts'
import type { Decode } from './record-decoder.ts'
import type { Range } from './records-from.ts'
import type { TopicRecord } from './topic-record.ts'

/** Memory of one reader, for all of its partitions together. It may hold twice as much for a while, and a record of each partition. */
const BUFFERED_BYTES = 16 * 1024 * 1024
/** Most topics take batches up to this size. */
const BATCH_BYTES = 1024 * 1024
const PARTITION_BYTES_MIN = 16 * 1024
const WAIT_MS = 500
/** A partition that cannot be read is asked for again after this. */
const RETRY_MS = 100
const PATIENCE_MS = 10_000
/** Limits for the records that are given out at a time. */
const CHUNK_RECORDS = 500
const CHUNK_BYTES = 256 * 1024

/**
 * Reads the partitions of one topic, wherever their leaders are. It yields empty lists while it searches, so that the
 * caller can stop it, or send a sign of life to its client.
 */
export class TopicReader {
  /** Offsets that were deleted before it came to them. */
  deleted = 0
  readonly #client: LeaderClient
  readonly #topic: string
  readonly topicId: string | undefined
  readonly #cursors: PartitionCursor[]
  readonly #decode: Decode | undefined
  #isGone = false

  constructor(client: LeaderClient, topic: string, ranges: readonly Range[], decode?: Decode) {
    this.#decode = decode
    this.#client = client
    this.#topic = topic
    this.topicId = this.#idNow
    this.#cursors = ranges.map(range => new PartitionCursor(range))
  }

  get #idNow(): string | undefined {
    return this.#client.broker.clusterView.image.topic(this.#topic)?.id
  }

  /** The offset from which reading goes on, by partition. */
  get next(): Map<number, number> {
    return new Map(this.#cursors.map(({ partition, next }) => [partition, next]))
  }

  /** Reads up to the ends: the oldest record of all partitions first, and each partition in its order. */
  async *read(): AsyncGenerator<TopicRecord[]> {
    while (this.#cursors.some(({ next, end }) => next < end)) {
      yield* this.#look()
      yield await this.#oldest()
    }
  }

  /** Fetches until every partition has told the time of its next record. */
  async *#look(): AsyncGenerator<[]> {
    const { clock } = this.#client.broker
    let movedAt = clock.monotonic()
    for (let needy = this.#needy; needy.length > 0;) {
      const isHeld = this.#isHeld
      await Promise.all(this.#ask(0))
      if (this.#isGone) throw this.#gone()
      const left = this.#needy
      if (isHeld || left.length < needy.length) movedAt = clock.monotonic()
      needy = left
      if (clock.monotonic() - movedAt > timeoutOf(clock, PATIENCE_MS)) throw await this.#stuck()
      yield []
    }
  }

  get #needy(): PartitionCursor[] {
    return this.#cursors.filter(({ needsMore }) => needsMore)
  }

  /** True if a leader is not asked now, because the caller has used up its quota there. */
  get #isHeld(): boolean {
    return this.#needy.some(({ partition }) => {
      const leader = this.#client.leaderOf(this.#topic, partition)
      return leader !== null && this.#client.heldMs(leader, fetch) > 0
    })
  }

  #gone(): DmqError {
    return new DmqError('UNKNOWN_TOPIC_ID', `topic ${this.#topic} was deleted while it was read`)
  }

  async #stuck(): Promise<DmqError> {
    const unreadable = this.#needy.find(({ isUnreadable }) => isUnreadable)
    const { partition } = unreadable ?? this.#needy[0]!
    const trouble = await bucketTroubleOf(this.#client.broker, { topicId: this.topicId!, partition })
    if (trouble !== null) return trouble.error
    if (unreadable !== undefined) return this.#unreadable(unreadable)
    const stuck = this.#needy.map(({ partition }) => partition)
    return new DmqError(
      'LEADER_NOT_AVAILABLE',
      `${this.#topic}: partition ${stuck.join(', ')} cannot be read now`,
    )
  }

  #unreadable({ partition, next }: PartitionCursor): DmqError {
    const leader = this.#client.leaderOf(this.#topic, partition)
    return new DmqError(
      'RECORDS_UNREADABLE',
      `${this.#topic}: broker ${leader} leads partition ${partition}, and cannot read its records from offset ${next} on. Its log has the reason (records.lost). See what is lost: ${commandLine('topic damage', [`${this.#topic}-${partition}`])}`,
    )
  }

  /** Takes the oldest records, until a partition needs more. */
  async #oldest(): Promise<TopicRecord[]> {
    const chunk: TopicRecord[] = []
    for (let bytes = 0; chunk.length < CHUNK_RECORDS && bytes < CHUNK_BYTES;) {
      const cursor = this.#earliest
      if (cursor === undefined) break
      if (cursor.first !== undefined) {
        bytes += sizeOf(cursor.first)
        chunk.push(cursor.take())
      } else if (cursor.hasBatch) await cursor.open(this.#bytesLeft(this.#hosted))
      else cursor.isWanted = true
      if (cursor.needsMore) break
    }
    return this.#decode?.(chunk) ?? chunk
  }

  /** The partition whose next record is the oldest, as far as that is known. */
  get #earliest(): PartitionCursor | undefined {
    let earliest: PartitionCursor | undefined
    let least = Number.POSITIVE_INFINITY
    for (const cursor of this.#cursors) {
      const { time } = cursor
      if (time !== undefined && time < least) [earliest, least] = [cursor, time]
    }
    return earliest
  }

  get #hosted(): number {
    return this.#cursors.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Returns how much one partition may put into memory now: half of what is free, so that others can follow, and never less than its share. */
  #bytesLeft(hosted: number): number {
    return Math.max(BUFFERED_BYTES / this.#cursors.length, (BUFFERED_BYTES - hosted) / 2)
  }

  /** Returns new records as they come, for ever. `isWhole`: also those of partitions that the topic gets later. */
  async *follow(isWhole = false): AsyncGenerator<TopicRecord[]> {
    for (const cursor of this.#cursors) cursor.end = Number.POSITIVE_INFINITY
    const asked = new Set<Promise<void>>()
    // A request may fail while nobody waits for it, or after the reader has gone.
    const failures: unknown[] = []
    for (;;) {
      if (isWhole) this.#addNewPartitions()
      for (const asking of this.#ask(WAIT_MS)) {
        const over: Promise<void> = asking
          .catch(error => void failures.push(error))
          .finally(() => asked.delete(over))
        asked.add(over)
      }
      if (this.#earliest === undefined && failures.length === 0) await Promise.race(asked)
      if (failures.length > 0) throw failures[0]
      if (this.#isGone) throw this.#gone()
      yield await this.#oldest()
    }
  }

  #addNewPartitions(): void {
    const count = this.#client.broker.clusterView.image.topic(this.#topic)?.rows.length ?? 0
    for (let partition = this.#cursors.length; partition < count; partition++)
      this.#cursors.push(new PartitionCursor({ partition, start: 0, end: Number.POSITIVE_INFINITY }))
  }

  /** Sends one request to each leader, for all partitions that need more. */
  #ask(waitMs: number): Promise<void>[] {
    const byLeader = Map.groupBy(this.#needy, ({ partition }) =>
      this.#client.leaderOf(this.#topic, partition),
    )
    return Array.from(byLeader, async ([leader, cursors]) => {
      for (const cursor of cursors) cursor.isAsked = true
      // A quota is waited for in short steps, so that signs of life and the limit of time go on.
      const isDone =
        leader !== null &&
        this.#client.heldMs(leader, fetch) === 0 &&
        (await this.#fetch(leader, cursors, waitMs))
      if (!isDone) await sleep(this.#client.broker.clock, RETRY_MS)
      for (const cursor of cursors) cursor.isAsked = false
    })
  }

  /** Resolves with whether all partitions could be read. */
  async #fetch(leader: number, cursors: readonly PartitionCursor[], waitMs: number): Promise<boolean> {
    const share = Math.max(PARTITION_BYTES_MIN, Math.floor(BUFFERED_BYTES / this.#cursors.length))
    const partitions = cursors.map(({ partition, next: fetchOffset, wasEmpty }) => ({
      partition,
      fetchOffset,
      partitionMaxBytes: wasEmpty ? Math.max(share, BATCH_BYTES) : share,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
      logStartOffset: -1,
    }))

    const answer = await this.#client.ask(leader, fetch, 11, {
      ...plainFetch,
      isolationLevel: READ_COMMITTED,
      maxWaitMs: waitMs,
      minBytes: 1,
      maxBytes: BUFFERED_BYTES,
      topics: [{ name: this.#topic, topicId: NO_UUID, partitions }],
    })

    // Another topic may have the name now, and its offsets mean something else.
    if (this.#idNow !== this.topicId) this.#isGone = true
    if (this.#isGone) return false

    const found = answer?.topics[0]?.partitions ?? []
    const byPartition = new Map(cursors.map(cursor => [cursor.partition, cursor]))
    let hosted = this.#hosted
    for (const { partitionIndex, errorCode, records, abortedTransactions, logStartOffset } of found) {
      const cursor = byPartition.get(partitionIndex)!
      if (errorCode === KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
        throw new DmqError('TOPIC_AUTHORIZATION_FAILED', `the permission to read ${this.#topic} was revoked`)
      cursor.isUnreadable = errorCode === KAFKA_ERRORS.KAFKA_STORAGE_ERROR
      // Older records were deleted meanwhile.
      if (errorCode === KAFKA_ERRORS.OFFSET_OUT_OF_RANGE && cursor.next < logStartOffset) {
        this.deleted += logStartOffset - cursor.next
        cursor.next = logStartOffset
      }
      if (errorCode !== KAFKA_ERRORS.NONE) continue
      cursor.receive(Buffer.concat(records), abortedTransactions ?? [], this.#bytesLeft(hosted))
      hosted += cursor.bytes
    }
    return found.length > 0 && found.every(({ errorCode }) => errorCode === KAFKA_ERRORS.NONE)
  }
}
