import { type HeldPartition, heldOf } from './held-partition.ts'
import type { LocalPartition } from './local-partition.ts'

export type Figures = {
  readonly led: number
  readonly bytes: number
  readonly records: number | null
  /** Records that were committed under this node's lead. It only grows, so that any number of askers can take differences. */
  readonly written: number
  /** Bytes of records that clients have fetched from this node, as a leader or a follower. It only grows, too. */
  readonly readBytes: number
  readonly lastRecordAt: number | null
}

type Seen = {
  readonly epoch: number
  readonly start: number
  readonly end: number
  readonly bytes: number
  readonly records: number | null
}

const LAST_TIME = 8.64e15

/** Adds up what the partitions of a topic hold. A partition is counted anew only when it has changed. */
export class LedFigures {
  readonly #seen = new WeakMap<HeldPartition, Seen>()
  /** By topic id. */
  readonly #written = new Map<string, number>()
  readonly #readBytes = new Map<string, number>()

  countFetched(topicId: string, bytes: number): void {
    this.#readBytes.set(topicId, (this.#readBytes.get(topicId) ?? 0) + bytes)
  }

  wasFetched(topicId: string): boolean {
    return this.#readBytes.has(topicId)
  }

  /** `led`: the partitions of one topic that this node leads. */
  async of(topicId: string, led: readonly LocalPartition[]): Promise<Figures> {
    let bytes = 0
    let newest = -1
    let records: number | null = 0
    for (const held of led.map(heldOf)) {
      const count = held.hasLog ? await this.#count(held) : 0
      records = records === null || count === null ? null : records + count
      bytes += held.bytes
      const time = held.newestTime === null ? -1 : lastWriteOf(held, held.newestTime)
      if (time <= LAST_TIME) newest = Math.max(newest, time)
    }
    const written = this.#written.get(topicId) ?? 0
    const readBytes = this.#readBytes.get(topicId) ?? 0
    return { led: led.length, bytes, records, written, readBytes, lastRecordAt: newest < 0 ? null : newest }
  }

  /** Forgets the topics that are gone. */
  keep(exists: (topicId: string) => boolean): void {
    for (const counters of [this.#written, this.#readBytes])
      for (const topicId of counters.keys()) if (!exists(topicId)) counters.delete(topicId)
  }

  async #count(held: HeldPartition): Promise<number | null> {
    const seen = this.#seen.get(held)
    const { topicId, start, highWatermark: end, bytes } = held
    const { epoch, epochStart } = held.replica
    const isSame = seen?.start === start && seen.end === end && seen.bytes === bytes && seen.records !== null
    if (isSame && seen.epoch === epoch) return seen.records

    const noted = { epoch, start, end, bytes, records: null }
    this.#seen.set(held, noted)
    // Before this epoch another node may have led, and has counted.
    const from = seen?.epoch === epoch ? seen.end : epochStart
    const [records, added] = await Promise.all([
      held.countRecords(),
      end > from ? held.countRecords(from) : 0,
    ])
    if (end > from) this.#written.set(topicId, (this.#written.get(topicId) ?? 0) + (added ?? end - from))
    if (this.#seen.get(held) === noted) this.#seen.set(held, { ...noted, records })
    return records
  }
}

/** Returns when the last record has come. A producer may have given it any timestamp, so that counts only where its arrival is not known. */
export function lastWriteOf(held: Pick<LocalPartition, 'end' | 'arrivalOf'>, timestamp: number): number {
  return Math.round(held.arrivalOf(held.end - 1) ?? timestamp)
}
