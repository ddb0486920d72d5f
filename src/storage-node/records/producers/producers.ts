import type { EndMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import { packProducers, unpackProducers } from './packed-producers.ts'
import type { Producer, ProducerBatch, SlotOwner } from './producer-table.ts'
import { BATCHES_KEPT, ProducerTable } from './producer-table.ts'

const SEQUENCE_END = 2 ** 31
/** Most producers of a table that no disk shares, as for a second reading of a log. */
const OWN_MAX = 50_000

export type ProducersParts = {
  readonly table: ProducerTable
  /** {@link SlotOwner.isBusy} */
  readonly isBusy: (id: number) => boolean
  /** Called when the next checkpoint has something to save. */
  readonly changed: () => void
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
export class Producers implements SlotOwner {
  readonly isBusy: (id: number) => boolean
  readonly #table: ProducerTable
  readonly #onChange: () => void
  /** Slots by the ids of their producers. */
  readonly #slots = new Map<number, number>()
  /** Ids of the producers that have changed, or were forgotten, since the last checkpoint. */
  #changed: number[] = []

  /** `saved`: what {@link takeChanges} has returned, in its order. */
  constructor(saved: readonly Buffer[] = [], parts: Partial<ProducersParts> = {}) {
    this.#table = parts.table ?? new ProducerTable({ max: OWN_MAX })
    this.isBusy = parts.isBusy ?? (() => false)
    this.#onChange = parts.changed ?? (() => {})
    for (const change of unpackProducers(saved)) {
      if (typeof change === 'number') this.#free(change)
      else this.#table.write(this.#slotFor(change.id), change)
    }
  }

  get count(): number {
    return this.#slots.size
  }

  get all(): Iterable<Producer> {
    return this.#slots.values().map(slot => this.#table.read(slot))
  }

  has(id: number): boolean {
    return this.#slots.has(id)
  }

  of(id: number): Producer | undefined {
    const slot = this.#slots.get(id)
    return slot === undefined ? undefined : this.#table.read(slot)
  }

  /** Returns a number that changes with each marker of this producer. */
  markersOf(id: number): number {
    return this.has(id) ? this.#table.markersOf(this.#slots.get(id)!) : 0
  }

  /** Returns what has changed since the last call, for a checkpoint. `isWhole`: everything. */
  takeChanges(isWhole: boolean): Buffer[] {
    const changed = this.#changed
    this.#changed = []
    for (const id of changed) if (this.#slots.has(id)) this.#table.mark(this.#slots.get(id)!, false)
    return packProducers(isWhole ? this.all : changed.values().map(id => this.of(id) ?? id))
  }

  /** The rules and their order are those of Kafka's `ProducerAppendInfo`. */
  judge({ producerId, producerEpoch, baseSequence, count }: BatchHeader): SequenceVerdict {
    const slot = this.#slots.get(producerId)
    // A producer that is not known may have been forgotten: it may go on with any sequence.
    if (slot === undefined) return { kind: 'next' }

    const epoch = this.#table.epochOf(slot)
    if (producerEpoch === epoch) {
      const baseOffset = this.#table.offsetOf(slot, baseSequence, sequenceAfter(baseSequence, count - 1))
      if (baseOffset !== null) return { kind: 'duplicate', baseOffset }
    }

    if (producerEpoch < epoch) return { kind: 'fenced', epoch }
    const last = producerEpoch > epoch ? null : this.#table.lastSequenceOf(slot)
    const expected = last === null ? 0 : sequenceAfter(last, 1)
    return baseSequence === expected ? { kind: 'next' } : { kind: 'outOfOrder', expected }
  }

  /** `time`: epoch milliseconds. */
  add({ producerId, producerEpoch, baseSequence, baseOffset, lastOffset }: BatchHeader, time: number): void {
    const batch = {
      firstSequence: baseSequence,
      // Not by the count of records: compaction may have removed some.
      lastSequence: sequenceAfter(baseSequence, lastOffset - baseOffset),
      baseOffset,
    }
    const slot = this.#slotFor(producerId)
    this.#table.append(slot, { id: producerId, epoch: producerEpoch, time }, batch)
    this.#note(producerId, slot)
    this.#table.touch(slot)
    this.#table.trim(time)
  }

  /** Notes the end of a transaction. Producers with an older epoch are fenced from now on. */
  ended({ producerId, producerEpoch, coordinatorEpoch }: EndMarker, time: number): void {
    const known = this.of(producerId)
    const epoch = Math.max(producerEpoch, known?.epoch ?? 0)
    const batches = known?.epoch === epoch ? known.batches : []
    this.#wrote({ id: producerId, epoch, time, batches, coordinatorEpoch })
    if (this.has(producerId)) this.#table.countMarker(this.#slots.get(producerId)!)
  }

  /** Adds what another reading of the same log has found, such as batches that were missing here. */
  merge(found: Producers): void {
    for (const other of found.all) {
      const known = this.of(other.id)
      if (known === undefined) this.#wrote(other)
      else this.#set(merged(known, other))
    }
  }

  #wrote(producer: Producer): void {
    this.#table.touch(this.#set(producer))
    this.#table.trim(producer.time)
  }

  #set(producer: Producer): number {
    const slot = this.#slotFor(producer.id)
    this.#table.write(slot, producer)
    this.#note(producer.id, slot)
    return slot
  }

  #slotFor(id: number): number {
    const known = this.#slots.get(id)
    if (known !== undefined) return known
    const slot = this.#table.take(this)
    // V8 keeps a whole number in the map itself, but one that was read as a float in memory of its own.
    this.#slots.set((id | 0) === id ? id | 0 : id, slot)
    return slot
  }

  #note(id: number, slot: number): void {
    if (this.#table.mark(slot, true)) return
    this.#changed.push(id)
    this.#onChange()
  }

  forget(id: number): void {
    this.#note(id, this.#slots.get(id)!)
    this.#free(id)
  }

  #free(id: number): void {
    const slot = this.#slots.get(id)
    if (slot !== undefined) this.#table.free(slot)
    this.#slots.delete(id)
  }

  /** Forgets the batches from this offset on: they are not in the log any more. */
  truncate(end: number): void {
    for (const producer of this.all) {
      const batches = producer.batches.filter(({ baseOffset }) => baseOffset < end)
      const firstGone = producer.batches[batches.length]
      if (firstGone === undefined) continue
      // If all known batches are cut off, the producer goes on with the sequence that the first of them had.
      if (batches.length === 0 && firstGone.firstSequence > 0) batches.push(endBefore(firstGone))
      if (batches.length === 0) this.forget(producer.id)
      else this.#set({ ...producer, batches })
    }
  }

  /** Forgets all producers: the log goes on at another offset. */
  clear(): void {
    for (const id of this.#slots.keys()) this.forget(id)
  }

  /** {@link ProducerTable.expire}, in all logs of the disk. `now`: epoch milliseconds. */
  expire(now: number): void {
    this.#table.expire(now)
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
export function sequenceAfter(sequence: number, by: number): number {
  return (sequence + by) % SEQUENCE_END
}
