import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import { baseOffsetOf, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { nameOf, rangeText } from './ends.ts'

/** A broken producer may have written millions of them. */
const NAMED_MAX = 100

/** Names the batches of a partition whose checksum is right, and whose records cannot be read. Consumers fail at them. */
export class UnreadableBatches {
  readonly #name: string
  readonly #tell: (note: string) => void
  #count = 0

  constructor(place: TopicPartition, tell: (note: string) => void) {
    this.#name = nameOf(place)
    this.#tell = tell
  }

  name(batch: Buffer, why: string): void {
    const range = { from: baseOffsetOf(batch), to: lastOffsetOf(batch) + 1 }
    this.#count += 1
    if (this.#count <= NAMED_MAX)
      this.#tell(
        `${this.#name}: the records at ${rangeText(range)} cannot be read (${why}). The copy has their batch as the source has it`,
      )
    else if (this.#count === NAMED_MAX + 1)
      this.#tell(
        `${this.#name}: more batches cannot be read, from offset ${range.from} on. They are not named`,
      )
  }
}
