import type { Soon } from 'dmq-wire/base/soon'
import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { type ShareRules, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { subscribedTopicOf, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { Broker } from '../../broker/broker.ts'
import { BackgroundTask, type TaskWork } from '../log/background-task.ts'
import { hashOf, hasKind, type Kind } from '../log/job-keys.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { QueueLogLeader } from '../log/queue-log-leader.ts'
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

/** Work returns this if it has changed nothing and needs to run again in a transaction of its own. */
export const ALONE = Symbol('alone')

const SPARE_ROWS = 1_000

export type StoreParts = {
  readonly broker: Broker
  readonly recent: RecentRecords
  /**
   * Returns how many more rows the queue can store. The number is negative if the queue is over its limit.
   */
  readonly capacity: () => number
  /** Counts the rows that will be free once the workers of this node's queues have caught up. */
  readonly passingRows: () => number
  readonly spareRows?: number | undefined
  readonly steps?: StepLimits | undefined
}

/** The other modules of a leader take part in each transaction through these hooks. */
export type StoreHooks = {
  /** Runs as the last step of each transaction. */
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

/** These values are derived from the cluster metadata, and are cached until it changes. */
type Facts = {
  readonly image: Image
  readonly version: number
  readonly queue: string
  readonly target: Topic | undefined
  readonly source: Topic | undefined
  readonly rules: ShareRules
  readonly batchBytesMax: number
  readonly jobBytesMax: number
  readonly resultBytesMax: number
}

/**
 * Reads and writes the records of a queue's jobs. One transaction runs at a time, and none waits for a
 * commit.
 */
export class Store {
  /**
   * The last window of the workers' rate limit that was used up. It is remembered here because that limit is
   * known only from the workers' requests.
   */
  lastFullWindow: { readonly max: number; readonly ms: number; readonly end: number } | null = null
  /**
   * This is true while the queue's subscription knows of unread events, so the queue does not count as
   * drained. `owesDrained` is true if a `drained` event was withheld for that reason.
   */
  isBehind = false
  owesDrained = false
  /** This is null while the queue log is being migrated. */
  hooks: StoreHooks | null = null
  readonly broker: Broker
  readonly queueLog: QueueLogLeader
  readonly keys = new Keys(this)
  readonly overlap: Overlap
  readonly capacity: StoreParts['capacity']
  readonly passingRows: StoreParts['passingRows']
  /** Jobs that other jobs wait for may exceed the queue's limit by this many rows. */
  readonly spareRows: number
  readonly steps: StepLimits
  /** The log end offset at the time when this node became the leader. */
  readonly firstOffset: number
  readonly #parts: StoreParts
  readonly #owner: number
  readonly #waiting: Work[] = []
  readonly #tasks: BackgroundTask[] = []
  #isWriting = false
  #known: Facts | null = null
  #counters: Counters | null = null
  /** The pending proof of leadership, which concurrent reads share. */
  #proof: Promise<boolean> | null = null

  constructor(queueLog: QueueLogLeader, parts: StoreParts) {
    this.broker = parts.broker
    this.queueLog = queueLog
    this.overlap = new Overlap(parts.broker.clock)

    this.capacity = parts.capacity
    this.passingRows = parts.passingRows
    this.spareRows = parts.spareRows ?? SPARE_ROWS
    this.steps = parts.steps ?? USUAL_STEPS
    this.firstOffset = queueLog.hosted.end
    this.#parts = parts
    this.#owner = parts.recent.newOwner()
  }

  get table(): StatusTable {
    return this.queueLog.statuses.table
  }

  get #facts(): Facts {
    const { clusterView } = this.broker
    const { image } = clusterView
    if (this.#known?.image === image && this.#known.version === image.version) return this.#known
    const { targetName: queue, batchBytesMax } = this.queueLog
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

  /** Returns the name of the queue that owns the statuses, which is the name of the queue log's target. */
  get queue(): string {
    return this.#facts.queue
  }

  get target(): Topic | undefined {
    return this.#facts.target
  }

  /** Returns the topic whose events become jobs of this queue. */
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

  /** Returns the maximum size of a job's result. */
  get resultBytesMax(): number {
    return this.#facts.resultBytesMax
  }

  /**
   * A full disk does not make this false, because jobs must be able to finish and be removed to free space.
   */
  get isCommitting(): boolean {
    return this.queueLog.isLoaded && this.queueLog.isOurs && this.queueLog.hosted.isCommitting
  }

  /**
   * Returns why no job may start, or null if there is enough disk space. On a nearly full disk, storing the
   * outcome of a job would use up the space that a purge and a compaction need.
   */
  get diskFault(): string | null {
    const { writeFault } = this.broker
    return writeFault === null || this.broker.hasReserveFor(0) ? null : writeFault
  }

  /**
   * Returns a background task that runs only while this node leads the queue log. Otherwise a deposed leader
   * would keep sending state that its successor has since changed.
   */
  task(clock: Clock, work: TaskWork): BackgroundTask {
    this.#tasks.push(new BackgroundTask(clock, () => (this.queueLog.isOurs ? work() : Promise.resolve())))
    return this.#tasks.at(-1)!
  }

  stopTasks(): void {
    for (const task of this.#tasks) task.stop()
  }

  rowOf(kind: Kind, name?: string | number): Row | undefined {
    return this.table.get(hashOf(kind, name))
  }

  /** Returns null if the record has been deleted. */
  recordAt(offset: number): Soon<ReadRecord | null> {
    return this.queueLog.recordAtOnce(offset) ?? this.#read(offset)
  }

  async #read(offset: number): Promise<ReadRecord | null> {
    const { queueLog } = this
    let record = await queueLog.recordAt(offset)
    if (record === null && offset >= queueLog.hosted.highWatermark && (await queueLog.committed()))
      record = await queueLog.recordAt(offset)
    if (record === null) throw new NotLeaderOrNotReady()
    return record === 'gone' ? null : record
  }

  /**
   * Parses the value of a row from its record. If the record has been deleted, this deletes the row too and
   * returns undefined. A record of another `kind` counts as deleted, because a header or a snapshot in a
   * forged backup could otherwise pass off any record as the link of a flow.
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

  /** Returns null if the record has been deleted. */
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
    return offset < this.queueLog.hosted.start ? undefined : this.recentAt(offset)
  }

  remember(offset: number, value: object, length: number): void {
    this.#parts.recent.set(this.#owner, offset, value, length)
  }

  rememberData(offset: number, data: KeyAndValue): void {
    this.#parts.recent.setData(this.#owner, offset, data)
  }

  /**
   * Loads records that the caller is about to read one by one. Returns null if there is nothing to wait for.
   */
  prefetch(offsets: readonly number[]): Promise<unknown> | null {
    return this.queueLog.prefetch(
      offsets.filter(offset => offset >= 0 && this.recentAt(offset) === undefined),
    )
  }

  /** Drops a cache entry that is no longer needed, because each garbage collection would copy it. */
  forgetAt(offset: number | undefined): void {
    if (offset !== undefined) this.#parts.recent.delete(this.#owner, offset)
  }

  async counters(): Promise<Counters> {
    if (this.#counters !== null) return this.#counters
    const stored = await this.valueAt<Counters>(this.rowOf('counters'))
    this.#counters ??= countersOfNewLeader(
      stored,
      `${this.queueLog.now.toString(36)}${this.queueLog.hosted.leaderEpoch}`,
    )
    return this.#counters
  }

  /**
   * Returns the last sequence number of the last transaction that was applied to the table. {@link counters}
   * must have been read before.
   */
  get lastSequence(): number {
    return this.#counters!.lastTurn
  }

  /**
   * Runs an operation, and appends its changes as one batch. No client may learn of them before they are
   * committed, see {@link committed}. Set `joins` if the operation reads no list of the table, which lets it
   * share the transaction of the work before it.
   */
  write<T>(operation: Operation<Transaction, T>, joins = false): Promise<T> {
    return this.writeMany(transaction => transaction.run(operation), joins)
  }

  /** Works like {@link write}, for work that runs several operations and may wait between them. */
  writeMany<T>(run: (transaction: OpenTransaction) => Soon<T | typeof ALONE>, joins = false): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ run, joins, resolve, reject, result: undefined })
      if (!this.#isWriting) void this.#writeAll()
    })
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    // Yield once, so that all calls from the same socket read are queued and can share a transaction.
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

  /**
   * Runs the first work and any queued works that may join it in one transaction, and adds those to `works`.
   * Resolves with true if the commit should overlap with the next transaction.
   */
  async #writeTogether(works: Work[]): Promise<boolean> {
    if (!this.isCommitting) throw new NotLeaderOrNotReady()
    this.queueLog.followStart()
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
      return this.overlap.appended(written.statuses.size, () => this.queueLog.committed())
    } finally {
      transaction.end(isStored)
    }
  }

  /**
   * Runs an operation for each item, in as many transactions as needed. An item whose changes do not fit even
   * into an empty transaction is skipped, and `done` is not called for it.
   */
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
   * Runs `work`, and resolves with its result once everything that it read or wrote is committed, and no
   * other leader can have written anything newer. Every response about jobs goes through this, or a client
   * could see a state that a failover rolls back. If `isFinal` returns false, the result promises nothing to
   * the client and is returned without waiting.
   */
  async committed<T>(work: () => Soon<T>, isFinal?: (result: T) => boolean): Promise<T> {
    const { queueLog } = this
    const since = queueLog.hosted.end
    const working = work()
    const result = working instanceof Promise ? await working : working
    if (isFinal?.(result) === false) return result
    // The commit of a batch that was appended meanwhile proves the leadership too.
    const isCommitted = await (queueLog.hosted.end === since ? this.#sharedProof() : queueLog.committed())
    if (!isCommitted || !queueLog.isOurs) throw new NotLeaderOrNotReady()
    return result
  }

  /**
   * Emits a withheld `drained` event once the subscription has caught up. This is needed because its last
   * events may have produced no job whose end would emit it.
   */
  async reportIfDrained(): Promise<void> {
    if (!this.owesDrained) return
    this.owesDrained = false
    await this.write(transaction => transaction.reportIfDrained())
  }

  /** Throws unless this node is still the leader and everything that it has written is committed. */
  proveLeadership(): Promise<void> {
    return this.committed(() => {})
  }

  /**
   * Waits until everything written so far is committed. It does not prove leadership, so it writes nothing,
   * and it may succeed on a deposed leader.
   */
  async caughtUp(): Promise<void> {
    if (!(await this.queueLog.committed())) throw new NotLeaderOrNotReady()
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
    const { queueLog } = this
    return ((await isStillLeader(this.broker, queueLog)) || queueLog.appendProof()) && queueLog.committed()
  }
}
