import type { Topic } from '../../../shared/metadata/topic.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { Store } from '../store/store.ts'
import { type Cursor, cut, type Lane, lanesOf, type Move, moved, NO_EPOCH, rangeOf } from './cursor.ts'
import { type Budget, FetchedEvents, fetchEvents } from './fetched-events.ts'
import { mergedByTime, mergeEndOf } from './late-producers.ts'
import type { StoredCursor } from './stored-cursor.ts'
import type { TopicBarriers } from './topic-barriers.ts'
import type { Fetched } from './topic-side.ts'
import type { Event, Topics } from './topics.ts'

/** The next events of the cursor, or those of one replay. */
export type Offer = {
  readonly replay: number | null
  /** By partition. */
  readonly sources: ReadonlyMap<number, FetchedEvents>
  readonly events: readonly Event[]
  /** Only if the events must be taken in this very order. `end`: once all are taken, no event up to that time is left. */
  readonly merge?: { readonly end: number | undefined }
}

type Parts = {
  readonly store: Store
  readonly topics: Topics
  readonly cursor: StoredCursor
  readonly barriers: TopicBarriers
}

/** Fetches the events behind a queue's cursor and those of its replays, and offers them in the order in which they are to be taken. */
export class TopicReader {
  /** True: the leaders have more than the last fetch has brought. */
  hasMore = false
  /** True: no leader would wake the queue for some lanes. */
  hasUnwatchedLanes = false
  readonly #parts: Parts
  #fetched: FetchedEvents[] = []
  #topicId = ''
  #turn = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** True: it knows of events that are not taken. */
  get isBehind(): boolean {
    return this.hasMore || this.#fetched.some(({ isUsedUp }) => !isUsedUp)
  }

  forget(): void {
    this.#fetched = []
  }

  /** `isCrowded`: the jobs that wait behind a barrier must leave the space to the events that lift it. */
  async offer(topic: Topic, budget: Budget, isCrowded: boolean): Promise<Offer> {
    const { store, barriers } = this.#parts
    const cursor = this.#parts.cursor.latest
    const { image } = store.broker.clusterView
    const awaited = isCrowded && barriers.awaited.length > 0 ? barriers.awaited : null
    // New events and a replay take turns.
    const replay = ++this.#turn % 2 === 1 && awaited === null ? cursor.replays[0] : undefined
    const generation = replay?.generation ?? null
    const createdAt = [topic.rows[0]!, topic.rows.at(-1)!].map(row => image.partition(row).createdAt)
    const mergeEnd = store.rules.isOrdered && awaited === null ? mergeEndOf(createdAt) : 0
    const merges = mergeEnd > ((replay ?? cursor).mergedTo ?? 0)

    this.#fetched = this.#fetched.filter(
      ({ lane, next, isUsedUp }) =>
        topic.id === this.#topicId && !isUsedUp && rangeOf(cursor, lane)?.next === next,
    )
    const own = (): Map<number, FetchedEvents> =>
      new Map(
        this.#fetched.filter(({ lane }) => lane.replay === generation).map(one => [one.lane.partition, one]),
      )
    const lanes = lanesOf(cursor, replay !== undefined)
    const known = own()
    if (known.size === 0 || merges) {
      const wanted = lanes.filter(
        ({ partition }) => !known.has(partition) && (awaited?.includes(partition) ?? true),
      )
      await this.#fetch(topic, wanted, replay !== undefined, awaited !== null)
      this.hasMore ||= known.size > 0
    }

    const offer = { replay: generation, sources: own() }
    if (!merges) return { ...offer, events: await this.#inTurn(offer.sources, budget) }
    const { events, isAll } = await this.#merged(topic, cursor, lanes, offer.sources, budget)
    const isPast =
      (replay ?? cursor).gates.length === 0 &&
      store.queueLog.now > mergeEnd &&
      (isAll || (events[0]?.timestamp ?? 0) > mergeEnd)
    return { ...offer, events, merge: { end: isPast ? mergeEnd : undefined } }
  }

  async #inTurn(sources: Offer['sources'], budget: Budget): Promise<Event[]> {
    const left = { ...budget }
    return (await Array.fromAsync(sources.values(), source => source.peek(this.#parts.topics, left))).flat()
  }

  /** `isAll`: the partitions have no other events. */
  async #merged(
    topic: Topic,
    cursor: Cursor,
    lanes: readonly Lane[],
    sources: Offer['sources'],
    budget: Budget,
  ): Promise<{ readonly events: Event[]; readonly isAll: boolean }> {
    const { topics } = this.#parts
    if (sources.size === 0) return { events: [], isAll: false }
    // Asked after the fetch, so they cover each event that was acknowledged before a fetched one was written.
    const ends = await topics.offsetsAt(topic, 'committed')
    const heads = await Array.fromAsync(lanes, async lane => {
      const { next, end } = rangeOf(cursor, lane)!
      const source = sources.get(lane.partition)
      const events = (await source?.peek(topics, { ...budget })) ?? []
      const reached = source?.moveAfter(events.length).next ?? next
      return { events, isWhole: reached >= Math.min(end, ends[lane.partition]!) }
    })
    const merged = mergedByTime(heads)
    const isWhole = heads.every(head => head.isWhole)
    this.hasMore ||= !isWhole
    return { events: merged.slice(0, budget.events), isAll: isWhole && merged.length <= budget.events }
  }

  async #fetch(
    topic: Topic,
    lanes: readonly Lane[],
    isOfReplay: boolean,
    isRestricted: boolean,
  ): Promise<void> {
    const cursor = this.#parts.cursor.latest
    // A response has space for only some partitions, so each gets to be the first.
    const first = (this.#turn >> 1) % Math.max(1, lanes.length)
    const asked = [...lanes.slice(first), ...lanes.slice(0, first)].flatMap(lane => {
      const offset = rangeOf(cursor, lane)?.next
      const lastEpoch = isOfReplay ? NO_EPOCH : cursor.epochs[lane.partition]!
      return offset === undefined ? [] : [{ ...lane, offset, readTo: offset, lastEpoch }]
    })
    this.hasMore = false
    const results = await fetchEvents(this.#parts.store, topic, asked, !isOfReplay)

    this.#topicId = topic.id
    const others: [Lane, Fetched][] = []
    let isAnswered = false
    for (const [i, fetched] of results.entries()) {
      if (fetched === UNKNOWN) continue
      const { partition, replay, offset, lastEpoch } = asked[i]!
      const lane = { partition, replay }
      const { end } = rangeOf(cursor, lane)!
      const hasNews = fetched.next !== offset || (!isOfReplay && fetched.epoch !== lastEpoch)
      isAnswered ||= hasNews && !(isOfReplay && fetched.result === 'cut')
      if (fetched.result === 'read' && fetched.next > offset)
        this.#fetched.push(new FetchedEvents(lane, { next: offset, epoch: lastEpoch, end }, fetched))
      else if (hasNews) others.push([lane, fetched])
      this.hasMore ||= fetched.result !== 'read' && !isOfReplay
      this.hasMore ||= !isOfReplay && Math.min(fetched.next, end) < Math.min(fetched.end, end)
    }
    // The other lanes have had no turn, and only those of the cursor are woken.
    const hasOtherLanes = isRestricted || cursor.replays.length + cursor.gates.length > 0
    this.hasMore ||= hasOtherLanes && (isAnswered || isOfReplay)
    this.hasUnwatchedLanes = results.includes(UNKNOWN) || hasOtherLanes
    if (others.length > 0) await this.passOver(cursor, others)
  }

  /** Stores what the leaders have told in the place of events: a cut, a later start of the log, or an epoch. */
  async passOver(asked: Cursor, all: readonly (readonly [Lane, Fetched])[]): Promise<void> {
    const { store, barriers, cursor: stored } = this.#parts
    await barriers.loaded()
    await store.writeMany(transaction => {
      const { latest } = stored
      // The reader of parked keys changes other fields all the time.
      if (latest.next !== asked.next || latest.replays !== asked.replays) return
      const moves = all.flatMap(([lane, { result, next, epoch }]): Move[] =>
        result === 'cut' ? [] : [{ ...lane, next, epoch, isLost: result === 'deleted' }],
      )
      const cuts = all.flatMap(([{ partition, replay }, { result, next: offset, epoch }]) =>
        result === 'cut' && replay === null ? [{ partition, offset, epoch }] : [],
      )
      let cursor = moved(latest, moves)
      for (const { partition, offset, epoch } of cuts)
        cursor = cut(cursor, partition, offset, epoch, transaction.now)
      barriers.cut(transaction, cuts)
      stored.put(transaction, cursor)
    })
  }
}
