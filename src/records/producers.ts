import type { EndMarker } from '../protocol/kafka/end-marker.ts'
import type { BatchHeader } from '../protocol/kafka/record-batch.ts'

/** Number of batches that are remembered for each producer: clients have no more under way. Kafka's number. */
export const BATCHES_KEPT = 5
/** A producer that wrote nothing for this long is forgotten: one day, as in Kafka. */
export const EXPIRY_MS = 24 * 3_600_000
/**
 * Maximum number of producers that are remembered. If there are more, clients take a new id for every run. Those that wrote longest ago are forgotten
 * first.
 */
const PRODUCERS_MAX = 10_000
const SEQUENCE_END = 2 ** 31

export type ProducerBatch = {
  readonly firstSequence: number
  readonly lastSequence: number
  readonly baseOffset: number
}

/** One producer: its epoch, when it wrote last (epoch milliseconds), and its newest batches, oldest first. */
export type Producer = {
  readonly id: number
  readonly epoch: number
  readonly time: number
  /** Empty: nothing was written in this epoch but the end of a transaction. */
  readonly batches: readonly ProducerBatch[]
  /** The coordinator's epoch in the last marker; left out: there was none. */
  readonly coordinatorEpoch?: number
}

export type SequenceVerdict =
  | { readonly kind: 'next' }
  /** The batch is in the log already, from this offset on. */
  | { readonly kind: 'duplicate'; readonly baseOffset: number }
  /** The producer has written with this newer epoch. */
  | { readonly kind: 'fenced'; readonly epoch: number }
  | { readonly kind: 'outOfOrder'; readonly expected: number }

/**
 * The newest batches of each idempotent producer in one log, so that a batch that is sent again is not written again (KIP-98). They include all
 * admitted batches, durable or not.
 */
export class Producers {
  readonly #producers = new Map<number, Producer>()

  constructor(known: readonly Producer[] = []) {
    for (const producer of known) this.#producers.set(producer.id, producer)
  }

  get count(): number {
    return this.#producers.size
  }

  get all(): Iterable<Producer> {
    return this.#producers.values()
  }

  of(id: number): Producer | undefined {
    return this.#producers.get(id)
  }

  /** The rules and their order are those of Kafka's `ProducerAppendInfo`. */
  judge({ producerId, producerEpoch, baseSequence, count }: BatchHeader): SequenceVerdict {
    const known = this.#producers.get(producerId)
    // A producer that is not known may have been forgotten: it may go on with any sequence.
    if (known === undefined) return { kind: 'next' }

    const lastSequence = sequenceAfter(baseSequence, count - 1)
    if (producerEpoch === known.epoch) {
      const same = known.batches.find(
        batch => batch.firstSequence === baseSequence && batch.lastSequence === lastSequence,
      )
      if (same !== undefined) return { kind: 'duplicate', baseOffset: same.baseOffset }
    }

    if (producerEpoch < known.epoch) return { kind: 'fenced', epoch: known.epoch }
    const last = producerEpoch > known.epoch ? undefined : known.batches.at(-1)
    const expected = last === undefined ? 0 : sequenceAfter(last.lastSequence, 1)
    return baseSequence === expected ? { kind: 'next' } : { kind: 'outOfOrder', expected }
  }

  /** `time`: epoch milliseconds. */
  add({ producerId, producerEpoch, baseSequence, baseOffset, lastOffset }: BatchHeader, time: number): void {
    const known = this.#producers.get(producerId)
    const earlier = known?.epoch === producerEpoch ? known.batches.slice(1 - BATCHES_KEPT) : []
    const batch = {
      firstSequence: baseSequence,
      // Not by the count of records: compaction may have removed some.
      lastSequence: sequenceAfter(baseSequence, lastOffset - baseOffset),
      baseOffset,
    }
    this.#set({ ...known, id: producerId, epoch: producerEpoch, time, batches: [...earlier, batch] })
  }

  /** Notes the end of a transaction. Producers with an older epoch are fenced from now on. */
  ended({ producerId, producerEpoch, coordinatorEpoch }: EndMarker, time: number): void {
    const known = this.#producers.get(producerId)
    const epoch = Math.max(producerEpoch, known?.epoch ?? 0)
    const batches = known?.epoch === epoch ? known.batches : []
    this.#set({ id: producerId, epoch, time, batches, coordinatorEpoch })
  }

  /** Adds what another reading of the same log has found, such as batches that were missing here. */
  merge(found: Producers): void {
    for (const other of found.all) {
      const known = this.#producers.get(other.id)
      if (known === undefined) this.#set(other)
      else this.#producers.set(other.id, merged(known, other))
    }
  }

  #set(producer: Producer): void {
    // Deleted first: a map keeps the order of insertion, so the first is the one that wrote longest ago.
    this.#producers.delete(producer.id)
    this.#producers.set(producer.id, producer)
    if (this.#producers.size > PRODUCERS_MAX) this.#producers.delete(this.#producers.keys().next().value!)
  }

  /** Forgets the batches from this offset on: they are not in the log any more. */
  truncate(end: number): void {
    for (const [id, producer] of this.#producers) {
      const batches = producer.batches.filter(({ baseOffset }) => baseOffset < end)
      const firstGone = producer.batches[batches.length]
      if (firstGone === undefined) continue
      // If all known batches are cut off, the producer goes on with the sequence that the first of them had.
      if (batches.length === 0 && firstGone.firstSequence > 0) batches.push(endBefore(firstGone))
      if (batches.length === 0) this.#producers.delete(id)
      else this.#producers.set(id, { ...producer, batches })
    }
  }

  /** Forgets all producers: the log goes on at another offset. */
  clear(): void {
    this.#producers.clear()
  }

  /** Forgets producers that wrote nothing for `idleMs`. `now`: epoch milliseconds. */
  expire(now: number, idleMs = EXPIRY_MS): void {
    for (const { id, time } of this.#producers.values()) {
      if (now - time <= idleMs) return
      this.#producers.delete(id)
    }
  }
}

function merged(known: Producer, other: Producer): Producer {
  const epoch = Math.max(known.epoch, other.epoch)
  const all = [known, other].flatMap(one => (one.epoch === epoch ? one.batches : []))
  const distinct = new Map(all.map(batch => [batch.baseOffset, batch])).values()
  const batches = [...distinct].sort((a, b) => a.baseOffset - b.baseOffset).slice(-BATCHES_KEPT)
  const coordinatorEpoch = Math.max(known.coordinatorEpoch ?? -1, other.coordinatorEpoch ?? -1)
  return { ...known, epoch, batches, ...(coordinatorEpoch < 0 ? {} : { coordinatorEpoch }) }
}

/** Stands for the batches before this one. Only their last sequence is known, and no batch that is sent again is taken for one of them. */
function endBefore({ firstSequence }: ProducerBatch): ProducerBatch {
  return { firstSequence: -1, lastSequence: firstSequence - 1, baseOffset: -1 }
}

/** Adds to a sequence. The largest number is followed by 0. */
function sequenceAfter(sequence: number, by: number): number {
  return (sequence + by) % SEQUENCE_END
}
