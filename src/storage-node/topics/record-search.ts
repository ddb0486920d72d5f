import { DmqError } from 'dmq-wire/base/errors'
import type { ReadingLine, ReadLine } from 'dmq-wire/rest/record-schemas'
import type { Clock } from '../../shared/io/clock.ts'
import { contentBytes } from '../../shared/protocol/kafka/records.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import { newestRanges } from './newest.ts'
import type { Decode } from './record-decoder.ts'
import { recordLine } from './record-lines.ts'
import { type From, type Range, rangesFrom } from './records-from.ts'
import { TopicReader } from './topic-reader.ts'
import type { TopicRecord } from './topic-record.ts'

/** Interval in which the client is told that reading goes on, while nothing is found. */
const SIGN_MS = 2_000

export type Search = {
  readonly client: LeaderClient
  readonly topic: string
  readonly partitions: readonly number[]
  readonly from: From
  /** It goes on with what comes. */
  readonly isLive: boolean
  /** The partitions are all that the topic has, so a live search takes in new ones. */
  readonly isWhole?: boolean
  readonly isWanted: (record: TopicRecord) => boolean
  readonly decode?: Decode | undefined
  /** Left out: the line has the whole record. */
  readonly contentMax?: number | undefined
}

/** Reading ends after so many records that were found, bytes of content that were looked at, or milliseconds. */
export type Budget = { readonly records: number; readonly bytes: number; readonly ms: number }

/** Finds records of a topic, within a budget, and tells where another search can go on. */
export class RecordSearch {
  readonly #search: Search
  readonly #budget: Budget
  readonly #clock: Clock
  /** The time of the first record, or of the first wait for new ones: however little time there is, a search that goes on gets further. */
  #began: number | null = null
  #reader: TopicReader | null = null
  #read = 0
  #found = 0
  #bytes = 0

  constructor(search: Search, budget: Budget) {
    this.#search = search
    this.#budget = budget
    this.#clock = search.client.broker.clock
    // The newest records are looked for before there is anything to go on from.
    if (search.from.kind === 'newest') this.#began = this.#clock.monotonic()
  }

  /** Yields the place where reading begins, then records and signs of life, and at last why it ended. */
  async *lines(left?: AbortSignal): AsyncGenerator<readonly ReadLine[]> {
    let saidAt = this.#clock.monotonic()
    let isPlaceTold = false

    try {
      for await (const chunk of this.#chunks()) {
        if (left?.aborted) return
        const { found, rest } = this.#look(chunk)
        const spent = this.#spent
        const mustSay = isPlaceTold !== (this.#reader !== null) || this.#clock.monotonic() - saidAt > SIGN_MS
        isPlaceTold = this.#reader !== null

        if (found.length > 0) yield found.map(record => recordLine(record, this.#search.contentMax))
        if (spent !== null) return yield [this.#state(spent, rest)]
        if (mustSay) yield [this.#state('reading')]
        if (mustSay || found.length > 0) saidAt = this.#clock.monotonic()

        // The node has other things to do as well.
        await new Promise<void>(resolve => this.#clock.afterPending(resolve))
      }
      yield [this.#state('end')]
    } catch (error) {
      if (!(error instanceof DmqError)) throw error
      yield [{ error: { code: error.code, message: error.message } }]
    }
  }

  /** Looks at records until the budget is spent. Returns those that are wanted, and the rest. */
  #look(chunk: readonly TopicRecord[]): { found: TopicRecord[]; rest: readonly TopicRecord[] } {
    const found: TopicRecord[] = []
    if (chunk.length > 0) this.#began ??= this.#clock.monotonic()
    for (const [i, record] of chunk.entries()) {
      if (this.#read > 0 && this.#spent !== null) return { found, rest: chunk.slice(i) }
      this.#read += 1
      this.#bytes += contentBytes(record)
      if (!this.#search.isWanted(record)) continue
      this.#found += 1
      found.push(record)
    }
    return { found, rest: [] }
  }

  /** The limit that the search has reached (`limit`: the number of records); null: none. */
  get #spent(): 'limit' | 'bytes' | 'time' | null {
    if (this.#found >= this.#budget.records) return 'limit'
    if (this.#bytes >= this.#budget.bytes) return 'bytes'
    const now = this.#clock.monotonic()
    return now - (this.#began ?? now) >= this.#budget.ms ? 'time' : null
  }

  /** `rest`: records that were read, but not looked at. */
  #state(state: ReadingLine['state'], rest: readonly TopicRecord[] = []): ReadingLine {
    const { next, topicId, deleted } = this.#reader ?? {}
    if (next === undefined) return { state, read: this.#read }
    for (const { partition, offset } of rest.toReversed()) next.set(partition, offset)
    return {
      state,
      read: this.#read,
      ...(deleted && { deleted }),
      ...(state === 'reading' &&
        topicId !== undefined && { topicId, partitions: this.#partitionsOf(topicId) }),
      next: Array.from(next, ([partition, offset]) => `${partition}:${offset}`).join(','),
    }
  }

  #partitionsOf(topicId: string): number {
    return this.#search.client.broker.clusterView.image.topicById(topicId)?.rows.length ?? 0
  }

  async *#chunks(): AsyncGenerator<readonly TopicRecord[]> {
    const { isLive } = this.#search
    const reader = this.#readerOf(yield* this.#ranges())
    this.#reader = reader
    yield []
    yield* reader.read()
    if (!isLive) return
    this.#began ??= this.#clock.monotonic()
    yield* reader.follow(this.#search.isWhole)
  }

  #readerOf(ranges: readonly Range[]): TopicReader {
    return new TopicReader(this.#search.client, this.#search.topic, ranges, this.#search.decode)
  }

  async *#ranges(): AsyncGenerator<[], readonly Range[]> {
    const { client, topic, partitions, from, isLive, isWanted } = this.#search
    // A search that goes on needs no leader to begin: maybe it goes on because a leader is gone.
    if (isLive && from.kind === 'offsets')
      return partitions.map(partition => {
        const start = from.by.get(partition) ?? 0
        return { partition, start, end: start }
      })
    if (from.kind !== 'newest') return rangesFrom(client, topic, partitions, from)
    const rangesBack = (count: number) => rangesFrom(client, topic, partitions, { kind: 'newest', count })
    const readerOf = (ranges: readonly Range[]) => this.#readerOf(ranges)
    return yield* newestRanges(from.count, { rangesBack, readerOf, isWanted })
  }
}
