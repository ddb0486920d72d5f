import { type HostedPartition, hostedOf } from './hosted-partition.ts'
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
  /** The log start offset. */
  readonly start: number
  /** The high watermark, up to which the records were counted. */
  readonly end: number
  readonly bytes: number
  readonly records: number | null
}

const LAST_TIME = 8.64e15

/** Adds up what the partitions of a topic hold. A partition is counted again only when it has changed. */
export class LeaderFigures {
  readonly #seen = new WeakMap<HostedPartition, Seen>()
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
    for (const hosted of led.map(hostedOf)) {
      const count = hosted.hasLog ? await this.#count(hosted) : 0
      records = records === null || count === null ? null : records + count
      bytes += hosted.bytes
      const time = hosted.newestTime === null ? -1 : lastWriteOf(hosted, hosted.newestTime)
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

  async #count(hosted: HostedPartition): Promise<number | null> {
    const seen = this.#seen.get(hosted)
    const { topicId, start, highWatermark: end, bytes } = hosted
    const { epoch, epochStart } = hosted.replica
    const isSame = seen?.start === start && seen.end === end && seen.bytes === bytes && seen.records !== null
    if (isSame && seen.epoch === epoch) return seen.records

    const noted = { epoch, start, end, bytes, records: null }
    this.#seen.set(hosted, noted)
    // Before this epoch another node may have led, and has counted.
    const from = seen?.epoch === epoch ? seen.end : epochStart
    const [records, added] = await Promise.all([
      hosted.countRecords(),
      end > from ? hosted.countRecords(from) : 0,
    ])
    if (end > from) this.#written.set(topicId, (this.#written.get(topicId) ?? 0) + (added ?? end - from))
    if (this.#seen.get(hosted) === noted) this.#seen.set(hosted, { ...noted, records })
    return records
  }
}

/** Returns when the last record has come. A producer may have given it any timestamp, so that counts only where its arrival is not known. */
export function lastWriteOf(hosted: Pick<LocalPartition, 'end' | 'arrivalOf'>, timestamp: number): number {
  return Math.round(hosted.arrivalOf(hosted.end - 1) ?? timestamp)
}
