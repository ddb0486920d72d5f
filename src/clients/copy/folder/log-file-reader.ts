import { copiedBatchFault } from '../../../shared/protocol/kafka/copied-batches.ts'
import { wholeBatches } from '../../../shared/protocol/kafka/fetched-batches.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_END,
  baseOffsetOf,
  batchBytes,
  lastOffsetOf,
  leaderEpochOf,
  mayBeBatch,
} from '../../../shared/protocol/kafka/record-batch.ts'
import { PIECES_BYTES_MAX } from '../../../shared/protocol/rest/copy-schemas.ts'
import type { BackupStore } from './backup-store.ts'
import type { Located } from './file-pages.ts'
import { checksumWith } from './log-file.ts'
import type { LogFile } from './manifest.ts'
import { logName } from './partition-folders.ts'

export const SCAN_BYTES = 4 * 2 ** 20

/** Where a batch begins in a file, and its first offset. */
export type Cursor = { readonly position: number; readonly offset: number }

/** The offsets from `from` up to `next`: either sound batches, or none and what is wrong there. */
export type Stretch = {
  readonly from: Cursor
  readonly next: Cursor
  readonly batches: readonly Buffer[]
  readonly damage?: string
  /** Set if this is all of a file whose batches are sound, but not those of the backup. Stretches that came before do not count. */
  readonly isForeign?: true
}

/** Reads one file of a backup, checks every batch, and finds the next sound one behind damage. */
export class LogFileReader {
  readonly #store: BackupStore
  readonly #name: string
  readonly #bytes: number
  readonly #end: number
  readonly #checksums: LogFile['checksums']
  readonly start: Cursor

  constructor(store: BackupStore, located: Located) {
    const { file, end } = located
    this.#checksums = file.checksums
    this.#store = store
    this.#name = logName(located, file)
    this.#bytes = file.bytes
    this.#end = end
    this.start = { position: 0, offset: file.base }
  }

  /** Goes by offsets, not by bytes: a run that was killed while it mended leaves a file of another length. */
  async *stretches(): AsyncGenerator<Stretch> {
    let checksum = 0
    let isSound = true
    for (let cursor = this.start; cursor.offset < this.#end;) {
      const stretch = await this.read(cursor, SCAN_BYTES)
      isSound &&= stretch.damage === undefined
      for (const batch of stretch.batches) checksum = checksumWith(batch, checksum)
      yield stretch
      cursor = stretch.next
    }
    if (isSound && checksum !== (this.#checksums?.[1] ?? checksum)) yield this.#foreign()
  }

  #foreign(): Stretch {
    return {
      from: this.start,
      next: { position: this.#bytes, offset: this.#end },
      batches: [],
      damage: `${this.#store.locate(this.#name)} has other records than were written to it, such as those of another topic`,
      isForeign: true,
    }
  }

  /** A restore looks only at the first batch: it would have written the others before it knew the checksum of all. */
  #beginsForeign([first]: readonly Buffer[]): boolean {
    return this.#checksums !== undefined && checksumWith(first!) !== this.#checksums[0]
  }

  /** Reads about `bytesMax`, and at least one batch. */
  async read(from: Cursor, bytesMax: number): Promise<Stretch> {
    const path = this.#store.locate(this.#name)
    const rest = { from, next: { position: this.#bytes, offset: this.#end }, batches: [] }
    try {
      const bytes = await this.#batchesAt(from.position, bytesMax)
      if (bytes === null) return { ...rest, damage: `${path} is missing` }
      const batches: Buffer[] = []
      let next = from
      let why = 'no whole batch begins there'
      for (const batch of wholeBatches(bytes)) {
        const fault = this.#faultOf(batch, next.offset)
        if (fault !== null) why = `the batch there is bad: ${fault}`
        if (fault !== null || next.offset >= this.#end) break
        batches.push(batch)
        next = { position: next.position + batch.length, offset: lastOffsetOf(batch) + 1 }
      }
      if (batches.length > 0)
        return from.position === 0 && this.#beginsForeign(batches) ? this.#foreign() : { from, next, batches }
      const damage = `${path} is damaged at byte ${from.position} (${why})`
      return { ...rest, next: (await this.#nextSound(from, bytes)) ?? rest.next, damage }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EIO') throw error
      // Only a small read shows how much before a bad sector is sound.
      if (bytesMax > BATCH_HEADER_BYTES) return this.read(from, BATCH_HEADER_BYTES)
      return { ...rest, damage: `${path} cannot be read from byte ${from.position} on (EIO)` }
    }
  }

  #faultOf(batch: Buffer, offset: number): string | null {
    const fault = copiedBatchFault(batch, offset)
    if (fault !== null) return fault
    if (leaderEpochOf(batch) !== 0) return 'it has a leader epoch'
    return lastOffsetOf(batch) < this.#end ? null : `it reaches beyond offset ${this.#end - 1}`
  }

  /** Null: the file is missing. */
  async #bytesAt(position: number, count: number): Promise<Buffer | null> {
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(count, this.#bytes - position)))
    const got = bytes.length === 0 ? 0 : await this.#store.read(this.#name, position, bytes)
    return got === null ? null : bytes.subarray(0, got)
  }

  /** Reads on to the end of the first batch, if that is longer than `count`. */
  async #batchesAt(position: number, count: number): Promise<Buffer | null> {
    const bytes = await this.#bytesAt(position, Math.max(count, BATCH_HEADER_BYTES))
    if (bytes === null || bytes.length < BATCH_LENGTH_END) return bytes
    const length = batchBytes(bytes)
    return length > bytes.length && length <= PIECES_BYTES_MAX ? this.#bytesAt(position, length) : bytes
  }

  /** `head`: the bytes at the damage. Null: nothing sound follows. */
  async #nextSound(damaged: Cursor, head: Buffer): Promise<Cursor | null> {
    // Mostly the header is unharmed, and says where the next batch begins.
    if (head.length >= BATCH_HEADER_BYTES && batchBytes(head) >= BATCH_HEADER_BYTES) {
      const next = { position: damaged.position + batchBytes(head), offset: lastOffsetOf(head) + 1 }
      if (next.offset > damaged.offset && (await this.#soundAt(next)) !== null) return next
    }
    for (let position = damaged.position + 1; position < this.#bytes; position += SCAN_BYTES) {
      const bytes = (await this.#bytesAt(position, SCAN_BYTES + BATCH_HEADER_BYTES)) ?? Buffer.alloc(0)
      for (let at = 0; at < SCAN_BYTES && at + BATCH_HEADER_BYTES <= bytes.length; at++) {
        if (!mayBeBatch(bytes, at) || baseOffsetOf(bytes, at) <= damaged.offset) continue
        const next = { position: position + at, offset: baseOffsetOf(bytes, at) }
        if (await this.#isInChain(next)) return next
      }
    }
    return null
  }

  async #soundAt({ position, offset }: Cursor): Promise<Buffer | null> {
    const [batch] = wholeBatches((await this.#batchesAt(position, 0)) ?? Buffer.alloc(0))
    return batch !== undefined && this.#faultOf(batch, offset) === null ? batch : null
  }

  /** No checksum covers the base offset, and a record's value may look like a batch. So what follows it has to agree. */
  async #isInChain(cursor: Cursor): Promise<boolean> {
    const batch = await this.#soundAt(cursor)
    if (batch === null) return false
    const position = cursor.position + batch.length
    const offset = lastOffsetOf(batch) + 1
    if (offset === this.#end) return position === this.#bytes
    const head = await this.#bytesAt(position, BATCH_LENGTH_END)
    return head?.length === BATCH_LENGTH_END && baseOffsetOf(head) === offset
  }
}
