import type { HeldPartition } from '../../broker/held-partition.ts'
import { type Clock, within } from '../../io/clock.ts'
import { type EndMarker, markerBatch, readMarker } from '../../protocol/kafka/end-marker.ts'
import {
  headerOf,
  type InTransaction,
  isControl,
  isTransactional,
  lastOffsetOf,
  TRANSACTIONAL,
} from '../../protocol/kafka/record-batch.ts'
import { batchWith, type KeyAndValue, recordsIn } from '../../protocol/kafka/records.ts'

const READ_BYTES = 1024 * 1024
/** Kafka's `offsets.commit.timeout.ms`. */
const COMMIT_MS_MAX = 5_000
/** Longest batch: followers could not copy a longer one. */
const BATCH_BYTES_MAX = 64 * 1024 * 1024
/** A log is rewritten when it has this many bytes, and three times as many as it needs. */
const REWRITTEN_BYTES_MIN = 1024 * 1024

/** Translates the records of an internal topic. */
export type RecordCodec<R> = {
  readonly write: (record: R) => KeyAndValue
  /** Null: the record is of another kind. */
  readonly read: (record: { readonly key: Buffer; readonly value: Buffer | null }) => R | null
}

/** Records that are written together. `transaction`: they count only if it is committed. */
export type Written<R> = { readonly records: readonly R[]; readonly transaction: InTransaction | null }

/** One partition of an internal topic, as its leader writes and reads it in one leader epoch. */
export class CoordinatorLog<R> {
  readonly held: HeldPartition
  readonly epoch: number
  readonly #codec: RecordCodec<R>
  readonly #clock: Clock
  /** Bytes since the last rewrite. */
  #bytes: number
  #bytesMax: number
  readonly #bytesMin: number

  /** `bytesMin`: the log is not rewritten before it has this many bytes. */
  constructor(held: HeldPartition, codec: RecordCodec<R>, clock: Clock, bytesMin = REWRITTEN_BYTES_MIN) {
    this.#bytesMin = bytesMin
    this.#bytesMax = bytesMin
    this.held = held
    this.epoch = held.replica.epoch
    this.#codec = codec
    this.#clock = clock
    this.#bytes = held.bytes
  }

  /** False: another node leads, or this one leads in a newer epoch. */
  get isOurs(): boolean {
    return this.held.replica.isLeader && this.held.replica.epoch === this.epoch
  }

  /** Reads everything that earlier leaders have answered, in its order. Throws if it cannot be read. */
  async *read(): AsyncGenerator<Written<R> | EndMarker> {
    const { held } = this
    const { end } = held
    if (!(await this.#isCommitted(end))) throw new Error('another node leads the partition')

    for (let offset = held.start; offset < end; ) {
      const found = await held.read({ offset, bytesMax: READ_BYTES, upTo: 'logEnd' })
      if (found.kind === 'damaged') throw found.damage
      if (found.kind === 'outOfRange' || found.batches.length === 0)
        throw new Error(`nothing is read at offset ${offset}`)
      const { batches } = found
      for (const batch of batches) {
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

  /** Returns the offset after the records; null: they cannot be committed now, or are too long. */
  append({ records, transaction }: Written<R>): number | null {
    if (records.length === 0) return this.held.end
    const batch = batchWith(records.map(this.#codec.write), {
      timestamp: this.#clock.epoch(),
      producer: transaction,
      attributes: transaction === null ? 0 : TRANSACTIONAL,
    })
    return this.#append(batch)
  }

  /** Writes the end of a transaction. Returns the offset after the marker; null: as with {@link append}. */
  appendMarker(marker: EndMarker): number | null {
    return this.#append(markerBatch(marker, this.#clock.epoch()))
  }

  #append(batch: Buffer): number | null {
    if (!this.isOurs || batch.length > BATCH_BYTES_MAX) return null
    const result = this.held.appendAsLeader(batch)
    if (result.kind !== 'appended') return null
    this.#bytes += batch.length
    return result.endOffset
  }

  /** True: the log has much more than it needs. A log that grows for ever would take ever longer to read. */
  get isLarge(): boolean {
    return this.#bytes >= this.#bytesMax
  }

  /** Writes these records. Once they are committed, everything before them is deleted. */
  rewrite(all: readonly Written<R>[]): void {
    const from = this.held.end
    const before = this.#bytes
    const ends = all.filter(({ records }) => records.length > 0).map(written => this.append(written))
    const isWritten = !ends.includes(null)
    this.#bytesMax = isWritten ? Math.max(this.#bytesMin, 3 * (this.#bytes - before)) : 2 * this.#bytes
    if (!isWritten) return
    this.#bytes -= before
    void this.#isCommitted(this.held.end).then(isCommitted => {
      if (isCommitted && this.isOurs) void this.held.deleteBefore(from)
    })
  }

  /** Resolves with whether everything before the offset is committed by now. `kept` is called when it is, however late. */
  async committed(offset: number | null, kept: () => void = () => {}): Promise<boolean> {
    if (offset === null) return false
    const committed = this.#isCommitted(offset).then(isCommitted => {
      if (isCommitted) kept()
      return isCommitted
    })
    return within(committed, COMMIT_MS_MAX, this.#clock, false)
  }

  #isCommitted(offset: number): Promise<boolean> {
    return new Promise(resolve => this.held.whenCommitted(offset, resolve))
  }
}
