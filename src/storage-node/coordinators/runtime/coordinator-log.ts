import { assert } from '../../../shared/base/assert.ts'
import { type Clock, timeoutOf, within } from '../../../shared/io/clock.ts'
import { type EndMarker, markerBatch, readMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import {
  headerOf,
  type InTransaction,
  isControl,
  isTransactional,
  lastOffsetOf,
  TRANSACTIONAL,
} from '../../../shared/protocol/kafka/record-batch.ts'
import { batchWith, type KeyAndValue, recordsIn } from '../../../shared/protocol/kafka/records.ts'
import type { LocalPartition, Reached } from '../../broker/local-partition.ts'
import { isUnreadable } from '../../broker/partition-reads.ts'

const READ_BYTES = 1024 * 1024
/** Kafka's `offsets.commit.timeout.ms`. */
const COMMIT_MS_MAX = 5_000
/** Longest batch: followers could not copy a longer one. */
const BATCH_BYTES_MAX = 64 * 1024 * 1024
/** A log is rewritten when it has this many bytes, and three times as many as it needs. */
const REWRITTEN_BYTES_MIN = 1024 * 1024
/** It is rewritten at this age too. Otherwise a quiet one would collect small segments for years. */
const REWRITTEN_MS_MAX = 24 * 3_600_000

/** Translates the records of an internal topic. */
export type RecordCodec<R> = {
  readonly write: (record: R) => KeyAndValue
  /** Null: the record is of another kind. */
  readonly read: (record: { readonly key: Buffer; readonly value: Buffer | null }) => R | null
}

/** Records that are written together. `transaction`: they count only if it is committed. */
export type Written<R> = { readonly records: readonly R[]; readonly transaction: InTransaction | null }

export type Entry<R> = Written<R> | EndMarker

/** The state that a shard derives from its log. */
export type ShardState<R> = {
  /** Takes everything that earlier coordinators have answered, in its order. */
  readonly load: (entries: AsyncIterable<Entry<R>>) => Promise<void>
  /** Returns records that give the written state again. They replace a log that has grown large. */
  readonly snapshot: () => readonly Written<R>[]
  /** Called when another node coordinates. Clients that wait must be told. */
  readonly resigned: () => void
}

/** The two effects of an entry. Later requests are judged by the written state, and clients see the committed one. */
export type Effects = {
  /** Called at once, if the entry was appended. */
  readonly written?: () => void
  /** Called when it is committed, however late. */
  readonly committed?: () => void
}

/**
 * The runtime of one shard: one partition of an internal topic, as its leader loads and writes it in one leader epoch.
 * Groups and transactions differ only in their records and their state.
 */
export class CoordinatorLog<R> {
  readonly hosted: LocalPartition
  readonly epoch: number
  readonly #codec: RecordCodec<R>
  readonly #clock: Clock
  /** Bytes since the last rewrite. */
  #bytes: number
  #bytesMax: number
  readonly #bytesMin: number
  /** The time of its oldest entry, in epoch milliseconds. */
  #since: number
  #state: ShardState<R> | null = null
  #isLoaded = false
  #isOver = false

  /** `bytesMin`: the log is not rewritten before it has this many bytes. */
  constructor(hosted: LocalPartition, codec: RecordCodec<R>, clock: Clock, bytesMin = REWRITTEN_BYTES_MIN) {
    this.#bytesMin = bytesMin
    this.#bytesMax = bytesMin
    this.hosted = hosted
    this.epoch = hosted.leaderEpoch
    this.#codec = codec
    this.#clock = clock
    this.#bytes = hosted.bytes
    this.#since = clock.epoch()
  }

  /** False: another node leads, or this one leads in a newer epoch. */
  get isOurs(): boolean {
    return this.hosted.isLeader && this.hosted.leaderEpoch === this.epoch
  }

  /** True from the end of loading until the shard resigns. */
  get isLoaded(): boolean {
    return this.#isLoaded && !this.#isOver
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** The error for clients if nothing can be committed now. */
  get whyNot(): 'NOT_COORDINATOR' | 'COORDINATOR_NOT_AVAILABLE' {
    return this.#isOver ? 'NOT_COORDINATOR' : 'COORDINATOR_NOT_AVAILABLE'
  }

  /** Loads the state. Rejects if the log cannot be read. */
  async load(state: ShardState<R>): Promise<void> {
    assert(this.#state === null, 'a shard is loaded once in each leader epoch')
    this.#state = state
    await state.load(this.#entries())
    this.#isLoaded = true
  }

  /** Ends the shard. Nothing is written any more. */
  resign(): void {
    this.#isOver = true
    this.#state?.resigned()
  }

  async *#entries(): AsyncGenerator<Entry<R>> {
    const { hosted } = this
    const { end } = hosted
    if (!(await this.#isCommitted(end))) throw new Error('another node leads the partition')

    for (let offset = hosted.start; offset < end;) {
      const found = await hosted.read({ offset, bytesMax: READ_BYTES, upTo: 'logEnd' })
      if (isUnreadable(found)) throw found.error
      if (found.kind === 'outOfRange' || found.batches.length === 0)
        throw new Error(`nothing is read at offset ${offset}`)
      const { batches } = found
      for (const batch of batches) {
        this.#since = Math.min(this.#since, headerOf(batch).maxTimestamp)
        const marker = isControl(batch) ? readMarker(batch) : null
        yield marker ?? this.#recordsOf(batch)
      }
      offset = lastOffsetOf(batches.at(-1)!) + 1
    }
  }

  #recordsOf(batch: Buffer): Written<R> {
    const records = isControl(batch) ? [] : recordsIn(batch)
    const known = records.flatMap(({ key, value }) =>
      key === null ? [] : (this.#codec.read({ key, value }) ?? []),
    )
    return { records: known, transaction: isTransactional(batch) ? headerOf(batch) : null }
  }

  /**
   * Appends an entry, and applies it as written and later as committed. Returns null if it cannot be appended now.
   * Otherwise resolves with whether it is committed in time; after false it may still be committed. An entry without
   * records waits for those before it.
   */
  write(entry: Entry<R>, { written, committed }: Effects = {}): Promise<boolean> | null {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    if (!this.append(entry, written, resolve)) return null
    const outcome = promise.then(isCommitted => {
      if (isCommitted) committed?.()
      return isCommitted
    })
    return within(outcome, timeoutOf(this.#clock, COMMIT_MS_MAX), this.#clock, false)
  }

  /** The same without a timeout. Returns false if it cannot be appended now. Otherwise `done` is called, perhaps at once. */
  append(entry: Entry<R>, written: Effects['written'], done: Reached): boolean {
    const end = this.#append(entry)
    if (end === null) return false
    written?.()
    if (this.#bytes >= this.#bytesMax || this.#clock.epoch() - this.#since > REWRITTEN_MS_MAX) this.#rewrite()
    this.hosted.whenCommitted(end, done)
    return true
  }

  /** Returns the offset after the entry; null: it cannot be committed now, or is too long. */
  #append(entry: Entry<R>): number | null {
    if (this.#isOver || !this.isOurs) return null
    if ('records' in entry && entry.records.length === 0) return this.hosted.end
    const batch = this.#batchOf(entry)
    if (batch.length > BATCH_BYTES_MAX) return null
    const result = this.hosted.appendAsLeader(batch)
    if (result.kind !== 'appended') return null
    this.#bytes += batch.length
    return result.endOffset
  }

  #batchOf(entry: Entry<R>): Buffer {
    const timestamp = this.#clock.epoch()
    if (!('records' in entry)) return markerBatch(entry, timestamp)
    const { records, transaction: producer } = entry
    return batchWith(records.map(this.#codec.write), {
      timestamp,
      producer,
      attributes: producer === null ? 0 : TRANSACTIONAL,
    })
  }

  /** Writes the whole state, and deletes everything before it once that is committed. Else loading would take ever longer. */
  #rewrite(): void {
    const from = this.hosted.end
    const before = this.#bytes
    this.#since = this.#clock.epoch()
    const entries = this.#state!.snapshot()
    const isWritten = !entries.map(entry => this.#append(entry)).includes(null)
    this.#bytesMax = isWritten ? Math.max(this.#bytesMin, 3 * (this.#bytes - before)) : 2 * this.#bytes
    if (!isWritten) return
    this.#bytes -= before
    void this.#isCommitted(this.hosted.end).then(isCommitted => {
      if (isCommitted && this.isOurs) void this.hosted.deleteBefore(from)
    })
  }

  #isCommitted(offset: number): Promise<boolean> {
    return new Promise(resolve => this.hosted.whenCommitted(offset, resolve))
  }
}
