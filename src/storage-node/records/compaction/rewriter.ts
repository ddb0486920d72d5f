import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import {
  baseOffsetOf,
  headerOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  NO_PRODUCER,
} from '../../../shared/protocol/kafka/record-batch.ts'
import { contentBytes, type ReadRecord, recordsIn } from '../../../shared/protocol/kafka/records.ts'
import {
  type Covered,
  coveredBy,
  rewrittenBatch,
  thinnedBatch,
} from '../../../shared/protocol/kafka/rewritten-batch.ts'
import type { Gap } from '../gaps.ts'
import { KeyTable } from './key-table.ts'

/** Memory for keys, in bytes, unless a pass names another amount. It holds five million. */
export const KEY_BYTES = 112 * 1024 * 1024
/** Bytes that a record takes in memory, beside its content. */
const RECORD_OVERHEAD = 100
/** Maximum bytes of records in a joined batch. Readers refuse to decompress very large batches. */
const BATCH_BYTES = 256 * 1024

/** A batch of a log. */
export type OldBatch = {
  readonly bytes: Uint8Array
  /** It was written in a transaction that was aborted, and its records do not count. */
  readonly isAborted: boolean
  /** It is one of the last batches of a live producer. It is not joined with others, and stays even if it is empty. */
  readonly keepsHeader: boolean
}

/**
 * Compacts the batches of one log at a time: only the newest record of each key stays. That keeps a core busy, so a storage node does it in a thread
 * of its own.
 */
export type Rewriter = {
  /** Begins another log. */
  begin(pass: PassFacts): Promise<void>
  /** First step: learns the keys of the new batches, in their order, until there is no memory for more. */
  learn(batches: readonly OldBatch[]): Promise<Learned>
  /** True if a rewrite would remove something from these batches. */
  changes(batches: readonly OldBatch[]): Promise<boolean>
  /** Takes batches that follow each other. Resolves with the new batches that are complete so far. */
  rewrite(batches: readonly OldBatch[]): Promise<Uint8Array[]>
  /** Resolves with the new batches that are left. */
  finish(): Promise<Uint8Array[]>
  /** Resolves with the offset of the first batch that could not be read; infinite: there was none. */
  unreadable(): Promise<number>
  /** Frees its memory, until another log begins. */
  end(): void
}

export type PassFacts = {
  /** The offsets whose keys are to be learned. */
  readonly dirty: Gap
  /** Tombstones and markers before this offset have stayed long enough. */
  readonly outlived: number
  /** Memory for keys. */
  readonly keyBytes: number
  /** {@link CompactedPart.unreadable} */
  readonly unreadable: number
}

/** `count`: how many of the batches were learned. `tombstones`: the offsets of all tombstones and markers so far; null: there are none. */
export type Learned = { readonly count: number; readonly tombstones: Gap | null }

type Open = { readonly covered: Covered; readonly records: ReadRecord[]; bytes: number }

export class RecordRewriter implements Rewriter {
  #newest = new KeyTable(0, 0, 0)
  #outlived = 0
  #unreadable = Number.POSITIVE_INFINITY
  /** Batches from this offset on were not learned, and stay as they are. */
  #learnedEnd = 0
  #tombstones: Gap | null = null
  /** The new batch that is being filled. Batches that follow each other become one, as long as that is not too large. */
  #open: Open | null = null

  readonly #batchBytes: number

  constructor(batchBytes = BATCH_BYTES) {
    this.#batchBytes = batchBytes
  }

  async begin({ dirty, outlived, keyBytes, unreadable }: PassFacts): Promise<void> {
    this.end()
    this.#newest = new KeyTable(dirty.to - dirty.from, keyBytes, dirty.from)
    this.#outlived = outlived
    this.#unreadable = unreadable
    this.#learnedEnd = dirty.from
  }

  end(): void {
    this.#newest.free()
    this.#newest = new KeyTable(0, 0, 0)
    this.#tombstones = null
    this.#open = null
  }

  async learn(batches: readonly OldBatch[]): Promise<Learned> {
    let count = 0
    while (count < batches.length && (await this.#learn(batches[count]!))) count += 1
    return { count, tombstones: this.#tombstones }
  }

  /** False: its keys do not fit. */
  async #learn(old: OldBatch): Promise<boolean> {
    const batch = bufferOf(old)
    const base = baseOffsetOf(batch)
    const last = lastOffsetOf(batch)
    const records = (await this.#recordsOf(old)) ?? []
    if (!this.#newest.hasSpace(records.length, last)) {
      if (!this.#newest.isEmpty) return false
      // Every pass gets on by one batch at least.
      this.#newest = new KeyTable(records.length, Number.POSITIVE_INFINITY, base)
    }
    for (const { key, offset } of records)
      if (key !== null && offset >= this.#learnedEnd) this.#newest.set(key, offset)
    if (isControl(batch) || records.some(({ value }) => value === null))
      this.#tombstones = { from: this.#tombstones?.from ?? base, to: last + 1 }
    this.#learnedEnd = last + 1
    return true
  }

  async changes(batches: readonly OldBatch[]): Promise<boolean> {
    for (const old of batches) {
      const records = await this.#recordsToJudge(old)
      if (records === null) continue
      const batch = bufferOf(old)
      // Records of a transaction must count without their marker, which goes later.
      const isOfProducer =
        isTransactional(batch) ||
        (records.length === 0 && headerOf(batch).producerId !== NO_PRODUCER && !old.keepsHeader)
      if (isOfProducer || !records.every(record => this.#isNeeded(record))) return true
    }
    return false
  }

  async unreadable(): Promise<number> {
    return this.#unreadable
  }

  /** Returns the records that count. Null: the batch stays as it is. */
  async #recordsToJudge(old: OldBatch): Promise<ReadRecord[] | null> {
    const batch = bufferOf(old)
    const base = baseOffsetOf(batch)
    const markerStays = isControl(batch) && (old.keepsHeader || !this.#hasOutlived(base))
    return markerStays || base >= this.#learnedEnd ? null : this.#recordsOf(old)
  }

  async #recordsOf(old: OldBatch): Promise<ReadRecord[] | null> {
    const records = await countingRecords(old)
    if (records === null) this.#unreadable = Math.min(this.#unreadable, baseOffsetOf(bufferOf(old)))
    return records
  }

  #hasOutlived(offset: number): boolean {
    return offset < Math.min(this.#outlived, this.#unreadable)
  }

  async rewrite(batches: readonly OldBatch[]): Promise<Uint8Array[]> {
    const done: Uint8Array[] = []
    for (const batch of batches) done.push(...(await this.#take(batch)))
    return done
  }

  async #take(old: OldBatch): Promise<Uint8Array[]> {
    const batch = bufferOf(old)
    const next = coveredBy(batch)
    const records = await this.#recordsToJudge(old)
    if (records === null) return [...(await this.finish()), batch]

    const needed = records.filter(record => this.#isNeeded(record))
    if (old.keepsHeader) return [...(await this.finish()), await thinnedBatch(batch, needed)]

    // Such a batch has one time for all its records, so it is joined with no other.
    if (next.hasAppendTime === true && needed.length > 0)
      return [...(await this.finish()), await rewrittenBatch(next, needed)]

    next.hasAppendTime = false
    next.mayHideMarker ||= isControl(batch)
    const bytes = needed.reduce((sum, record) => sum + RECORD_OVERHEAD + contentBytes(record), 0)
    const done = this.#hasSpace(next, bytes) ? [] : await this.finish()
    this.#add(next, needed, bytes)
    return done
  }

  #hasSpace(next: Covered, bytes: number): boolean {
    const open = this.#open
    return open !== null && open.bytes + bytes <= this.#batchBytes && follows(next, open.covered)
  }

  #add(next: Covered, needed: readonly ReadRecord[], bytes: number): void {
    this.#open ??= { covered: next, records: [], bytes: 0 }
    const { covered, records } = this.#open
    covered.last = next.last
    covered.latest = Math.max(covered.latest, next.latest)
    covered.codec = next.codec || covered.codec
    covered.mayHideMarker ||= next.mayHideMarker
    for (const record of needed) records.push(record)
    this.#open.bytes += bytes
  }

  async finish(): Promise<Uint8Array[]> {
    const open = this.#open
    this.#open = null
    return open === null ? [] : [await rewrittenBatch(open.covered, open.records)]
  }

  /** True if the record stays. One without a key always does: no newer record can replace it. */
  #isNeeded({ key, value, offset }: ReadRecord): boolean {
    if (key === null) return true
    if (this.#newest.get(key) > offset) return false
    return value !== null || !this.#hasOutlived(offset)
  }
}

/** Makes a `Buffer` again: bytes from another thread are a plain `Uint8Array`. */
function bufferOf({ bytes }: Pick<OldBatch, 'bytes'>): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Returns the records that are neither aborted nor markers. Null: the batch cannot be read, as it may hold any bytes. It stays as it is. */
async function countingRecords(old: OldBatch): Promise<ReadRecord[] | null> {
  const batch = bufferOf(old)
  if (isControl(batch) || old.isAborted) return []
  const records = await decompressed(batch).then(recordsIn, () => [])
  const isReadable =
    records.length === headerOf(batch).count &&
    records.every(({ timestamp }) => Number.isSafeInteger(timestamp))
  return isReadable ? records : null
}

/** True if the batch can be joined to the one before. Offsets in a batch are 32 bits wide. */
function follows(next: Covered, { base, last, leaderEpoch }: Covered): boolean {
  return next.base === last + 1 && next.leaderEpoch === leaderEpoch && next.last - base < 2 ** 31
}
