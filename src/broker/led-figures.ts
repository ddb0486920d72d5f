import type { HeldPartition } from './held-partition.ts'

export type Figures = {
  readonly led: number
  readonly bytes: number
  readonly records: number | null
  /** Offsets that were committed under this node's lead. It only grows, so that any number of askers can take differences. */
  readonly written: number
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

  /** `led`: the partitions of one topic that this node leads. */
  async of(topicId: string, led: readonly HeldPartition[]): Promise<Figures> {
    let [bytes, newest] = [0, -1]
    let records: number | null = 0
    for (const held of led) {
      const count = held.hasLog || this.#seen.has(held) ? await this.#count(held) : this.#note(held, 0)
      records = records === null || count === null ? null : records + count
      bytes += held.bytes
      const time = held.newestTime ?? -1
      if (time <= LAST_TIME) newest = Math.max(newest, time)
    }
    const written = this.#written.get(topicId) ?? 0
    return { led: led.length, bytes, records, written, lastRecordAt: newest < 0 ? null : newest }
  }

  /** Forgets the topics that are gone. */
  keep(exists: (topicId: string) => boolean): void {
    for (const topicId of this.#written.keys()) if (!exists(topicId)) this.#written.delete(topicId)
  }

  async #count(held: HeldPartition): Promise<number | null> {
    const seen = this.#seen.get(held)
    const { start, highWatermark: end, bytes } = held
    const isSame = seen?.start === start && seen.end === end && seen.bytes === bytes && seen.records !== null
    if (isSame && seen.epoch === held.replica.epoch) return seen.records
    this.#note(held, null)
    const noted = this.#seen.get(held)!
    const records = await held.countRecords()
    if (this.#seen.get(held) === noted) this.#seen.set(held, { ...noted, records })
    return records
  }

  #note(held: HeldPartition, records: number | null): number | null {
    const { topicId, start, highWatermark: end, bytes } = held
    const { epoch } = held.replica
    const seen = this.#seen.get(held)
    // Under another epoch, another node may have led meanwhile, and has counted.
    if (seen?.epoch === epoch && end > seen.end)
      this.#written.set(topicId, (this.#written.get(topicId) ?? 0) + end - seen.end)
    this.#seen.set(held, { epoch, start, end, bytes, records })
    return records
  }
}
