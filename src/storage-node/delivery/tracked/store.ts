import { BoundedMap } from '../../../shared/base/bounded-map.ts'
import { Semaphore } from '../../../shared/base/semaphore.ts'
import { after, type Soon } from '../../../shared/base/soon.ts'
import { type ShareRules, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Status } from '../../queues/tracked/status.ts'
import type { Row, StatusTable } from '../../queues/tracked/status-table.ts'
import { idHash } from '../schedule/id-hash.ts'
import { NotNow } from '../schedule/not-now.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import { type Kind, keyOf } from '../schedule/tracked-keys.ts'
import { type Counters, countersOfNewLeader } from './counters.ts'
import { Transaction } from './transaction.ts'

/** A job is changed several times within moments. Larger statuses are read again. */
const CACHED = { statuses: 1_024, lengthMax: 2_048 }

/** Reads and writes the records of a schedule's tracked jobs. One transaction runs at a time, and none waits for a commit. */
export class Store {
  readonly broker: Broker
  readonly schedule: ScheduleLeader
  readonly #turns = new Semaphore(1)
  /** By their offsets. */
  readonly #cached = new BoundedMap<number, Status>(CACHED.statuses)
  readonly #written: (transaction: Transaction) => void
  #counters: Counters | null = null
  /** The proof that the reads of this moment share. */
  #proof: Promise<boolean> | null = null

  constructor(broker: Broker, schedule: ScheduleLeader, written: (transaction: Transaction) => void) {
    this.broker = broker
    this.schedule = schedule
    this.#written = written
  }

  get table(): StatusTable {
    return this.schedule.tracked.table
  }

  /** Statuses belong to the queue that has the name of the schedule's target. */
  get queue(): string {
    return this.schedule.targetName
  }

  get target(): Topic | undefined {
    return this.broker.clusterView.image.topic(this.queue)
  }

  get rules(): ShareRules {
    return shareRulesOf(this.broker.clusterView.image.cluster, this.queue)
  }

  /** A full disk does not count here: jobs must finish, and be removed, to free it. */
  get isCommitting(): boolean {
    return this.schedule.isLoaded && this.schedule.isOurs && this.schedule.held.isCommitting
  }

  rowOf(kind: Kind, name?: string | number): Row | undefined {
    return this.table.get(idHash(keyOf(kind, name)))
  }

  /** Null: it was deleted. */
  recordAt(offset: number): Soon<ReadRecord | null> {
    return this.schedule.recordAtOnce(offset) ?? this.#read(offset)
  }

  async #read(offset: number): Promise<ReadRecord | null> {
    const { schedule } = this
    let record = await schedule.recordAt(offset)
    if (record === null && offset >= schedule.held.highWatermark && (await schedule.committed()))
      record = await schedule.recordAt(offset)
    if (record === null) throw new NotNow()
    return record === 'gone' ? null : record
  }

  /** Undefined: its record was deleted, and now so is the row. */
  async valueAt<T>(row: Row | undefined): Promise<T | undefined> {
    const value = row && (await this.recordAt(row.offset))?.value
    if (value != null) return JSON.parse(value.toString())
    if (row !== undefined && this.table.get(row.id)?.offset === row.offset) this.table.delete(row.id)
    return undefined
  }

  statusAt(row: Row | undefined): Soon<Status | undefined> {
    return row && (this.#cached.get(row.offset) ?? this.valueAt<Status>(row))
  }

  remember(offset: number, status: Status, length: number): void {
    if (length <= CACHED.lengthMax) this.#cached.set(offset, status)
  }

  async counters(): Promise<Counters> {
    if (this.#counters !== null) return this.#counters
    const stored = await this.valueAt<Counters>(this.rowOf('counters'))
    this.#counters ??= countersOfNewLeader(
      stored,
      `${this.schedule.now.toString(36)}${this.schedule.held.leaderEpoch}`,
    )
    return this.#counters
  }

  /** Runs `work`, and appends what it has changed as one batch. Nobody may hear of it before {@link confirmed}. */
  write<T>(work: (transaction: Transaction) => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      if (!this.isCommitting) throw new NotNow()
      this.schedule.followStart()
      const transaction = new Transaction(this, this.#counters ?? (await this.counters()))
      const result = await work(transaction)
      if (transaction.isEmpty) return result
      if (!transaction.append()) throw new NotNow()
      this.#counters = transaction.counters
      this.#written(transaction)
      return result
    })
  }

  /** Does something for each item, in as many transactions as that takes. `done` is left out for one that does not fit into any. */
  async writeEach<Item, Result>(
    items: readonly Item[],
    work: (transaction: Transaction, item: Item) => Soon<Result>,
    done?: (item: Item, result: Result) => unknown,
  ): Promise<void> {
    for (let next = 0; next < items.length; )
      await this.write(async transaction => {
        do {
          const item = items[next]!
          let result!: Result
          const fits = await transaction.ifItFits(() =>
            after(work(transaction, item), value => (result = value)),
          )
          if (fits) done?.(item, result)
          else if (!transaction.isEmpty) return
        } while (++next < items.length)
      })
  }

  /**
   * Resolves when all that was read or written so far is committed, and no other leader has had a later word. Throws otherwise.
   * `since`: the end of the log when the request came.
   */
  async confirmed(since: number): Promise<void> {
    const { schedule } = this
    if (schedule.held.end === since)
      this.#proof ??= new Promise(resolve =>
        this.broker.clock.afterPending(() => {
          this.#proof = null
          resolve(this.isCommitting && schedule.appendProof() && schedule.committed())
        }),
      )
    const isCommitted = await (schedule.held.end === since ? this.#proof : schedule.committed())
    if (!isCommitted || !schedule.isOurs) throw new NotNow()
  }
}
