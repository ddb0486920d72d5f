import { decompressed } from '../../protocol/kafka/compression.ts'
import { headerOf, isControl } from '../../protocol/kafka/record-batch.ts'
import { contentBytes, type ReadRecord, recordsIn } from '../../protocol/kafka/records.ts'
import {
  type Covered,
  coveredBy,
  rewrittenBatch,
  thinnedBatch,
} from '../../protocol/kafka/rewritten-batch.ts'

/** Maximum memory for keys, in bytes. Records whose keys do not fit are compacted the next time. */
const KEY_BYTES_MAX = 64 * 1024 * 1024
/** Bytes that a key takes in memory, beside its own. */
const KEY_OVERHEAD = 100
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
  /** Begins another log. Tombstones and markers have stayed long enough before the offset `outlived`. */
  begin(outlived: number): Promise<void>
  /** First step: learns the keys of all batches, in their order. False: there is no memory for more keys, and later records stay as they are. */
  learn(batches: readonly OldBatch[]): Promise<boolean>
  /** Second step: takes the same batches again. Resolves with the new batches that are complete so far. */
  rewrite(batches: readonly OldBatch[]): Promise<Uint8Array[]>
  /** Resolves with the new batches that are left. */
  finish(): Promise<Uint8Array[]>
  /** Frees its memory, until another log begins. */
  end(): void
}

export type RewriterLimits = { readonly keyBytesMax: number; readonly batchBytes: number }

type Open = { readonly covered: Covered; readonly records: ReadRecord[]; bytes: number }

export class RecordRewriter implements Rewriter {
  /** The offset of the newest record of each key. */
  #newest = new Map<string, number>()
  #keyBytes = 0
  #outlived = 0
  /** The new batch that is being filled. Batches that follow each other become one, as long as that is not too large. */
  #open: Open | null = null

  readonly #limits: RewriterLimits

  constructor(limits: RewriterLimits = { keyBytesMax: KEY_BYTES_MAX, batchBytes: BATCH_BYTES }) {
    this.#limits = limits
  }

  async begin(outlived: number): Promise<void> {
    this.end()
    this.#outlived = outlived
  }

  end(): void {
    this.#newest = new Map()
    this.#keyBytes = 0
    this.#open = null
  }

  async learn(batches: readonly OldBatch[]): Promise<boolean> {
    for (const batch of batches)
      for (const { key, offset } of (await countingRecords(batch)) ?? []) {
        if (key === null) continue
        const name = key.toString('latin1')
        if (!this.#newest.has(name)) this.#keyBytes += name.length + KEY_OVERHEAD
        this.#newest.set(name, offset)
      }
    return this.#keyBytes <= this.#limits.keyBytesMax
  }

  async rewrite(batches: readonly OldBatch[]): Promise<Uint8Array[]> {
    const done: Uint8Array[] = []
    for (const batch of batches) done.push(...(await this.#take(batch)))
    return done
  }

  async #take(old: OldBatch): Promise<Uint8Array[]> {
    const batch = bufferOf(old)
    const next = coveredBy(batch)
    const records = await countingRecords(old)
    // The keys of an unreadable batch are unknown. Any later tombstone may be for one of them, so all later tombstones stay.
    // So do markers: the batch may be part of a transaction.
    if (records === null) this.#outlived = 0
    const isMarker = isControl(batch)
    const markerStays = isMarker && (old.keepsHeader || next.base >= this.#outlived)
    if (records === null || markerStays) return [...(await this.finish()), batch]

    const needed = records.filter(record => this.#isNeeded(record))
    if (old.keepsHeader) return [...(await this.finish()), await thinnedBatch(batch, needed)]

    // Such a batch has one time for all its records, so it is joined with no other.
    if (next.hasAppendTime === true && needed.length > 0)
      return [...(await this.finish()), await rewrittenBatch(next, needed)]

    next.hasAppendTime = false
    next.mayHideMarker ||= isMarker
    const bytes = needed.reduce((sum, record) => sum + RECORD_OVERHEAD + contentBytes(record), 0)
    const done = this.#hasSpace(next, bytes) ? [] : await this.finish()
    this.#add(next, needed, bytes)
    return done
  }

  #hasSpace(next: Covered, bytes: number): boolean {
    const open = this.#open
    return open !== null && open.bytes + bytes <= this.#limits.batchBytes && follows(next, open.covered)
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
    if ((this.#newest.get(key.toString('latin1')) ?? -1) > offset) return false
    return value !== null || offset >= this.#outlived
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
