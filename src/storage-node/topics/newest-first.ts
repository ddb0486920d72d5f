import { contentBytes } from '../../shared/protocol/kafka/records.ts'
import { copyOf, sizeOf } from './partition-cursor.ts'
import type { Range } from './records-from.ts'
import type { TopicReader } from './topic-reader.ts'
import type { TopicRecord } from './topic-record.ts'

/** A step back reads about so much, of all partitions together. */
const STEP_BYTES = 8 * 1024 * 1024
const STEP_OFFSETS_MAX = 50_000
/** Memory for what is found and not given out yet. Each partition may keep one record beyond its share. */
const FOUND_BYTES = 16 * 1024 * 1024

/** A record counts as no older than so many before it. Or one with an old timestamp would hide those of its partition. */
const LOOK_BEHIND = 4

/** `time`: by which it is sorted. `later`: the records of its partition behind it that this search has passed. */
type Found = { readonly record: TopicRecord; readonly time: number; readonly later: number }

type Lane = {
  readonly partition: number
  readonly first: number
  /** All from this offset on was looked at. */
  edge: number
  /** Time of the record at the edge; nothing that is still to be found is taken for newer. */
  edgeTime: number
  /** The newest last. */
  found: Found[]
  /** The records from the edge on. */
  passed: number
}

export type NewestFirstParts = {
  readonly readerOf: (ranges: readonly Range[]) => TopicReader
  readonly isWanted: (record: TopicRecord) => boolean
  /** By partition, the record with its latest timestamp. Those behind it have arrived later, whatever theirs say. */
  readonly latest?: ReadonlyMap<number, { readonly offset: number; readonly timestamp: number }>
}

/** Reads a topic backwards: the newest of the wanted records of all partitions first, and each partition against its order. */
export class NewestFirst {
  readonly #lanes: readonly Lane[]
  readonly #parts: NewestFirstParts
  /** Offsets of one partition in the next step. */
  #step: number
  /** Records that were looked at, and the bytes of their content. */
  read = 0
  bytes = 0

  /** `wanted`: about so many records will be taken. */
  constructor(ranges: readonly Range[], wanted: number, parts: NewestFirstParts) {
    const edgeTime = Number.POSITIVE_INFINITY
    this.#lanes = ranges.map(({ partition, start, end }) => ({
      partition,
      first: start,
      edge: end,
      edgeTime,
      found: [],
      passed: 0,
    }))
    this.#parts = parts
    this.#step = Math.ceil((2 * Math.min(wanted, 100)) / ranges.length)
  }

  /** By partition, the offset before which reading goes on. */
  get next(): Map<number, number> {
    return new Map(
      this.#lanes.map(({ partition, edge, found }) => [
        partition,
        (found.at(-1)?.record.offset ?? edge - 1) + 1,
      ]),
    )
  }

  /** The records from {@link next} on. It has looked at more, which a search that goes on reads again. */
  get passed(): number {
    return this.#lanes.reduce((sum, { found, passed }) => sum + (found.at(-1)?.later ?? passed), 0)
  }

  /** All that is newer than this time was looked at; null: not known yet, or there is nothing older. */
  get backTo(): number | null {
    const time = this.#open.reduce(
      (newest, { edgeTime }) => Math.max(newest, edgeTime),
      Number.NEGATIVE_INFINITY,
    )
    return Number.isFinite(time) ? time : null
  }

  get isOver(): boolean {
    return this.#lanes.every(({ first, edge, found }) => edge <= first && found.length === 0)
  }

  get #open(): Lane[] {
    return this.#lanes.filter(({ first, edge, found }) => edge > first && found.length === 0)
  }

  /** Returns the newest record that is left. Null: {@link stepBack} must come first, or all is read. */
  take(): TopicRecord | null {
    const newest = this.#newest
    const time = newest?.found.at(-1)?.time ?? 0
    return newest === undefined || this.#open.some(({ edgeTime }) => edgeTime > time)
      ? null
      : newest.found.pop()!.record
  }

  get #newest(): Lane | undefined {
    let best: Lane | undefined
    for (const lane of this.#lanes)
      if (lane.found.length > 0 && (best === undefined || lane.found.at(-1)!.time > best.found.at(-1)!.time))
        best = lane
    return best
  }

  /** Reads further back where something newer than all that is found may lie. Yields while it works. */
  async *stepBack(): AsyncGenerator<[]> {
    const time = this.#newest?.found.at(-1)?.time ?? Number.NEGATIVE_INFINITY
    const lanes = this.#open.filter(({ edgeTime }) => edgeTime > time)
    const steps = new Map(lanes.map(lane => [lane.partition, this.#begin(lane)]))
    const share = FOUND_BYTES / this.#lanes.length
    const bytesBefore = this.bytes
    for await (const chunk of this.#parts.readerOf([...steps.values()]).read()) {
      for (const record of chunk) {
        const step = steps.get(record.partition)!
        step.recent = [...step.recent.slice(-LOOK_BEHIND), record.timestamp]
        if (record.offset < step.edge) continue
        const latest = this.#parts.latest?.get(record.partition)
        const time = Math.max(
          ...step.recent,
          latest !== undefined && record.offset > latest.offset ? latest.timestamp : -1,
        )
        this.read += 1
        this.bytes += contentBytes(record)
        step.count += 1
        step.time ??= time
        if (!this.#parts.isWanted(record)) continue
        step.found.push({ record: copyOf(record), time, later: -step.count })
        step.bytes += sizeOf(record)
        // The oldest give way, and are read again when it is their turn.
        while (step.bytes > share && step.found.length - step.dropped > 1) {
          step.bytes -= sizeOf(step.found[step.dropped]!.record)
          delete step.found[step.dropped++]
        }
      }
      yield []
    }
    for (const lane of lanes) {
      const { edge, time, found, dropped, count } = steps.get(lane.partition)!
      lane.found = found.slice(dropped).map(one => ({ ...one, later: lane.passed + count + one.later }))
      const oldest = dropped > 0 ? lane.found[0] : undefined
      lane.edge = oldest?.record.offset ?? edge
      lane.edgeTime = oldest?.time ?? time ?? lane.edgeTime
      lane.passed = oldest === undefined ? lane.passed + count : oldest.later + 1
    }
    const growth = Math.min(8, STEP_BYTES / (this.bytes - bytesBefore + 1))
    // Offsets without records, as compaction leaves them, cost nothing.
    const most = this.bytes === bytesBefore ? Number.MAX_SAFE_INTEGER : STEP_OFFSETS_MAX / lanes.length
    this.#step = Math.ceil(Math.min(this.#step * growth, most))
  }

  #begin({ partition, first, edge: end }: Lane) {
    const edge = Math.max(first, end - this.#step)
    return {
      partition,
      start: Math.max(first, edge - LOOK_BEHIND),
      edge,
      end,
      recent: [] as number[],
      count: 0,
      time: undefined as number | undefined,
      found: [] as Found[],
      bytes: 0,
      dropped: 0,
    }
  }
}
