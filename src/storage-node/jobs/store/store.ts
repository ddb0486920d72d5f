import type { Soon } from 'dmq-wire/base/soon'
import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { type ShareRules, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { subscribedTopicOf, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { Broker } from '../../broker/broker.ts'
import { hashOf, hasKind, type Kind } from '../log/job-keys.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { Routine, type RoutineWork } from '../log/routine.ts'
import type { ScheduleLeader } from '../log/schedule-leader.ts'
import type { Status } from '../rules/status.ts'
import type { Row, StatusTable } from '../rules/table/status-table.ts'
import { type Counters, countersOfNewLeader } from './counters.ts'
import { jobBytesMaxOf, resultBytesMaxOf } from './job-size.ts'
import { Keys } from './keys/keys.ts'
import { isStillLeader } from './leadership.ts'
import { Overlap } from './overlap.ts'
import type { NoPromise, Operation } from './reader.ts'
import { Reader } from './reader.ts'
import type { RecentRecords } from './recent-records.ts'
import type { StepLimits } from './step-limits.ts'
import { USUAL_STEPS } from './step-limits.ts'
import type { OpenTransaction, Written } from './transaction.ts'
import { Transaction } from './transaction.ts'

/** Returned by work that has changed nothing, and needs a transaction of its own. */
export const ALONE = Symbol('alone')

const SPARE_ROWS = 1_000

export type StoreParts = {
  readonly broker: Broker
  readonly recent: RecentRecords
  /** For how many more rows the queue has capacity. It is negative beyond its limit. */
  readonly capacity: () => number
  /** Counts the rows that are free when the workers of this node's queues have caught up. */
  readonly passingRows: () => number
  readonly spareRows?: number | undefined
  readonly steps?: StepLimits | undefined
}

/** What the other rooms of a leader add to each transaction. */
export type StoreHooks = {
  /** The last step of each transaction. */
  readonly beforeAppend: (transaction: OpenTransaction) => Soon<void>
  readonly written: (written: Written) => void
}

type Work = {
  readonly run: (transaction: OpenTransaction) => Soon<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  joins: boolean
  result: unknown
}

/** What holds until the metadata changes. */
type Facts = {
  readonly image: Image
  readonly version: number
  readonly queue: string
  readonly target: Topic | undefined
  readonly source: Topic | undefined
  readonly rules: ShareRules
  readonly batchBytesMax: number
  readonly jobBytesMax: number
  readonly resultBytesMax: number | undefined
}

/** Reads and writes the records of a queue's jobs. One transaction runs at a time, and none waits for a commit. */
export class Store {
  /** Of the workers' rate limit, which only their requests name. */
  lastFullWindow: { readonly max: number; readonly ms: number; readonly end: number } | null = null
  /** True: its subscription knows of unread events, so the queue is not drained. `owesDrained`: it would have been. */
  isBehind = false
  owesDrained = false
  /** Null while the log is migrated. */
  hooks: StoreHooks | null = null
  readonly broker: Broker
  readonly schedule: ScheduleLeader
  readonly keys = new Keys(this)
  readonly overlap: Overlap
  readonly capacity: StoreParts['capacity']
  readonly passingRows: StoreParts['passingRows']
  /** The jobs for which others wait may pass the queue's limit by so many rows. */
  readonly spareRows: number
  readonly steps: StepLimits
  /** The end of the log when this leader began. */
  readonly firstOffset: number
  readonly #parts: StoreParts
  readonly #owner: number
  readonly #waiting: Work[] = []
  readonly #routines: Routine[] = []
  #isWriting = false
  #known: Facts | null = null
  #counters: Counters | null = null
  /** The proof that the reads of this moment share. */
  #proof: Promise<boolean> | null = null

  constructor(schedule: ScheduleLeader, parts: StoreParts) {
    this.broker = parts.broker
    this.schedule = schedule
    this.overlap = new Overlap(parts.broker.clock)

    this.capacity = parts.capacity
    this.passingRows = parts.passingRows
    this.spareRows = parts.spareRows ?? SPARE_ROWS
    this.steps = parts.steps ?? USUAL_STEPS
    this.firstOffset = schedule.held.end
    this.#parts = parts
    this.#owner = parts.recent.newOwner()
  }

  get table(): StatusTable {
    return this.schedule.statuses.table
  }

  get #facts(): Facts {
    const { clusterView } = this.broker
    const { image } = clusterView
    if (this.#known?.image === image && this.#known.version === image.version) return this.#known
    const { targetName: queue, batchBytesMax } = this.schedule
    this.#known = {
      image,
      version: image.version,
      queue,
      target: image.topic(topicOfQueue(image, queue)),
      source: subscribedTopicOf(image, queue),
      rules: shareRulesOf(image.cluster, queue),
      batchBytesMax,
      jobBytesMax: jobBytesMaxOf(clusterView, queue),
      resultBytesMax: resultBytesMaxOf(clusterView, queue),
    }
    return this.#known
  }

  /** Statuses belong to the queue that has the name of the schedule's target. */
  get queue(): string {
    return this.#facts.queue
  }

  get target(): Topic | undefined {
    return this.#facts.target
  }

  /** The topic whose events become its jobs. */
  get source(): Topic | undefined {
    return this.#facts.source
  }

  get rules(): ShareRules {
    return this.#facts.rules
  }

  get batchBytesMax(): number {
    return this.#facts.batchBytesMax
  }

  get jobBytesMax(): number {
    return this.#facts.jobBytesMax
  }

  /** Undefined: below level 20. */
  get resultBytesMax(): number | undefined {
    return this.#facts.resultBytesMax
  }

  /** A full disk does not count here: jobs must finish, and be removed, to free it. */
  get isCommitting(): boolean {
    return this.schedule.isLoaded && this.schedule.isOurs && this.schedule.held.isCommitting
  }

  /** Why no job may begin: its end would take the room that a purge and a compaction need. Null: there is room. */
  get diskFault(): string | null {
    const { writeFault } = this.broker
    return writeFault === null || this.broker.hasReserveFor(0) ? null : writeFault
  }

  /** Returns a routine that runs only while this node leads the schedule. A deposed leader would go on sending what its successor has changed. */
  routine(clock: Clock, work: RoutineWork): Routine {
    this.#routines.push(new Routine(clock, () => (this.schedule.isOurs ? work() : Promise.resolve())))
    return this.#routines.at(-1)!
  }

  stopRoutines(): void {
    for (const routine of this.#routines) routine.stop()
  }

  rowOf(kind: Kind, name?: string | number): Row | undefined {
    return this.table.get(hashOf(kind, name))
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
    if (record === null) throw new NotLeaderOrNotReady()
    return record === 'gone' ? null : record
  }

  /**
   * Undefined: its record was deleted, and now so is the row. One of another `kind` counts as deleted: the header or the snapshot of a
   * forged backup could pass any record off as the link of a flow.
   */
  valueIn<T>(row: Row, record: ReadRecord | null, kind?: Kind): T | undefined {
    if (record?.value != null && (kind === undefined || hasKind(record, kind)))
      return JSON.parse(record.value.toString())
    if (this.table.isCurrent(row)) this.table.delete(row.id)
    return undefined
  }

  async valueAt<T>(row: Row | undefined, kind?: Kind): Promise<T | undefined> {
    return row && this.valueIn<T>(row, await this.recordAt(row.offset), kind)
  }

  statusAt(row: Row | undefined): Soon<Status | undefined> {
    return row && (this.recentAt<Status>(row.offset) ?? this.valueAt<Status>(row))
  }

  /** Null: it was deleted. */
  dataAt(offset: number): Soon<KeyAndValue | null> {
    return this.recentDataAt(offset) ?? this.recordAt(offset)
  }

  /** Runs an operation that only reads, outside of any transaction. */
  read<T>(operation: Operation<Reader, T>): Soon<T> {
    return new Reader(this).run(operation)
  }

  recentAt<T>(offset: number): T | undefined {
    return this.#parts.recent.get(this.#owner, offset) as T | undefined
  }

  recentDataAt(offset: number): KeyAndValue | undefined {
    return offset < this.schedule.held.start ? undefined : this.recentAt(offset)
  }

  remember(offset: number, value: object, length: number): void {
    this.#parts.recent.set(this.#owner, offset, value, length)
  }

  rememberData(offset: number, data: KeyAndValue): void {
    this.#parts.recent.setData(this.#owner, offset, data)
  }

  /** For work that is about to read these records one by one. Null: there is nothing to wait for. */
  prefetch(offsets: readonly number[]): Promise<unknown> | null {
    return this.schedule.prefetch(
      offsets.filter(offset => offset >= 0 && this.recentAt(offset) === undefined),
    )
  }

  /** What is kept for no use would be copied by each collection of garbage. */
  forgetAt(offset: number | undefined): void {
    if (offset !== undefined) this.#parts.recent.delete(this.#owner, offset)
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

  /** Of the last transaction that the table has. {@link counters} must have been read. */
  get lastSequence(): number {
    return this.#counters!.lastTurn
  }

  /**
   * Runs an operation, and appends what it has changed as one batch. Nobody may hear of it before {@link committed}. `joins`: it reads no
   * list of the table, so it may share the transaction of the work before it.
   */
  write<T>(operation: Operation<Transaction, T>, joins = false): Promise<T> {
    return this.writeMany(transaction => transaction.run(operation), joins)
  }

  /** The same for work that runs several operations, and may wait between them. */
  writeMany<T>(run: (transaction: OpenTransaction) => Soon<T | typeof ALONE>, joins = false): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ run, joins, resolve, reject, result: undefined })
      if (!this.#isWriting) void this.#writeAll()
    })
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    // The calls that one read of a socket has brought are all there by then.
    await undefined
    while (this.#waiting.length > 0) {
      const works = [this.#waiting.shift()!]
      try {
        const overlaps = await this.#writeTogether(works)
        for (const { resolve, result } of works) resolve(result as never)
        if (overlaps && this.#waiting.length > 0) await nextTurn(this.broker.clock)
      } catch (error) {
        for (const { reject } of works) reject(error)
      }
    }
    this.#isWriting = false
  }

  /** Adds the works that join to the first one. Resolves with whether its commit should overlap with the next transaction. */
  async #writeTogether(works: Work[]): Promise<boolean> {
    if (!this.isCommitting) throw new NotLeaderOrNotReady()
    this.schedule.followStart()
    const transaction = new Transaction(this, this.#counters ?? (await this.counters()))
    let isStored = false
    this.overlap.begin()

    try {
      for (const work of works) {
        const running = work.run(transaction)
        work.result = running instanceof Promise ? await running : running
        if (work.result === ALONE) this.#waiting.unshift(Object.assign(works.pop()!, { joins: false }))
        else if (
          this.#waiting[0]?.joins &&
          !transaction.isHalfFull &&
          !this.overlap.shouldEnd(transaction.latest.size)
        )
          works.push(this.#waiting.shift()!)
      }
      const last = this.hooks?.beforeAppend(transaction)
      if (last instanceof Promise) await last
      const written = transaction.isEmpty ? null : transaction.append()
      isStored = true
      if (written === null) return false

      this.#counters = written.counters
      this.keys.expected.written(written)
      this.hooks?.written(written)
      return this.overlap.appended(written.statuses.size, () => this.schedule.committed())
    } finally {
      transaction.end(isStored)
    }
  }

  /** Does something for each item, in as many transactions as that takes. `done` is left out for one that does not fit into any. */
  async writeEach<Item, Result>(
    items: readonly Item[],
    operation: (transaction: Transaction, item: Item) => NoPromise<Result>,
    done?: (item: Item, result: Result) => unknown,
    joins = false,
  ): Promise<void> {
    for (let next = 0, mayJoin = joins; next < items.length; mayJoin = false)
      await this.writeMany(async open => {
        do {
          const item = items[next]!
          const savepoint = open.savepoint()
          const running = open.run<Result>(transaction => operation(transaction, item))
          const result = running instanceof Promise ? await running : running
          if (open.keepIfItFits(savepoint)) done?.(item, result)
          else if (!open.isEmpty) return
          const pause = this.overlap.pauseAfter(next + 1)
          if (pause !== null) await pause
        } while (++next < items.length)
      }, mayJoin)
  }

  /**
   * Runs `work`, and resolves with its result once all that it has read or written is committed, and no other leader can have had a later
   * word. Every response that tells of jobs goes through this, or a client could hear of what a failover takes back.
   * `isFinal` false: this result promises nothing, and need not wait.
   */
  async committed<T>(work: () => Soon<T>, isFinal?: (result: T) => boolean): Promise<T> {
    const { schedule } = this
    const since = schedule.held.end
    const working = work()
    const result = working instanceof Promise ? await working : working
    if (isFinal?.(result) === false) return result
    // The commit of a batch that was appended meanwhile proves the leadership too.
    const isCommitted = await (schedule.held.end === since ? this.#sharedProof() : schedule.committed())
    if (!isCommitted || !schedule.isOurs) throw new NotLeaderOrNotReady()
    return result
  }

  /** For a subscription that has read all. Its last events may have given no job. */
  async tellIfDrained(): Promise<void> {
    if (!this.owesDrained) return
    this.owesDrained = false
    await this.write(transaction => transaction.tellIfDrained())
  }

  /** Throws unless this node still leads, and all that it has written is committed. */
  proveLeadership(): Promise<void> {
    return this.committed(() => {})
  }

  /** Waits until all that is written is committed. It proves no leadership, so it writes nothing, and a deposed leader may pass it. */
  async caughtUp(): Promise<void> {
    if (!(await this.schedule.committed())) throw new NotLeaderOrNotReady()
  }

  #sharedProof(): Promise<boolean> {
    this.#proof ??= new Promise(resolve =>
      this.broker.clock.afterPending(() => {
        this.#proof = null
        resolve(this.isCommitting && this.#prove())
      }),
    )
    return this.#proof
  }

  async #prove(): Promise<boolean> {
    const { schedule } = this
    return ((await isStillLeader(this.broker, schedule)) || schedule.appendProof()) && schedule.committed()
  }
}
