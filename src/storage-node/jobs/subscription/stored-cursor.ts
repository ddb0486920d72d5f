import { DmqError, nullIfRefused } from 'dmq-wire/base/errors'
import { lineageOf, restoredEndsOf, type Start, startIn } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import { beginTakeOver, endTakeOver } from '../migration/records/old-records.ts'
import type { Position } from '../rules/attempt.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import {
  type Cursor,
  grown,
  inOtherTopic,
  isBefore,
  runIdAt,
  started,
  withGates,
  withNewRunIds,
} from './cursor.ts'
import { pastGatesOf } from './past-gates.ts'
import type { Topics } from './topics.ts'

const ROW = { list: 'counters', sortKey: 4 } as const

/** The cursor of a queue at its leader. A transaction that changes it must not join another, so that it sees the last one. */
export class StoredCursor {
  readonly #store: Store
  readonly #topics: Topics
  #cursor: Cursor | undefined
  #isLoaded = false

  constructor(store: Store, topics: Topics) {
    this.#store = store
    this.#topics = topics
  }

  /** Of the last transaction, once {@link follow} has resolved with a topic. */
  get latest(): Cursor {
    return this.#cursor!
  }

  /** Resolves with the cursor if it is that of this queue in this topic, or in its original. */
  async known(): Promise<Cursor | null> {
    await this.#load()
    const { rules, source: target } = this.#store
    const cursor = this.#cursor
    if (cursor === undefined || cursor.from !== rules.subscription?.from || target === undefined) return null
    return cursor.topicId === target.id || target.config[COPY_OF] ? cursor : null
  }

  /** The same, with a gate for the partitions that the topic has just got, if their leaders say where that lies. */
  async withAllGates(): Promise<Cursor | null> {
    const cursor = await this.known()
    if (cursor === null || cursor.next.length >= (this.#store.source?.rows.length ?? 0)) return cursor
    await this.follow().catch(nullIfRefused)
    return this.known()
  }

  /** Resolves with the run id that the event at this position has outside replays. */
  async runIdAt({ partition, offset }: Position): Promise<string> {
    await this.#load()
    return runIdAt(this.#cursor ?? { reusedBefore: [], generation: 0 }, { partition, replay: null }, offset)
  }

  async #load(): Promise<void> {
    if (this.#isLoaded) return
    const stored = await this.#store.valueAt<Cursor>(this.#store.rowOf('cursor'), 'cursor')
    if (this.#cursor === undefined && stored !== undefined) this.#cursor = stored
    this.#isLoaded = true
  }

  /** False: an older release has left this record unread. Null: it may be finished, which the cursor is about to find out. */
  hasPassedOld({ partition, offset }: Position): boolean | null {
    if (!this.#isLoaded) return null
    const { next = [], takeOver } = this.#cursor ?? {}
    if (takeOver === undefined || offset < next[partition]! || offset >= (takeOver.ends[partition] ?? 0))
      return true
    return offset < takeOver.met[partition]! ? null : false
  }

  put(transaction: OpenTransaction, cursor: Cursor): void {
    transaction.setRow('cursor', '', cursor, ROW)
    transaction.whenEnded(isStored => {
      if (isStored) this.#cursor = cursor
    })
  }

  /** Makes the cursor fit the topic as it is now, and resolves with that. Null: there is nothing to read, or it is still being copied. */
  async follow(): Promise<Topic | null> {
    await this.#load()
    const store = this.#store
    for (;;) {
      const { source: topic, rules } = store
      if (rules.subscription === null || topic === undefined || topic.config[COPY_OF]) return null
      const before = this.#cursor
      const after = await this.#fitted(before, topic, rules.subscription.from)
      if (after === before) return topic
      await store.writeMany(transaction => void (this.#cursor === before && this.put(transaction, after)))
    }
  }

  async #fitted(cursor: Cursor | undefined, topic: Topic, from: string): Promise<Cursor> {
    const { rules, queueLog, broker, queue } = this.#store
    const source = { topicId: topic.id, lineage: lineageOf(topic) }
    const partitions = topic.rows.length
    if (cursor?.from !== from) {
      const start = startIn(from)
      // The log is kept from an earlier queue with this name, and has the jobs of the events that this has read.
      if (start === 'earliest' && cursor?.lineage === source.lineage) return { ...cursor, from }
      const { next, takeOver } =
        start === 'shareGroup'
          ? await beginTakeOver(this.#store, topic)
          : { next: await this.#offsetsOf(start, topic), takeOver: undefined }
      const gates = start === 'latest' ? [] : rules.isOrdered ? await pastGatesOf(this.#topics, topic) : null
      const first = withGates({ ...started(cursor, from, source, next, queueLog.now), takeOver }, gates)
      const { deletions = [] } = broker.clusterView.image.cluster
      const isNameReused = deletions.some(one => 'queue' in one && one.queue === queue)
      return isNameReused && start !== 'shareGroup' ? withNewRunIds(first, queueLog.now) : first
    }
    if (cursor.topicId !== topic.id)
      return inOtherTopic(cursor, source, partitions, restoredEndsOf(topic), queueLog.now)
    if (partitions > cursor.next.length)
      return grown(cursor, partitions, rules.isOrdered ? [await this.#endsOfKnown(cursor, topic)] : null)
    if (cursor.lacksGates && rules.isOrdered) return withGates(cursor, await pastGatesOf(this.#topics, topic))
    return cursor
  }

  #endsOfKnown({ next }: Cursor, topic: Topic): Promise<number[]> {
    return this.#topics.offsetsAt({ ...topic, rows: topic.rows.slice(0, next.length) }, 'end')
  }

  async #offsetsOf(start: Exclude<Start, 'shareGroup'>, topic: Topic): Promise<number[]> {
    const topics = this.#topics
    if (start === 'latest') return topics.offsetsAt(topic, 'committed')
    if (start !== 'earliest' && 'time' in start) return topics.offsetsAt(topic, start.time)
    const firsts = await topics.offsetsAt(topic, 'start')
    if (start === 'earliest') return firsts
    return (await topics.committedBy(start.group, topic)).map((offset, i) =>
      offset < 0 ? firsts[i]! : offset,
    )
  }

  /** Ends the take-over from the share group, if the cursor is behind all old records. */
  async endTakeOver(topic: Topic): Promise<void> {
    const store = this.#store
    const isDone = ({ takeOver, ...cursor }: Cursor): boolean =>
      takeOver !== undefined && !isBefore(cursor, takeOver.ends)
    if (!isDone(this.latest)) return
    await store.proveLeadership()
    await endTakeOver(store, topic)
    await store.writeMany(transaction => {
      if (!isDone(this.latest)) return
      transaction.deleteRow('intake', '')
      this.put(transaction, { ...this.latest, takeOver: undefined })
    })
  }

  /** {@link follow} for a request, which is refused if there is nothing to read. */
  async require(): Promise<Topic> {
    const topic = await this.follow()
    if (topic !== null) return topic
    throw new DmqError(
      'INVALID_TOPIC',
      `${this.#store.queue} has no topic, or its topic is deleted or is still being copied`,
    )
  }
}
