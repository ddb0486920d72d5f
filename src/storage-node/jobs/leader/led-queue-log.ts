import { DmqError } from 'dmq-wire/base/errors'
import { Semaphore } from 'dmq-wire/base/semaphore'
import { within } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { Rounds } from '../../delayed-records/rounds.ts'
import { TargetWriter } from '../../delayed-records/target-writer.ts'
import { BackgroundTask, LOOK_MS } from '../log/background-task.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { QueueLogLeader } from '../log/queue-log-leader.ts'
import { migrateLog } from '../migration/migrate-log.ts'
import type { Named } from '../repeating/repeating-jobs.ts'
import { RepeatingJobs } from '../repeating/repeating-jobs.ts'
import { CANNOT_COMMIT } from '../store/promotion.ts'
import type { StoreParts } from '../store/store.ts'
import { Store } from '../store/store.ts'
import { JobLeader, type JobLeaderParts } from './job-leader.ts'

/** A round costs two commits, so jobs that are due within this time share one. */
const ROUND_MS = 10
const RETRY_MS = 200

/** A caller waits no longer for the migration of a log. It is told so, and asks again. */
const MIGRATION_MS = 1_000

export type LedQueueLogParts = JobLeaderParts &
  StoreParts & {
    /** Called when the table does not follow the log any more, as after the marker of a transaction. */
    readonly renew: () => void
  }

/** Runs one queue log: it begins a round whenever records are due, and starts the queue whose log it is. */
export class LedQueueLog {
  readonly queueLog: QueueLogLeader
  readonly repeating: RepeatingJobs
  readonly rounds: Rounds
  /** Null: it is no queue's log, or that is not migrated far enough to serve. */
  queue: JobLeader | null = null
  #error: string | null = null
  readonly #broker: Broker
  readonly #parts: LedQueueLogParts
  readonly #writer: TargetWriter
  readonly #deliveries: BackgroundTask
  /** A repeating job has space for one extra run that is not added yet. */
  readonly #extraRuns = new Semaphore(1)
  #store: Store | null = null

  constructor(queueLog: QueueLogLeader, parts: LedQueueLogParts) {
    const { broker, target } = parts
    this.#parts = parts
    this.queueLog = queueLog
    this.#broker = broker
    this.repeating = new RepeatingJobs(queueLog)
    this.#writer = new TargetWriter(broker, target)
    this.rounds = new Rounds({
      broker,
      queueLog,
      writer: this.#writer,
      repeating: this.repeating,
      queue: () => this.queue,
    })
    this.#deliveries = new BackgroundTask(
      broker.expiryClock,
      () => this.#deliverAll(),
      () => this.#scheduleNextRound(),
    )
    queueLog.onJobs = () => this.#scheduleNextRound()
    // A queue has work to do, also if nobody asks.
    void queueLog.loading.then(() => this.metadataChanged())
  }

  /** Why due jobs cannot run, or why the queue does not serve yet; null: all is well. */
  get error(): string | null {
    return this.#error ?? this.queue?.promotion.error ?? null
  }

  get #awaitsMigration(): boolean {
    return this.queue === null && this.queueLog.isLoaded && this.queueLog.isOurs && this.queueLog.isOfQueue
  }

  metadataChanged(): void {
    if (this.queue !== null && !this.queueLog.isOfQueue) {
      // Its queue is deleted, and the log is kept. A later queue with its name begins with a new leader.
      this.queueLog.close()
      return this.#parts.renew()
    }
    this.queue?.metadataChanged()
    if (this.#awaitsMigration) void this.#deliveries.run()
  }

  /** Resolves with {@link queue}, after a moment if that may help. */
  async migrated(): Promise<JobLeader | null> {
    if (this.#awaitsMigration && this.#error === null)
      await within(this.#deliveries.run(), MIGRATION_MS, this.#broker.timeouts, undefined)
    return this.queue
  }

  /** Runs between two rounds, which would change the records that it migrates. */
  async #startQueue(): Promise<void> {
    this.#store ??= new Store(this.queueLog, this.#parts)
    const store = this.#store
    const { topics } = this.#parts.dispatch
    try {
      await migrateLog(store, { topics, writer: this.#writer, settleAll: () => this.rounds.settleAll() })
      this.#error = null
      if (this.#awaitsMigration) this.queue = new JobLeader(store, this.#parts)
    } catch (error) {
      if (!(error instanceof DmqError || error instanceof NotLeaderOrNotReady)) throw error
      this.#error = error instanceof DmqError ? error.message : CANNOT_COMMIT
    }
  }

  /** Resolves when the run is a job, or its caller would take the run before for it. */
  runNow(named: Named, requestId: string): Promise<RepeatResult> {
    return this.#extraRuns.run(() => this.#runNow(named, requestId))
  }

  async #runNow(named: Named, requestId: string): Promise<RepeatResult> {
    const result = await this.repeating.runNow(named, requestId)
    if (result !== 'changed' && result !== 'unchanged') return result
    await this.#deliveries.run()
    const [repeat] = await Array.fromAsync(this.repeating.list(named.name, -1))
    return repeat === null || repeat?.state.extra?.isPending ? UNKNOWN : result
  }

  stop(): void {
    this.queue?.stop()
    this.queueLog.close()
    this.#deliveries.stop()
  }

  get #firstDue(): number {
    return Math.min(
      this.queueLog.jobs.firstDue,
      this.queue === null ? Number.POSITIVE_INFINITY : this.queueLog.repeats.firstDue,
    )
  }

  /** For so long the first job has been due, by this node's clock. */
  get lateMs(): number {
    return Math.max(0, Math.floor(this.#broker.expiryClock.epoch() - this.#firstDue))
  }

  #scheduleNextRound(): void {
    if (!this.queueLog.isOurs) return this.#parts.renew()
    if (this.#awaitsMigration) return this.#deliveries.runWithin(RETRY_MS)
    const due = this.#firstDue
    if (due === Number.POSITIVE_INFINITY || !this.queueLog.isLoaded) return
    const ms = Math.min(
      LOOK_MS,
      Math.max(due - this.queueLog.now, this.#error === null ? ROUND_MS : RETRY_MS),
    )
    this.#deliveries.runWithin(ms)
  }

  async #deliverAll(): Promise<void> {
    const { queueLog } = this
    if (this.#awaitsMigration) await this.#startQueue()
    if (this.#awaitsMigration) return
    // Jobs that become due meanwhile wait for the next timer. The clock may also be set back.
    const now = this.queueLog.now
    if (queueLog.isOurs) queueLog.followStart()
    while (queueLog.isOurs && this.#firstDue <= Math.min(now, queueLog.now)) {
      this.#error = await this.rounds.run()
      if (this.#error !== null) return
      await nextTurn(this.#broker.clock)
    }
    this.#error = null
    this.#scheduleNextRound()
  }
}
