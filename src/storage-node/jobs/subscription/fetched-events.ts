import { lowerBound } from '../../../shared/base/lower-bound.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { lastOffsetOf, leaderEpochOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { contentBytes } from '../../../shared/protocol/kafka/records.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { Store } from '../store/store.ts'
import type { Lane, Move } from './cursor.ts'
import type { Fetched } from './topic-side.ts'
import type { Event, Topics } from './topics.ts'

/** How much more one round takes. */
export type Budget = { events: number; bytes: number }

/** One round takes no more. */
export const ROUND = { events: 500, bytes: 256 * 1024 }

/** `readTo`: the queue has read so far, and `lastEpoch` is that of the record before. */
type Asked = {
  readonly partition: number
  readonly offset: number
  readonly readTo: number
  readonly lastEpoch: number
}

/** `wantsWake`: a leader that has nothing more wakes the subscription when it has. */
export function fetchEvents(
  { broker, queueLog }: Store,
  topic: Topic,
  asked: readonly Asked[],
  wantsWake: boolean,
): Promise<(Fetched | typeof UNKNOWN)[]> {
  const { image, brokerId } = broker.clusterView
  const items = asked.map(one => ({
    ...one,
    topicId: topic.id,
    leaderEpoch: image.partition(topic.rows[one.partition]!).leaderEpoch,
  }))
  return broker.peerClient.askLeaders(items, {
    message: messages.fetchEvents,
    requestOf: partitions => ({
      topicId: topic.id,
      schedule: queueLog.hosted.topicId,
      wakes: wantsWake ? brokerId : -1,
      partitions,
    }),
    resultsOf: ({ partitions }) => partitions.map(one => (one.result === 'unknown' ? UNKNOWN : one)),
    ifDeleted: UNKNOWN,
    timeoutMs: 0,
    isPartial: true,
  })
}

/** What one fetch has brought for a lane. A batch stays open until its last event is taken, so a large one is decompressed once. */
export class FetchedEvents {
  readonly lane: Lane
  /** Where the lane has to be for these events to be its next. */
  next: number
  #epoch: number
  readonly #end: Pick<Move, 'next' | 'epoch'>
  readonly #isWhole: boolean
  readonly #batches: Buffer[]
  #opened: { readonly events: Iterator<Event>; readonly epoch: number } | null = null
  readonly #ahead: { readonly event: Event; readonly epoch: number }[] = []

  /** `epoch`: that of the lane. `end`: it may not read further. */
  constructor(
    lane: Lane,
    range: { next: number; epoch: number; end: number },
    { batches, next, epoch }: Fetched,
  ) {
    this.lane = lane
    this.next = range.next
    this.#epoch = range.epoch
    this.#isWhole = next <= range.end
    this.#end = { next: Math.min(next, range.end), epoch }
    this.#batches = [...batches]
  }

  get isUsedUp(): boolean {
    return this.next >= this.#end.next
  }

  has(offset: number): boolean {
    return this.next <= offset && offset < this.#end.next
  }

  /** For a reader that stores no epochs. */
  skipTo(offset: number): void {
    this.next = offset
    this.#ahead.splice(
      0,
      lowerBound(this.#ahead.length, i => this.#ahead[i]!.event.offset < offset),
    )
  }

  /** Resolves with the next events, which stay until {@link took}. */
  async peek(topics: Topics, budget: Budget): Promise<Event[]> {
    const events: Event[] = []
    while (budget.events > 0 && budget.bytes > 0) {
      if (events.length === this.#ahead.length && !this.#readOn()) {
        const batch = this.#batches.shift()
        if (batch === undefined) break
        if (lastOffsetOf(batch) < this.next) continue
        const all = await topics.open(batch, this.lane.partition)
        this.#opened = { events: all[Symbol.iterator](), epoch: leaderEpochOf(batch) }
        continue
      }
      const { event } = this.#ahead[events.length]!
      events.push(event)
      budget.events -= 1
      budget.bytes -= contentBytes(event)
    }
    return events
  }

  /** Returns false at the end of the open batch. */
  #readOn(): boolean {
    while (this.#opened !== null) {
      const { done, value: event } = this.#opened.events.next()
      if (done || event.offset >= this.#end.next) this.#opened = null
      // A batch that nobody has checked may repeat an offset.
      else if (event.offset >= this.next && event.offset > (this.#ahead.at(-1)?.event.offset ?? -1)) {
        this.#ahead.push({ event, epoch: this.#opened.epoch })
        return true
      }
    }
    return false
  }

  /** Returns where the lane is after so many of its events. */
  moveAfter(count: number): Move {
    const last = this.#ahead[count - 1]
    const epoch = last?.epoch ?? this.#epoch
    const isEnd = count === this.#ahead.length && this.#opened === null && this.#batches.length === 0
    if (isEnd) return { ...this.lane, next: this.#end.next, epoch: this.#isWhole ? this.#end.epoch : epoch }
    return { ...this.lane, next: last === undefined ? this.next : last.event.offset + 1, epoch }
  }

  took(count: number): void {
    const { next, epoch } = this.moveAfter(count)
    this.next = next
    this.#epoch = epoch
    this.#ahead.splice(0, count)
  }
}
