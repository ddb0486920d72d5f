import type { AbortedFrom } from '../../shared/protocol/kafka/fetched-batches.ts'
import { seenBatches, wholeBatches } from '../../shared/protocol/kafka/fetched-batches.ts'
import { headerOf, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { contentBytes } from '../../shared/protocol/kafka/records.ts'
import type { Range } from './records-from.ts'
import { jsonOf, recordsToShow, type TopicRecord } from './topic-record.ts'

/** `isSeen`: consumers see its records. */
type Batch = { readonly bytes: Buffer; readonly isSeen: boolean }

/** Memory of a record beside its content. */
const RECORD_OVERHEAD = 200

/**
 * A reader's place in one partition, and what is in memory from there on. A batch is opened when its records are next. Until then the time of the first
 * one is enough, and a batch tells it without being opened.
 */
export class PartitionCursor {
  readonly partition: number
  /** Reading ends here; infinity: it waits for more. */
  end: number
  /** Offset of the record that comes next, or of a gap before it. */
  next: number
  /** A request to the leader is under way. */
  isAsked = false
  /** The next record is the oldest of all partitions. Its batch is kept, whatever its size. */
  isWanted = false
  /** The leader could not read its records for the last answer. */
  isUnreadable = false
  /** The last answer had no batch: maybe the next one is larger than what was asked for. */
  wasEmpty = false
  #batches: Batch[] = []
  #batchBytes = 0
  #records: TopicRecord[] = []
  #recordBytes = 0
  #taken = 0
  /** Offset and time of what comes after the opened records. */
  #after: { readonly offset: number; readonly time: number | undefined }

  constructor({ partition, start, end }: Range) {
    this.partition = partition
    this.next = start
    this.end = end
    this.#after = { offset: start, time: undefined }
  }

  /** The record that comes next, if it is opened. */
  get first(): TopicRecord | undefined {
    return this.#records[this.#taken]
  }

  /** Time of the next record; undefined: nobody knows yet, or there is none. */
  get time(): number | undefined {
    return this.next >= this.end || this.isAsked ? undefined : (this.first?.timestamp ?? this.#after.time)
  }

  get hasBatch(): boolean {
    return this.#batches.length > 0
  }

  get needsMore(): boolean {
    const isHere = this.first !== undefined || this.hasBatch
    return !isHere && !this.isAsked && this.next < this.end && (this.isWanted || this.time === undefined)
  }

  /** Bytes that are in memory. */
  get bytes(): number {
    return this.#batchBytes + this.#recordBytes
  }

  take(): TopicRecord {
    const record = this.#records[this.#taken++]!
    this.next = this.first?.offset ?? this.#after.offset
    if (this.first === undefined) this.#show([])
    return record
  }

  #show(records: TopicRecord[]): void {
    this.#records = records
    this.#recordBytes = records.reduce((sum, record) => sum + sizeOf(record), 0)
    this.#taken = 0
  }

  /** Takes batches as a consumer of committed records gets them. It keeps as many as `bytesMax` allows; the others come again. */
  receive(answer: Buffer, aborted: readonly AbortedFrom[], bytesMax: number): void {
    const all = [...wholeBatches(answer)]
    this.wasEmpty = all.length === 0
    if (this.wasEmpty) return

    const seen = new Set(seenBatches(all, aborted))
    let left = bytesMax
    const tooMany = all.findIndex((bytes, i) => {
      left -= bytes.length
      return left < 0 && !(this.isWanted && i === 0)
    })
    const kept = tooMany < 0 ? all : all.slice(0, tooMany)

    // Copies, where not all is kept: they would hold the whole answer in memory.
    this.#batches = kept.map(bytes => ({
      bytes: tooMany < 0 ? bytes : Buffer.from(bytes),
      isSeen: seen.has(bytes),
    }))
    this.#batchBytes = kept.reduce((sum, { length }) => sum + length, 0)
    this.#after = { offset: this.next, time: headerOf(all[0]!).baseTimestamp }
  }

  /** Opens the next batch. It keeps as many records as `bytesMax` allows, and at least one; for the others the batch is opened again. */
  async open(bytesMax: number): Promise<void> {
    const { bytes, isSeen } = this.#batches[0]!
    const records: TopicRecord[] = []
    let left = bytesMax
    let rest: TopicRecord | undefined
    for (const record of isSeen ? await recordsToShow(bytes, this.partition) : []) {
      if (record.offset < this.next) continue
      if (record.offset >= this.end) break
      rest = left <= 0 ? record : undefined
      if (rest !== undefined) break
      records.push(record)
      left -= sizeOf(record)
    }

    this.isWanted = false
    if (rest === undefined) this.#drop(1)
    else if (bytes.length > bytesMax) this.#drop(this.#batches.length)
    this.#show(rest === undefined ? records : records.map(copyOf))

    const coming = this.#batches[0]
    this.#after =
      rest === undefined
        ? { offset: lastOffsetOf(bytes) + 1, time: coming && headerOf(coming.bytes).baseTimestamp }
        : { offset: rest.offset, time: rest.timestamp }
    this.next = this.first?.offset ?? this.#after.offset
  }

  #drop(count: number): void {
    for (const { bytes } of this.#batches.splice(0, count)) this.#batchBytes -= bytes.length
  }
}

/** Returns the memory that a record takes. */
export function sizeOf(record: TopicRecord): number {
  const decoded = (jsonOf(record, 'key')?.length ?? 0) + (jsonOf(record, 'value')?.length ?? 0)
  return RECORD_OVERHEAD + contentBytes(record) + decoded
}

/** Returns the same record without the batch in which it lies. */
export function copyOf(record: TopicRecord): TopicRecord {
  const copy = (bytes: Buffer | null): Buffer | null => bytes && Buffer.from(bytes)
  const headers = record.headers.map(({ name, value }) => ({ name, value: copy(value) }))
  return { ...record, key: copy(record.key), value: copy(record.value), headers }
}
