// Stores and lifts the barriers of an ordered queue, which `jobs/rules/barriers.ts` explains.

import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { lineageOf } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import { inspectEvents } from '../../../shared/protocol/peers/subscription-messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { BackgroundTask } from '../log/background-task.ts'
import type { Position } from '../rules/attempt.ts'
import {
  awaitedBy,
  BARRIER_ROWS,
  type Backlog,
  type Barrier,
  barrierFor,
  barriersFor,
  completed,
  cutAt,
  turnAt,
} from '../rules/barriers.ts'
import type { Row } from '../rules/table/status-table.ts'
import { turnOf } from '../rules/table/turn.ts'
import { spareRowsOf } from '../store/capacity.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import type { Cursor } from './cursor.ts'

/** A send waits no longer for the leaders of the topic. */
const ASK_MS = 1_000
/** A purge, retention or the marker of a transaction can end a backlog without a round of the cursor. */
const LOOK_MS = 500
const EMPTY = { first: 0, end: 0 }

export class TopicBarriers {
  readonly task: BackgroundTask
  /** The partitions for which the first barrier has waited at the last look. */
  awaited: readonly number[] = []
  readonly #store: Store
  readonly #cursor: () => Promise<Cursor | null>
  /** In the order of their turns. Null: they are not read yet. */
  #all: Barrier[] | null = null
  /** False: as far as this leader knows, nobody has ever written to the topic. */
  #hasRecords = false
  #completing: Promise<void> | null = null

  /** `cursor` resolves with null until the subscription has begun. */
  constructor(store: Store, cursor: () => Promise<Cursor | null>) {
    this.#store = store
    this.#cursor = cursor
    this.task = store.task(store.broker.clock, () => this.#lift())
    if (this.#rows().length === 0) this.#all = []
    else this.task.runWithin(0)
  }

  get #isOrdered(): boolean {
    const { rules, source } = this.#store
    return rules.isOrdered && source !== undefined
  }

  #rows(): Row[] {
    const { table } = this.#store
    const { list, sortKey } = BARRIER_ROWS
    return table.slice(list, table.countUpTo(list, sortKey - 1), table.countUpTo(list, sortKey))
  }

  async #load(): Promise<Barrier[]> {
    if (this.#all !== null) return this.#all
    const all = await Array.fromAsync(this.#rows(), row => this.#store.valueAt<Barrier>(row, 'intake'))
    this.#all ??= all.filter(one => one !== undefined)
    return this.#all
  }

  /** To be awaited before jobs with keys are added. Null: the queue has no order. */
  raise(): Promise<void> | null {
    return this.#isOrdered ? this.#raise(this.#store.target!) : null
  }

  async #raise(topic: Topic): Promise<void> {
    const store = this.#store
    const all = await this.#load()
    if (this.#completing !== null) await this.#completing
    const backlogs = await this.#ask(topic, partition => all.at(-1)?.spans[partition]?.backlog !== null)
    this.#hasRecords ||= all.length > 0 || backlogs.some(one => one?.end)
    // Most queues get only sends. Their jobs must not wait for a topic that they do not use.
    if (!this.#hasRecords && !(backlogs.includes(null) && (await this.#hasRead()))) return
    const lineage = lineageOf(topic)
    if (barrierFor(lineage, backlogs, all.at(-1), 0) === null) return
    const { gates = [] } = (await this.#cursor()) ?? {}
    const hadNone = all.length === 0
    await store.write(transaction => {
      for (const barrier of barriersFor(
        lineage,
        backlogs,
        gates,
        all.at(-1),
        transaction.counters.lastTurn,
      )) {
        put(transaction, barrier, () => all.push(barrier))
      }
    })
    if (hadNone || all.length === 1) void this.task.run()
  }

  async #hasRead(): Promise<boolean> {
    const cursor = await this.#cursor()
    return cursor?.next.some(offset => offset > 0) ?? this.#store.rowOf('intake') !== undefined
  }

  async loaded(): Promise<void> {
    await this.#load()
  }

  /** Follows a cursor back to where its partitions were cut. They must be {@link loaded}. */
  cut(transaction: OpenTransaction, cuts: readonly Position[]): void {
    const all = this.#all!
    for (const before of all) {
      const after = cuts.reduce((barrier, { partition, offset }) => cutAt(barrier, partition, offset), before)
      if (after !== before)
        put(transaction, after, () => all.includes(before) && all.splice(all.indexOf(before), 1, after))
    }
  }

  /** Resolves with a function that tells the turns of these records, within a transaction. Null: it cannot be told yet. */
  async turns(): Promise<(position: Position) => number | null | undefined> {
    const all = await this.#load()
    const { source } = this.#store
    return position => (source && all[0] && isOf(source, all[0]) ? turnAt(all, position) : undefined)
  }

  /** Resolves with those of these records that the first barrier waits for, as far as they are taken in without space. */
  async neededAmong<Record extends Position>(records: readonly Record[]): Promise<Record[]> {
    const store = this.#store
    const [first] = await this.#load()
    if (first === undefined) return []
    const capacity = spareRowsOf(
      store,
      store.table.countBefore('ready', { sortKey: 0, sequence: first.turn }),
    )
    return records
      .filter(({ partition, offset }) => offset < (first.spans[partition]?.backlog?.end ?? 0))
      .slice(0, Math.max(0, capacity))
  }

  /** Called after each round of the cursor. */
  async tookIn(): Promise<void> {
    if (this.#all?.length !== 0) await this.task.run()
  }

  async #ask(
    { id: topicId, rows }: Topic,
    isAsked: (partition: number) => boolean = () => true,
  ): Promise<Backlog[]> {
    const { broker } = this.#store
    const cursor = await this.#cursor()
    const asked = [...rows.keys()].filter(isAsked)
    const asking = broker.peerClient.askLeaders(
      asked.map(partition => ({ topicId, partition, next: -1 })),
      {
        message: inspectEvents,
        requestOf: partitions => ({ partitions }),
        resultsOf: ({ partitions }, own) =>
          partitions.map((one, i) => {
            if (one === null) return UNKNOWN
            const first = Math.max(one.start, cursor?.next[own[i]!.partition] ?? 0)
            return { first: Math.min(one.logEnd, first), end: one.logEnd }
          }),
        ifDeleted: EMPTY,
        timeoutMs: 0,
      },
    )
    const results = await within(asking, timeoutOf(broker.clock, ASK_MS), broker.timeouts, [])
    const backlogs = Array.from(rows, (): Backlog => null)
    for (const [i, result] of results.entries()) if (result !== UNKNOWN) backlogs[asked[i]!] = result
    return backlogs
  }

  /** Sends that have come since the leaders were asked count on the same unknown spans. So it asks again, while further sends wait. */
  async #complete(topic: Topic, all: Barrier[]): Promise<void> {
    const backlogs = await this.#ask(topic)
    const next: Barrier[] = []
    while (next.length < all.length)
      await this.#store.write(transaction => {
        for (let i = next.length; i < all.length && !transaction.isHalfFull; i++) {
          const barrier = completed(all[i]!, next.at(-1), backlogs)
          next.push(barrier)
          if (barrier !== all[i]) put(transaction, barrier, () => (all[i] = barrier))
        }
      })
  }

  async #lift(): Promise<number> {
    const store = this.#store
    const all = await this.#load()
    // What the leaders tell now says nothing of a barrier that is raised meanwhile.
    const known = all.length
    if (known === 0) return Number.POSITIVE_INFINITY
    const topic = this.#isOrdered ? store.target : undefined
    // Only its promotion tells whether it is the topic of these barriers.
    if (topic?.config[COPY_OF]) return LOOK_MS
    const backlogs = topic === undefined ? [] : await this.#ask(topic)
    const awaitedAt = (i: number): number[] =>
      topic !== undefined && isOf(topic, all[i]!) ? awaitedBy(all[i]!, backlogs) : []
    if (all.some(barrier => completed(barrier, undefined, backlogs) !== barrier)) {
      this.#completing = this.#complete(topic!, all)
      await this.#completing.finally(() => (this.#completing = null))
      return 0
    }
    let passed = 0
    while (passed < known && awaitedAt(passed).length === 0) passed += 1
    this.awaited = passed < known ? awaitedAt(passed) : []
    await store.writeEach(all.slice(0, passed), (transaction, { turn }) =>
      transaction.deleteRow('intake', turn),
    )
    all.splice(0, passed)
    return all.length === 0 ? Number.POSITIVE_INFINITY : passed === known ? 0 : LOOK_MS
  }
}

function isOf(topic: Topic, { topicId }: Barrier): boolean {
  return topicId === lineageOf(topic)
}

function put(transaction: OpenTransaction, barrier: Barrier, stored: () => unknown): void {
  putBarrier(transaction, barrier)
  transaction.whenEnded(isStored => isStored && stored())
}

export function putBarrier(transaction: OpenTransaction, barrier: Barrier): void {
  const { counters } = transaction
  if (barrier.turn > counters.lastTurn) transaction.counters = { ...counters, lastTurn: barrier.turn }
  transaction.setRow('intake', barrier.turn, barrier, { ...BARRIER_ROWS, turn: turnOf(barrier.turn) })
}
