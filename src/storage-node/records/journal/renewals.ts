import type { PartitionLog } from '../partition-log.ts'
import { isPassing } from '../patience.ts'
import type { Journal } from './journal.ts'

/**
 * A journal file that does not fill ends after this time. So a quiet node has little to read after a crash.
 */
const FILE_MS_MAX = 600_000

export type RenewalsParts = {
  readonly journal: Pick<Journal, 'renew'>
  /** Least time between two renewals. */
  readonly apartMs: number
  /** Epoch milliseconds. */
  readonly now: () => number
  /** Called with the sequence of the first new journal file. */
  readonly renewed: (part: number) => void
}

/**
 * Decides when the journal goes on in new files. Records stay in its files until they are written over, which may be
 * never. So it is renewed soon after any of those was deleted.
 */
export class Renewals {
  readonly #parts: RenewalsParts
  /** The first offset of each log that the files may have. */
  readonly #firstOffsets = new Map<PartitionLog, number>()
  #hasDeleted = false
  #renewedAt = Number.NEGATIVE_INFINITY
  /** The journal file that is being written, and since when; null: none has an entry. */
  #currentFile: { readonly sequence: number; readonly since: number } | null = null
  #renewing: Promise<void> | null = null

  constructor(parts: RenewalsParts) {
    this.#parts = parts
  }

  wroteTo(sequence: number): void {
    if (this.#currentFile?.sequence !== sequence) this.#currentFile = { sequence, since: this.#parts.now() }
  }

  wrote(log: PartitionLog, offset: number): void {
    if (offset < (this.#firstOffsets.get(log) ?? Number.POSITIVE_INFINITY))
      this.#firstOffsets.set(log, offset)
  }

  /** Notes that records of a log before this offset were deleted; left out: the whole log. */
  deleted(log: PartitionLog, before = Number.POSITIVE_INFINITY): void {
    this.#hasDeleted ||= (this.#firstOffsets.get(log) ?? before) < before
    if (log.isDeleted) this.#firstOffsets.delete(log)
  }

  /** Renews the journal if that is due. Never rejects for lack of space: the next look tries again. */
  runDueWork(): Promise<void> {
    const { now, apartMs } = this.#parts
    // The clock may have been set back.
    const isOld = this.#currentFile !== null && Math.abs(now() - this.#currentFile.since) >= FILE_MS_MAX
    const isDue = isOld || (this.#hasDeleted && Math.abs(now() - this.#renewedAt) >= apartMs)
    if (isDue)
      this.#renewing ??= this.#renew().finally(() => {
        this.#renewing = null
      })
    return this.#renewing ?? Promise.resolve()
  }

  async #renew(): Promise<void> {
    const { journal, now, renewed } = this.#parts
    const part = await journal.renew().catch(error => (isPassing(error) ? null : Promise.reject(error)))
    if (part === null) return
    this.#firstOffsets.clear()
    this.#hasDeleted = false
    this.#renewedAt = now()
    this.#currentFile = null
    renewed(part)
  }
}
