import { messageOf } from 'dmq-wire/base/errors'
import type { Chunk, Decoder } from './codecs/chunks.ts'
import { lz4Chunks } from './codecs/lz4-chunks.ts'
import { snappyChunks } from './codecs/snappy-chunks.ts'
import { gzipChunks, zstdChunks } from './codecs/zlib-chunks.ts'
import { CODECS } from './compression.ts'
import { BATCH_HEADER_BYTES, codecOf, recordCountOf } from './record-batch.ts'
import { MalformedRecords, RecordScanner, type RecordVisitor } from './record-scanner.ts'

/** A megabyte of zstd can stand for 30 GB. No consumer would read that, and checking it would take a core for half a minute. */
export const DECOMPRESSED_BYTES_MAX = 2 ** 30

/** Work is counted in decompressed bytes. This much takes a few milliseconds. */
const WORK_PER_TURN = 2 * 1024 * 1024
const WORK_PER_RECORD = 64
const WORK_PER_CHUNK = 2_048
const PLAIN_CHUNK_BYTES = 256 * 1024

const DECODERS: readonly Decoder[] = [plainChunks, gzipChunks, snappyChunks, lz4Chunks, zstdChunks]

function* plainChunks(records: Buffer): Generator<Chunk, void> {
  for (let at = 0; at < records.length; at += PLAIN_CHUNK_BYTES)
    yield records.subarray(at, at + PLAIN_CHUNK_BYTES)
}

/** Why the records of a batch cannot be read. `wellFormed`: the number of records before the fault. */
export type ContentFault = {
  readonly message: string
  readonly wellFormed: number
  readonly isTooLarge?: true
}

/** The work that is left before a caller should let others have the event loop. One serves all batches of a request. */
export class Turn {
  left: number

  constructor(work = WORK_PER_TURN) {
    this.left = work
  }
}

/** Keys and values that were not compressed are passed over at no cost. */
export function workOnPlain(records: number): number {
  return WORK_PER_CHUNK + WORK_PER_RECORD * records
}

/** Reads through the records of one batch, compressed or not, in steps and in constant memory. */
export class BatchScan {
  /** Undefined until the scan is over; null: all records are well-formed. */
  fault: ContentFault | null | undefined
  readonly #codec: number
  readonly #chunks: Generator<Chunk, void>
  readonly #scanner: RecordScanner
  #inThread: (() => Promise<Buffer>) | undefined
  /** What another thread has decompressed, and is not scanned yet. */
  #backlog: Generator<Chunk, void> | undefined
  #bytes = 0

  /** `batch` has a whole header, and a known codec. */
  constructor(batch: Buffer, visit: RecordVisitor) {
    this.#codec = codecOf(batch)
    this.#chunks = DECODERS[this.#codec]!(batch.subarray(BATCH_HEADER_BYTES))
    this.#scanner = new RecordScanner(recordCountOf(batch), visit)
  }

  /** Goes on as far as the turn allows. Returns whether the scan is over. */
  advance(turn: Turn): boolean {
    try {
      while (this.fault === undefined && this.#inThread === undefined && turn.left > 0)
        turn.left -= this.#step()
    } catch (error) {
      this.#fail(error)
    }
    return this.fault !== undefined
  }

  /** Runs to the end. `pause` is awaited between turns. */
  async finish(turn: Turn, pause: () => Promise<void> | void): Promise<ContentFault | null> {
    while (!this.advance(turn)) {
      if (this.#inThread === undefined) await pause()
      else
        try {
          this.#backlog = plainChunks(await this.#inThread())
        } catch (error) {
          this.#fail(error)
        }
      this.#inThread = undefined
      turn.left = WORK_PER_TURN
    }
    return this.fault!
  }

  /** Frees the memory of the codec. */
  close(): void {
    this.#chunks.return()
  }

  /** Returns the work that it has done. */
  #step(): number {
    const chunk = this.#backlog?.next().value ?? this.#chunks.next().value
    const { count } = this.#scanner
    if (chunk === undefined) {
      this.#scanner.end()
      this.fault = null
      return 0
    }
    if (typeof chunk === 'function') {
      this.#inThread = chunk
      return 0
    }

    this.#bytes += chunk.length
    this.#scanner.push(chunk)
    if (this.#codec !== 0 && this.#bytes > DECOMPRESSED_BYTES_MAX) {
      const message = `the batch decompresses to more than ${DECOMPRESSED_BYTES_MAX} bytes, which is the limit. Send smaller batches`
      this.fault = { message, wellFormed: this.#scanner.count, isTooLarge: true }
      this.close()
    }
    return workOnPlain(this.#scanner.count - count) + (this.#codec && chunk.length)
  }

  #fail(error: unknown): void {
    const codec = Object.keys(CODECS)[this.#codec]
    this.fault = {
      message:
        error instanceof MalformedRecords
          ? error.message
          : `the batch cannot be decompressed with ${codec}: ${messageOf(error)}`,
      wellFormed: this.#scanner.count,
    }
    this.close()
  }
}

/** Returns why consumers cannot read the records of a stored batch; null: they can. `pause` is awaited between the turns of a large one. */
export async function batchContentFault(
  batch: Buffer,
  pause: () => Promise<void> | void = () => {},
): Promise<ContentFault | null> {
  if (codecOf(batch) >= DECODERS.length)
    return { message: `the batch has the unknown codec ${codecOf(batch)}`, wellFormed: 0 }
  // Compaction and copies leave batches without records, which consumers do not open.
  if (recordCountOf(batch) === 0) return null
  return new BatchScan(batch, () => {}).finish(new Turn(), pause)
}
