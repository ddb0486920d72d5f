import { DmqError, nullIfRefused } from 'dmq-wire/base/errors'
import { DEAD_MAX, READY_MAX } from 'dmq-wire/rest/job-limits'
import type { SubscriptionRules } from '../../../shared/metadata/share-config.ts'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { CommittedCursor, CursorFacts } from '../../../shared/protocol/peers/subscription-messages.ts'
import { type BackgroundTask, LOOK_MS } from '../log/background-task.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { wasSent } from '../migration/records/old-job.ts'
import { type OldRecords, oldRecordsAt } from '../migration/records/old-records.ts'
import { readCapacityOf } from '../rules/keys/parking.ts'
import type { Status } from '../rules/status.ts'
import { MARKS } from '../rules/table/turn.ts'
import { carryOut, jobIn } from '../store/changes/steps.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import { storeRetried } from './add-event.ts'
import { isBefore, leftOf, moved, NO_EPOCH, neededFrom } from './cursor.ts'
import { type EventJob, jobsOf, selectionOf } from './event-job.ts'
import { ROUND } from './fetched-events.ts'
import { ParkedKeys } from './parking/parked-keys.ts'
import { SecondReader } from './parking/second-reader.ts'
import { takeEvents } from './round.ts'
import { StoredCursor } from './stored-cursor.ts'
import type { TopicBarriers } from './topic-barriers.ts'
import { type Offer, TopicReader } from './topic-reader.ts'
import type { Event, Topics } from './topics.ts'

/** A reader that has paused goes on when there is space for so many jobs. */
const RESUMES_AT = 200
/** While it takes over from a share group, a queue parks no keys. So many of its jobs may wait for their keys then. */
const TAKE_OVER_MAX = 100_000
const RETRY_MS = 250
/** A wake may be lost. */
const POLL_MS = 10_000
const DECODE_AGAIN_MS = 5_000
const DONE = Number.POSITIVE_INFINITY

export type SubscriptionParts = {
  readonly topics: Topics
  readonly freeCapacity: (rows: number) => Promise<void>
}

/** Makes a job of each event of a queue's topic. It reads also while there is no worker, until enough jobs wait. */
export class Subscription {
  readonly store: Store
  readonly topics: Topics
  readonly barriers: TopicBarriers
  readonly cursor: StoredCursor
  readonly parked: ParkedKeys
  readonly #freeCapacity: SubscriptionParts['freeCapacity']
  readonly #task: BackgroundTask
  readonly #reader: TopicReader
  readonly #secondReader: SecondReader
  #stop: Pick<CursorFacts, 'stoppedBy' | 'fault'> | 'ready' | null = null
  #tookAt = 0
  #hadParked = false
  #layout = ''

  constructor(store: Store, barriers: TopicBarriers, { topics, freeCapacity }: SubscriptionParts) {
    this.store = store
    this.topics = topics
    this.barriers = barriers
    this.cursor = new StoredCursor(store, topics)
    this.#reader = new TopicReader({ store, topics, barriers, cursor: this.cursor })
    this.parked = new ParkedKeys(store, this.cursor)
    const { cursor, parked } = this
    this.#secondReader = new SecondReader({
      store,
      topics,
      cursor,
      parked,
      freeCapacity,
      firstReader: this.#reader,
    })
    this.#freeCapacity = freeCapacity
    this.#task = store.task(store.broker.clock, () => this.#run())
    this.metadataChanged()
  }

  /** Resolves when the events that the topic has now are read, or some of them are jobs. */
  async look(): Promise<void> {
    this.#reader.hasMore = true
    await this.#task.run()
    if (this.store.table.count('parked') > 0) await this.#secondReader.task.run()
  }

  /** A partition that is new, or has another leader, wakes nobody. */
  metadataChanged(): void {
    const { rules, target, broker } = this.store
    if (rules.subscription === null) return
    const epochs = Array.from(target?.rows ?? [], row => broker.clusterView.image.partition(row).leaderEpoch)
    const layout = JSON.stringify([rules.subscription, target?.id, target?.modifiedAt, epochs])
    if (layout !== this.#layout) void this.look()
    this.#layout = layout
  }

  /** Called after each transaction. */
  written(): void {
    const hasParked = this.store.table.count('parked') > 0
    // The queue may be drained now.
    if (this.#hadParked && !hasParked) void this.#task.run()
    this.#hadParked = hasParked
    this.#secondReader.written()
    if (this.#stop !== 'ready' || this.#space < RESUMES_AT) return
    this.#stop = null
    void this.#task.run()
  }

  /** Undefined: it cannot count its unread events yet. */
  async facts(): Promise<CursorFacts | undefined> {
    const cursor = await this.cursor.known()
    // Among the records that its share group has met, most may be finished.
    if (cursor === null || isBefore(cursor, cursor.takeOver?.met)) return undefined
    await this.parked.ready()
    const { next, lost, replays } = this.cursor.latest
    const { fault } = this.#secondReader
    const stop = (this.#stop !== 'ready' && this.#stop) || {
      stoppedBy: fault === null ? null : ('fault' as const),
      fault,
    }
    return {
      next,
      lost,
      replaying: leftOf(replays, next.length),
      ...this.parked.counts(next.length),
      parkedFrom: this.parked.notBeyond(next),
      ...stop,
    }
  }

  /** Throws `NotLeaderOrNotReady` until it has begun. */
  async committed(): Promise<CommittedCursor> {
    const topic = await this.cursor.follow().catch(nullIfRefused)
    if (topic === null) throw new NotLeaderOrNotReady()
    await this.parked.ready()
    return this.store.committed(() => {
      const cursor = this.cursor.latest
      const { parked } = this.parked.counts(cursor.next.length)
      const next = cursor.next.map((offset, i) => Math.max(0, offset - parked[i]!))
      return { topicId: cursor.topicId, next, neededFrom: this.parked.notBeyond(neededFrom(cursor)) }
    })
  }

  /** Decodes the event of a job that is retried. Resolves with true if the job runs as it is. */
  async decodeAgain(transaction: OpenTransaction, status: Status): Promise<boolean> {
    const { target, rules } = this.store
    const data = await transaction.run(own => own.record(status.dataAt))
    if (data === null || rules.subscription === null) return true
    const event = { ...jobIn(data), partition: 0, offset: 0, timestamp: status.addedAt }
    const jobs =
      status.undecoded === 'lost'
        ? [{ ...event, undecoded: status.undecoded, fault: status.failures!.at(-1)!.reason }]
        : await this.#jobsOf(target!, [event]).catch(nullIfRefused)
    return transaction.run(own => {
      if (jobs !== null) return storeRetried(own, status, jobs[0]!)
      carryOut(own, status, { type: 'move', dueAt: own.now + DECODE_AGAIN_MS })
      return false
    })
  }

  async #jobsOf(topic: Topic, events: readonly Event[]): Promise<(EventJob | null)[]> {
    return jobsOf(this.topics, topic, events, selectionOf(this.#selected))
  }

  get #selected(): SubscriptionRules {
    const { subscription } = this.store.rules
    if (subscription === null) throw new NotLeaderOrNotReady()
    return subscription
  }

  /** Counts the jobs from the topic that wait for a worker or for their key. */
  get #takenIn(): number {
    return this.store.table.countMarked('ready', MARKS.takenIn)
  }

  get #space(): number {
    const { latest } = this.cursor
    const { lanes } = this.store.keys
    // Until the jobs of its share group have their statuses, no list has them.
    if (isBefore(latest, latest.takeOver?.met)) return ROUND.events
    if (lanes === null) return READY_MAX - this.#takenIn
    const space = readCapacityOf(lanes.rules, lanes.sums, READY_MAX)
    return latest.takeOver === undefined ? space : Math.min(space, TAKE_OVER_MAX - this.#takenIn)
  }

  async #run(): Promise<number> {
    try {
      let ms: number | 'again' = 'again'
      while (ms === 'again') ms = await this.#round()
      if (ms > 0) return ms
      // Those who wait for this run have their jobs now.
      void this.#task.run()
      return DONE
    } catch (error) {
      this.#reader.forget()
      if (!(error instanceof DmqError)) throw error
      this.#stop = { stoppedBy: 'fault', fault: error.message }
      return RETRY_MS
    }
  }

  /** Resolves with the milliseconds until the next one. `again`: at once, and it has added no job. */
  async #round(): Promise<number | 'again'> {
    const { store, barriers } = this
    const reader = this.#reader
    const topic = store.queueLog.isOurs ? await this.cursor.follow() : null
    if (topic === null) {
      reader.forget()
      store.isBehind = false
      if (store.source === undefined && store.target !== undefined && store.table.count('parked') > 0)
        await this.parked.dropAll()
      return DONE
    }
    await this.parked.ready()
    store.isBehind ||= this.parked.all.size > 0
    await this.cursor.endTakeOver(topic).catch(nullIfRefused)
    const wasFull = this.#stop !== 'ready' && this.#stop?.stoppedBy === 'full'
    this.#stop = await this.#stopNow(wasFull)
    if (this.#stop !== null) {
      if (store.broker.clock.monotonic() - this.#tookAt > LOOK_MS) reader.forget()
      // The last fetch has shown how far it is. A topic that has grown since has woken it.
      store.isBehind ||= reader.hasMore && this.#stop === 'ready'
      return LOOK_MS
    }

    const old = await this.#oldRecords(topic)
    const budget = { events: Math.min(ROUND.events, this.#space), bytes: ROUND.bytes }
    const offer = await reader.offer(
      topic,
      budget,
      wasFull || (old !== null && this.#takenIn > TAKE_OVER_MAX / 2),
    )
    store.isBehind = reader.isBehind || this.parked.all.size > 0
    const { added, isHeldUp, isFull } = await this.#take(topic, offer, old)
    if (isHeldUp) reader.forget()
    if (isFull) this.#stop = { stoppedBy: 'full', fault: null }
    const hasMore = reader.isBehind || isHeldUp
    store.isBehind = hasMore || this.parked.all.size > 0
    await barriers.tookIn()
    if (added > 0 && hasMore) return 0
    if (isHeldUp) return RETRY_MS
    if (hasMore) return 'again'
    if (!store.isBehind) await store.reportIfDrained()
    return reader.hasUnwatchedLanes || this.cursor.latest.takeOver ? RETRY_MS : POLL_MS
  }

  async #stopNow(wasFull: boolean): Promise<Pick<CursorFacts, 'stoppedBy' | 'fault'> | 'ready' | null> {
    const { store, barriers } = this
    const { writeFault } = store.broker
    if (writeFault !== null) return { stoppedBy: 'fault', fault: writeFault }
    if (store.table.count('failed') >= DEAD_MAX) return { stoppedBy: 'dead', fault: null }
    if (this.#space <= 0) return 'ready'
    if (!wasFull || barriers.awaited.length > 0) return null
    await this.#freeCapacity(1)
    return store.capacity() > 0 ? null : { stoppedBy: 'full', fault: null }
  }

  /** Moves the cursor past the records that the share group has finished, before it fetches them. Null: it takes over from none. */
  async #oldRecords(topic: Topic): Promise<OldRecords | null> {
    const asked = this.cursor.latest
    const { next, takeOver } = asked
    if (takeOver === undefined) return null
    const old = await oldRecordsAt(this.store, topic, { next, takeOver }, ROUND.events)
    const moves = next
      .map((own, partition) => ({
        partition,
        replay: null,
        next: old.firstOpen(partition, own),
        epoch: NO_EPOCH,
      }))
      .filter(move => move.next > next[move.partition]!)
    if (moves.length > 0)
      await this.store.writeMany(transaction => {
        if (this.cursor.latest === asked) this.cursor.put(transaction, moved(asked, moves))
      })
    return old
  }

  async #take(
    topic: Topic,
    offer: Offer,
    old: OldRecords | null,
  ): Promise<{ readonly added: number; readonly isHeldUp: boolean; readonly isFull: boolean }> {
    const { store, barriers } = this
    const { sources, events } = offer
    if (sources.size === 0) return { added: 0, isHeldUp: false, isFull: false }
    // An old record may be a job that was sent, to which neither `where` nor `keyBy` applies.
    const mayBeSent = (event: Event): boolean =>
      old?.standingOf(event) !== undefined && (wasSent(event) || isSwitched(this.cursor.latest.from))
    const selected = this.#selected
    const made = await jobsOf(this.topics, topic, events, selectionOf(selected), mayBeSent)
    const jobs = new Map(events.map((event, i) => [event, made[i]!]))
    const wanted = events.filter(event => jobs.get(event) !== null)
    if (store.capacity() < wanted.length) await this.#freeCapacity(wanted.length)
    const capacity = Math.max(0, store.capacity())
    const isFull = capacity < wanted.length
    const needed = isFull && offer.replay === null ? await barriers.neededAmong(wanted) : []
    const allowed = new Set(needed.length > 0 ? needed : wanted.slice(0, capacity))

    const round = {
      ...offer,
      selected,
      jobs,
      allowed,
      old,
      turnOf: await barriers.turns(),
      topicId: topic.id,
    }
    const taken = await store.committed(() =>
      store.writeMany(transaction => takeEvents(transaction, this.cursor, this.parked, round)),
    )
    this.#tookAt = store.broker.clock.monotonic()
    return { ...taken, isFull }
  }
}
