import { DmqError, nullIfRefused } from '../../../shared/base/errors.ts'
import type { SubscriptionRules } from '../../../shared/metadata/share-config.ts'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { CommittedCursor, CursorFacts } from '../../../shared/protocol/peers/subscription-messages.ts'
import { PASSED_MAX, READY_MAX } from '../../../shared/protocol/rest/job-limits.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { LOOK_MS, type Routine } from '../log/routine.ts'
import { wasSent } from '../migration/records/old-job.ts'
import { type OldRecords, oldRecordsAt } from '../migration/records/old-records.ts'
import type { Status } from '../rules/status.ts'
import { MARKS } from '../rules/table/turn.ts'
import { carryOut, jobIn } from '../store/changes/steps.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import { storeRetried } from './add-event.ts'
import { isBefore, leftOf, moved, NO_EPOCH, neededFrom } from './cursor.ts'
import { type EventJob, jobOf, NO_SELECTION, type Selection, selectionOf } from './event-job.ts'
import { takeEvents } from './round.ts'
import { StoredCursor } from './stored-cursor.ts'
import type { TopicBarriers } from './topic-barriers.ts'
import { type Offer, TopicReader } from './topic-reader.ts'
import type { Event, Topics } from './topics.ts'

/** A bug in a handler must not turn a whole topic into dead jobs. */
const DEAD_MAX = 100_000
/** One round takes no more. It begins when there is room for `resumesAt` jobs. */
const ROUND = { events: 500, bytes: 256 * 1024, resumesAt: 200 }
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
  readonly #freeCapacity: SubscriptionParts['freeCapacity']
  readonly #routine: Routine
  readonly #reader: TopicReader
  #stop: Pick<CursorFacts, 'stoppedBy' | 'fault'> | 'ready' | null = null
  #tookAt = 0
  #selected: { readonly rules: SubscriptionRules; readonly selection: Selection } | null = null
  #layout = ''

  constructor(store: Store, barriers: TopicBarriers, { topics, freeCapacity }: SubscriptionParts) {
    this.store = store
    this.topics = topics
    this.barriers = barriers
    this.cursor = new StoredCursor(store, topics)
    this.#reader = new TopicReader({ store, topics, barriers, cursor: this.cursor })
    this.#freeCapacity = freeCapacity
    this.#routine = store.routine(store.broker.clock, () => this.#run())
    this.metadataChanged()
  }

  /** Resolves when the events that the topic has now are read, or some of them are jobs. */
  look(): Promise<void> {
    this.#reader.hasMore = true
    return this.#routine.run()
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
    if (this.#stop !== 'ready' || this.#room < ROUND.resumesAt) return
    this.#stop = null
    void this.#routine.run()
  }

  /** Undefined: it cannot count its unread events yet. */
  async facts(): Promise<CursorFacts | undefined> {
    const cursor = await this.cursor.known()
    // Among the records that its share group has met, most may be finished.
    if (cursor === null || isBefore(cursor, cursor.takeOver?.met)) return undefined
    const { next, lost, replays } = cursor
    const stop = (this.#stop !== 'ready' && this.#stop) || { stoppedBy: null, fault: null }
    return { next, lost, replaying: leftOf(replays, next.length), ...stop }
  }

  /** Throws `NotLeaderOrNotReady` until it has begun. */
  async committed(): Promise<CommittedCursor> {
    const topic = await this.cursor.follow().catch(nullIfRefused)
    if (topic === null) throw new NotLeaderOrNotReady()
    const cursor = await this.store.committed(() => this.cursor.latest)
    return { topicId: cursor.topicId, next: [...cursor.next], neededFrom: neededFrom(cursor) }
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

  get #passed(): number {
    return this.store.keys.lanes?.sums.stoppedTakenIn ?? 0
  }

  get #room(): number {
    const { latest } = this.cursor
    // Until the jobs of its share group have their statuses, no list has them.
    if (isBefore(latest, latest.takeOver?.met)) return ROUND.events
    return (
      READY_MAX + Math.min(PASSED_MAX, this.#passed) - this.store.table.countMarked('ready', MARKS.takenIn)
    )
  }

  async #run(): Promise<number> {
    try {
      let ms: number | 'again' = 'again'
      while (ms === 'again') ms = await this.#round()
      if (ms > 0) return ms
      // Those who wait for this run have their jobs now.
      void this.#routine.run()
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
    const topic = store.schedule.isOurs ? await this.cursor.follow() : null
    if (topic === null) {
      reader.forget()
      store.isBehind = false
      return DONE
    }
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
    const budget = { events: Math.min(ROUND.events, this.#room), bytes: ROUND.bytes }
    const offer = await reader.offer(topic, budget, wasFull || this.#passed > PASSED_MAX / 2)
    store.isBehind = reader.isBehind
    const { added, isHeldUp, isFull } = await this.#take(topic, offer, old)
    if (isHeldUp) reader.forget()
    if (isFull) this.#stop = { stoppedBy: 'full', fault: null }
    store.isBehind = reader.isBehind || isHeldUp
    await barriers.tookIn()
    if (added > 0 && store.isBehind) return 0
    if (isHeldUp) return RETRY_MS
    if (store.isBehind) return 'again'
    await store.tellIfDrained()
    return reader.hasUnwatchedLanes || this.cursor.latest.takeOver ? RETRY_MS : POLL_MS
  }

  async #stopNow(wasFull: boolean): Promise<Pick<CursorFacts, 'stoppedBy' | 'fault'> | 'ready' | null> {
    const { store, barriers } = this
    const { writeFault } = store.broker
    if (writeFault !== null) return { stoppedBy: 'fault', fault: writeFault }
    if (store.table.count('failed') >= DEAD_MAX) return { stoppedBy: 'dead', fault: null }
    if (this.#room <= 0) return 'ready'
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
    const made = await this.#jobsOf(topic, events, mayBeSent)
    const jobs = new Map(events.map((event, i) => [event, made[i]!]))
    const wanted = events.filter(event => jobs.get(event) !== null)
    if (store.capacity() < wanted.length) await this.#freeCapacity(wanted.length)
    const capacity = Math.max(0, store.capacity())
    const isFull = capacity < wanted.length
    const needed = isFull && offer.replay === null ? await barriers.neededAmong(wanted) : []
    const allowed = new Set(needed.length > 0 ? needed : wanted.slice(0, capacity))

    const round = { ...offer, jobs, allowed, old, turnOf: await barriers.turns(), topicId: topic.id }
    const taken = await store.committed(() =>
      store.writeMany(transaction => takeEvents(transaction, this.cursor, round)),
    )
    this.#tookAt = store.broker.clock.monotonic()
    return { ...taken, isFull }
  }

  async #jobsOf(
    { name }: Topic,
    events: readonly Event[],
    takesAsItIs = (_: Event) => false,
  ): Promise<(EventJob | null)[]> {
    const rules = this.store.rules.subscription
    if (rules === null) throw new NotLeaderOrNotReady()
    if (this.#selected?.rules !== rules) this.#selected = { rules, selection: selectionOf(rules) }
    const { selection } = this.#selected
    const decoded = await this.topics.decode(name, events, selection.paths)
    return events.map((event, i) => jobOf(event, decoded[i]!, takesAsItIs(event) ? NO_SELECTION : selection))
  }
}
