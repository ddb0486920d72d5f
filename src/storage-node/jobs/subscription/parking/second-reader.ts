import { DmqError } from 'dmq-wire/base/errors'
import { DEAD_MAX } from 'dmq-wire/rest/job-limits'
import { sleep } from '../../../../shared/io/clock.ts'
import { nextTurn } from '../../../../shared/io/in-steps.ts'
import type { Topic } from '../../../../shared/metadata/topic.ts'
import { UNKNOWN } from '../../../broker/peer-client.ts'
import { type BackgroundTask, LOOK_MS } from '../../log/background-task.ts'
import { runsLow } from '../../rules/keys/parking.ts'
import type { Store } from '../../store/store.ts'
import { NO_EPOCH } from '../cursor.ts'
import { hashOfKey, jobsOf, parkingKeyOf, selectionOf } from '../event-job.ts'
import { FetchedEvents, fetchEvents, ROUND } from '../fetched-events.ts'
import type { StoredCursor } from '../stored-cursor.ts'
import type { TopicReader } from '../topic-reader.ts'
import type { Event, Topics } from '../topics.ts'
import type { ParkedKey, ParkedKeys } from './parked-keys.ts'
import { type Found, refill } from './refill.ts'
import { nextToServe, type Span, spanFrom } from './spans.ts'

/** What is left of so many fetches is kept for so long, since a batch may have the events of many refills. */
const KEPT = { fetches: 8, ms: 60_000 }
const RETRY_MS = 250
const KEYS_PER_PAUSE_MS = 500
const DONE = Number.POSITIVE_INFINITY

type Parts = {
  readonly store: Store
  readonly topics: Topics
  readonly cursor: StoredCursor
  readonly parked: ParkedKeys
  readonly firstReader: TopicReader
  readonly freeCapacity: (rows: number) => Promise<void>
}

/** Goes back in the topic for the parked keys whose jobs run low. */
export class SecondReader {
  /** What it waits for; null: nothing. */
  fault: string | null = null
  readonly task: BackgroundTask
  readonly #parts: Parts
  /** The last one that was used comes last. */
  #fetched: FetchedEvents[] = []
  #fetchedIn = ''
  #usedAt = 0
  #passes = 0
  /** The passes in a row that have got nowhere. */
  #failures = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.task = parts.store.task(parts.store.broker.clock, () => this.#run())
  }

  /** Called after each transaction. */
  written(): void {
    const { store, parked } = this.#parts
    const changed = store.keys.lanes?.changedParked
    if (changed === undefined || changed.size === 0) return
    const { parking } = parked
    if (changed.values().some(lane => lane.parked > 0 && runsLow(parking, lane))) void this.task.run()
    changed.clear()
  }

  async #run(): Promise<number> {
    const { store, cursor, parked } = this.#parts
    const { clock } = store.broker
    if (clock.monotonic() - this.#usedAt >= KEPT.ms) this.#fetched = []
    try {
      const topic = store.table.count('parked') > 0 ? await cursor.follow() : null
      if (topic === null) {
        this.fault = null
        this.#fetched = []
        return DONE
      }
      await parked.ready()
      if (store.broker.writeFault !== null || store.table.count('failed') >= DEAD_MAX) return LOOK_MS
      const wanting = this.#wanting()
      const target = nextToServe(wanting)
      if (target === undefined) return KEPT.ms
      const hasMoved = await this.#serve(topic, target.span, target.next).finally(
        () => (this.#usedAt = clock.monotonic()),
      )
      this.fault = null
      // A partition without a leader must not hold up the keys of the others.
      for (const { span, key } of hasMoved ? [] : wanting)
        if (span.partition === target.span.partition) key.servedAt = this.#passes
      this.#failures = hasMoved ? 0 : this.#failures + 1
      if (this.#failures >= topic.rows.length) return RETRY_MS
      await nextTurn(clock)
      void this.task.run()
      return DONE
    } catch (error) {
      this.#fetched = []
      if (!(error instanceof DmqError)) throw error
      this.fault = error.message
      return RETRY_MS
    }
  }

  #wanting(): { span: Span; next: number; servedAt: number; key: ParkedKey }[] {
    const { parked } = this.#parts
    const { parking } = parked
    const wanting = []
    for (const [keyHash, key] of parked.all)
      if (runsLow(parking, parked.laneOf(keyHash)))
        wanting.push({ span: key.spans[0]!, next: key.next, servedAt: key.servedAt, key })
    return wanting
  }

  /** Resolves with whether the key has got further. */
  async #serve(topic: Topic, target: Span, from: number): Promise<boolean> {
    const { store, topics, cursor, parked, freeCapacity } = this.#parts
    const { cuts } = parked
    const servedAt = ++this.#passes
    const source = await this.#sourceAt(topic, target, from)
    if (typeof source === 'boolean') return source
    const events = await source.peek(topics, { events: ROUND.events, bytes: ROUND.bytes })
    const { lastTurn: serialMax } = await store.counters()
    const all = await this.#foundAmong(topic, target, events)
    // Behind the target's range, an event whose key cannot be told may be one that the cursor has made a job.
    const doubtful = all.find(({ event, keyHash }) => keyHash === null && event.offset > target.last)
    const end = doubtful?.event.offset ?? source.moveAfter(events.length).next
    const found = all.filter(({ event }) => event.offset < end)
    if (store.capacity() < found.length) await freeCapacity(found.length)

    const isCurrent = (): boolean =>
      parked.cuts === cuts && cursor.latest.parkedBefore === undefined && cursor.latest.topicId === topic.id
    const pass = { target, from, end, found, serialMax, servedAt }
    const reached = await store.writeMany(transaction =>
      isCurrent() ? refill(transaction, cursor, parked, { ...pass, capacity: store.capacity() }) : from,
    )
    source.skipTo(reached)
    // Or a reader that is faster than the replicas would pile up batches.
    await store.caughtUp()
    // A pass looks at every parked key. One that a full node has cut short must not come again for each job that gives way.
    const pauseMs = Math.floor(parked.all.size / KEYS_PER_PAUSE_MS)
    if (pauseMs > 0 && reached < end && store.capacity() < ROUND.events)
      await sleep(store.broker.clock, pauseMs)
    return reached > from
  }

  async #foundAmong(topic: Topic, origin: Span, events: readonly Event[]): Promise<Found[]> {
    const { topics, parked } = this.#parts
    // Only these need be decoded.
    const own = origin.keyBy === '' ? events.filter(({ key }) => parked.all.has(hashOfKey(key))) : events
    const jobs = await jobsOf(topics, topic, own, selectionOf(origin))
    return own.flatMap((event, i) => {
      const job = jobs[i]!
      return job === null ? [] : [{ event, job, keyHash: parkingKeyOf(origin, event, job) }]
    })
  }

  /** Resolves with the events from an offset on. If there are none, it says whether it has stored why. */
  async #sourceAt(topic: Topic, { partition }: Span, offset: number): Promise<FetchedEvents | boolean> {
    const { store, cursor, parked, firstReader } = this.#parts
    const fetchedIn = `${topic.id} ${parked.cuts}`
    if (fetchedIn !== this.#fetchedIn) this.#fetched = []
    this.#fetchedIn = fetchedIn
    let source = this.#fetched.findLast(one => one.lane.partition === partition && one.has(offset))
    if (source === undefined) {
      const asked = cursor.latest
      const lane = { partition, replay: null }
      const readTo = asked.next[partition]!
      const lastEpoch = asked.epochs[partition]!
      const [fetched = UNKNOWN] = await fetchEvents(
        store,
        topic,
        [{ partition, offset, readTo, lastEpoch }],
        false,
      )
      if (fetched === UNKNOWN) return false
      if (fetched.result === 'cut') await firstReader.passOver(asked, [[lane, fetched]])
      if (fetched.result === 'deleted') await this.#skipDeleted(topic, partition, fetched.next)
      if (fetched.result !== 'read' || fetched.next <= offset) return fetched.result === 'deleted'
      source = new FetchedEvents(lane, { next: offset, epoch: NO_EPOCH, end: readTo }, fetched)
    }
    source.skipTo(offset)
    this.#fetched = [...this.#fetched.filter(one => one !== source && !one.isUsedUp), source].slice(
      -KEPT.fetches,
    )
    return source
  }

  /** `start`: where the log of the partition begins now. */
  #skipDeleted(topic: Topic, partition: number, start: number): Promise<void> {
    const { cursor, parked } = this.#parts
    function rest(span: Span): Span | null {
      const after = span.partition === partition ? spanFrom(span, start) : span
      return after === span ? span : after && { ...after, hasGap: true }
    }
    return parked.rewrite(
      rest,
      () => cursor.latest.topicId === topic.id && cursor.latest.parkedBefore === undefined,
      true,
    )
  }
}
