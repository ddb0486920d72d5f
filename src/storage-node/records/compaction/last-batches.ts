import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import { isControl } from '../../../shared/protocol/kafka/record-batch.ts'
import type { Producers } from '../producers/producers.ts'

/** Offsets of a producer's last batch of records, and of its last marker. */
type Last = { records?: number; marker?: number }

/**
 * Chooses the batches whose headers must outlast a compaction. A replica that copies the log learns from them the
 * epoch of each live producer, its sequences, and the epoch of its coordinator.
 */
export class LastBatches {
  readonly #producers: Producers
  /** The last batches among those that are compacted now. Later batches of the log may still be truncated. */
  readonly #last = new Map<number, Last>()

  constructor(producers: Producers) {
    this.#producers = producers
  }

  /** Notes a batch that was not compacted before. */
  note(batch: Buffer, { producerId, baseOffset }: BatchHeader): void {
    if (!this.#producers.has(producerId)) return
    const last = this.#last.get(producerId) ?? {}
    last[kindOf(batch)] = baseOffset
    this.#last.set(producerId, last)
  }

  has(batch: Buffer, { producerId, baseOffset }: BatchHeader): boolean {
    const producer = this.#producers.of(producerId)
    if (producer === undefined) return false
    if (baseOffset >= (this.#last.get(producerId)?.[kindOf(batch)] ?? 0)) return true
    return producer.batches.some(known => known.baseOffset === baseOffset)
  }
}

function kindOf(batch: Buffer): keyof Last {
  return isControl(batch) ? 'marker' : 'records'
}
