import type { Image } from '../../../shared/metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import type { LedTopics } from '../../../shared/protocol/rest/figure-schemas.ts'
import type { Flow, Round, TopicSize } from './round.ts'
import { NO_ROUND } from './round.ts'

const TOPICS_PER_STEP = 5_000
/** Rates follow a change within about this time, and do not jump with each batch. */
const SMOOTH_MS = 3_000

export type TopicReport = { readonly brokerId: number; readonly led: LedTopics | null }
/** Counters of a topic at a broker, or their growth. */
type Traffic = { written: number; readBytes: number }
type Sum = { led: number; bytes: number; records: number | null; grown: Traffic; lastRecordAt: number | null }
type Tally = Pick<Round, 'cluster' | 'brokers' | 'topics'>

/** Adds up what the leaders say of each topic, and turns their counters into rates. */
export class TopicTally {
  /** The last counters of each broker that were not 0, by topic id. */
  readonly #counters = new Map<number, Map<string, Traffic>>()
  /** A broker that is away still holds what it held. */
  readonly #bytes = new Map<number, number>()
  #last: Tally = NO_ROUND
  #lastAt: number | null = null;

  /** `now`: on the monotonic clock. */
  *add(image: Image, reports: readonly TopicReport[], now: number): Generator<void, Tally> {
    const ms = now - (this.#lastAt ?? now)
    const sums = new Map<string, Sum>()
    const brokers = new Map<number, Flow>()
    const all = noTraffic()
    for (const { brokerId, led } of reports) {
      if (led === null) continue
      const { topics, bytes } = led
      const grown = yield* this.#addReport(image, brokerId, topics, sums)
      brokers.set(brokerId, flowOf(this.#last.brokers.get(brokerId), grown, ms, bytes))
      addTo(all, grown)
      this.#bytes.set(brokerId, bytes)
    }
    for (const byBroker of [this.#counters, this.#bytes])
      for (const id of byBroker.keys()) if (image.broker(id) === undefined) byBroker.delete(id)
    const allBytes = this.#bytes.values().reduce((sum, bytes) => sum + bytes, 0)

    const topics = new Map<string, TopicSize>()
    for (const [id, { led, bytes, grown, records, lastRecordAt }] of sums) {
      if (led !== image.topicById(id)?.rows.length) continue
      topics.set(id, { ...flowOf(this.#last.topics.get(id), grown, ms, bytes), records, lastRecordAt })
      if (topics.size % TOPICS_PER_STEP === 0) yield
    }
    const cluster = flowOf(this.#last.cluster, all, ms, brokers.size === 0 ? null : allBytes)
    this.#lastAt = now
    this.#last = { cluster, brokers, topics }
    return this.#last
  }

  /** Returns the broker's traffic since its last report, without that of groups and transactions, which no user has written. */
  *#addReport(
    image: Image,
    brokerId: number,
    topics: LedTopics['topics'],
    sums: Map<string, Sum>,
  ): Generator<void, Traffic> {
    const before = this.#counters.get(brokerId)
    // A topic of which it leads nothing for a while keeps its counter.
    const counters = new Map([...(before ?? [])].filter(([id]) => image.topicById(id) !== undefined))
    const all = noTraffic()
    for (const [
      i,
      { topic, led, bytes, records, written, readBytes = 0, lastRecordAt },
    ] of topics.entries()) {
      if (i % TOPICS_PER_STEP === 0) yield
      const id = image.topic(topic)?.id
      if (id === undefined) continue
      const now = { written, readBytes }
      const grown = before === undefined ? noTraffic() : growthOf(before.get(id) ?? noTraffic(), now)
      if (written > 0 || readBytes > 0 || counters.has(id)) counters.set(id, now)
      if (!INTERNAL_TOPICS.has(topic)) addTo(all, grown)
      const sum = sums.get(id) ?? { led: 0, bytes: 0, records: 0, grown: noTraffic(), lastRecordAt: null }
      sums.set(id, sum)
      sum.led += led
      sum.bytes += bytes
      addTo(sum.grown, grown)
      sum.records = sum.records === null || records === null ? null : sum.records + records
      if (lastRecordAt !== null) sum.lastRecordAt = Math.max(sum.lastRecordAt ?? 0, lastRecordAt)
    }
    this.#counters.set(brokerId, counters)
    return all
  }
}

function noTraffic(): Traffic {
  return { written: 0, readBytes: 0 }
}

function addTo(sum: Traffic, { written, readBytes }: Traffic): void {
  sum.written += written
  sum.readBytes += readBytes
}

/** A node that has started again counts from 0. */
function growthOf(before: Traffic, now: Traffic): Traffic {
  return {
    written: Math.max(0, now.written - before.written),
    readBytes: Math.max(0, now.readBytes - before.readBytes),
  }
}

/** `before` is undefined for a new topic, whose first records count as any others. */
function flowOf(before: Flow | undefined, grown: Traffic, ms: number, bytes: number | null): Flow {
  const written = (before?.written ?? 0) + grown.written
  const readBytes = (before?.readBytes ?? 0) + grown.readBytes
  if ((before === undefined && written === 0) || ms <= 0) return { written, readBytes, rate: null, bytes }
  const now = (1_000 * grown.written) / ms
  const kept = before?.rate == null ? 0 : Math.exp(-ms / SMOOTH_MS)
  const rate = kept * (before?.rate ?? 0) + (1 - kept) * now
  return { written, readBytes, rate: grown.written === 0 && rate < 0.1 ? 0 : rate, bytes }
}
