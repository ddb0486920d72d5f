import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import { recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { type ReadRecord, recordsIn } from '../../../shared/protocol/kafka/records.ts'
import { coveredBy, rewrittenBatch } from '../../../shared/protocol/kafka/rewritten-batch.ts'
import { snapshotStartIn } from '../../../shared/protocol/kafka/scheduled-record.ts'

/** Decides which records of a schedule outlast its compaction. It holds only the keys that have a value, which a node holds too. */
export class LiveRecords {
  readonly #offsets = new Map<string, number>()
  readonly #tombstonesFrom: number
  /** A leader begins with the last snapshot, which still has the keys that were deleted from this offset on. */
  #snapshotStart = Number.POSITIVE_INFINITY

  /** `tombstonesFrom`: the time of the oldest tombstone that has to stay. */
  constructor(tombstonesFrom: number) {
    this.#tombstonesFrom = tombstonesFrom
  }

  /** Takes the batches of the log in their order. */
  async note(batch: Buffer): Promise<void> {
    for (const record of (await readable(batch)) ?? []) {
      if (record.key === null) continue
      if (record.value === null) this.#offsets.delete(record.key.toString('latin1'))
      else this.#offsets.set(record.key.toString('latin1'), record.offset)
      this.#snapshotStart = snapshotStartIn(record) ?? this.#snapshotStart
    }
  }

  /** Returns what is left of a batch that was noted; null: nothing. One whose records cannot be read stays as it is. */
  async thin(batch: Buffer): Promise<Buffer | null> {
    const live = (await readable(batch))?.filter(record => this.#stays(record))
    if (live === undefined || live.length === recordCountOf(batch)) return batch
    return live.length === 0 ? null : rewrittenBatch({ ...coveredBy(batch), mayHideMarker: false }, live)
  }

  #stays({ key, value, offset, timestamp }: ReadRecord): boolean {
    if (key === null) return true
    const latest = this.#offsets.get(key.toString('latin1'))
    if (value !== null || latest !== undefined) return latest === offset
    return timestamp >= this.#tombstonesFrom || offset >= this.#snapshotStart
  }
}

function readable(batch: Buffer): Promise<ReadRecord[] | null> {
  return decompressed(batch)
    .then(recordsIn)
    .catch(() => null)
}
