import { nextTurn } from '../../../shared/io/in-steps.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import type { Store } from '../job-store/store.ts'
import type { Transaction } from '../job-store/transaction.ts'
import { Routine } from '../schedule/routine.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { PriorityWindow, QUIET_MS, RECALLS_BELOW } from './priority-window.ts'
import type { Reconciler } from './reconciler.ts'
import { RecordSender, type SendError } from './record-sender.ts'

const AT_ONCE = 1_000
const RETRY_MS = 200
/** Timers do not follow when the date is set. */
const LOOK_MS = 1_000

/** Decides which tracked jobs go to the queue, and when. */
export class Dispatcher {
  readonly window = new PriorityWindow()
  readonly routine: Routine
  /** Why jobs that are due are not in the queue; null: they are. */
  error: SendError = null
  readonly #store: Store
  readonly #sender: RecordSender
  readonly #reconciler: Reconciler
  /** A job that a consumer holds cannot be recalled, so the next try waits until this time. */
  #recallsFrom = Number.NEGATIVE_INFINITY

  constructor(store: Store, writer: TargetWriter, reconciler: Reconciler) {
    this.#reconciler = reconciler
    this.#store = store
    this.#sender = new RecordSender(store, writer)
    this.routine = new Routine(store.broker.expiryClock, () => this.#dispatch())
  }

  get #monotonic(): number {
    return this.#store.broker.clock.monotonic()
  }

  /** Called after each transaction. */
  written({ begins, withdrawn }: Transaction): void {
    this.window.count(begins, this.#monotonic)
    this.#sender.withdraw(withdrawn)
    if (this.error === null && this.#hasWork) void this.routine.run()
    else this.routine.runWithin(this.#nextMs)
  }

  get #hasWork(): boolean {
    const { table, schedule } = this.#store
    const isDue = (table.first('delayed')?.sortKey ?? Number.POSITIVE_INFINITY) <= schedule.now
    if (this.#store.rules.isDirect) return isDue
    return (
      isDue ||
      table.count('ready') > 0 ||
      this.window.capacity(table, this.#monotonic) > 0 ||
      this.#shouldRecall
    )
  }

  get #shouldRecall(): boolean {
    const { window } = this
    const now = this.#monotonic
    // Where slots are free, all jobs in the queue begin together.
    return (
      !this.#store.rules.isDirect &&
      now >= this.#recallsFrom &&
      window.count(0, now) < RECALLS_BELOW &&
      window.demand(now) === 0 &&
      window.isOvertaken(this.#store.table)
    )
  }

  get #nextMs(): number {
    const { table, schedule } = this.#store
    if (this.error !== null) return RETRY_MS
    if (this.#hasWork) return 0
    const dueAt = table.first('delayed')?.sortKey
    const untilDue = dueAt === undefined ? Number.POSITIVE_INFINITY : Math.min(LOOK_MS, dueAt - schedule.now)
    return !this.#store.rules.isDirect && this.window.isOvertaken(table)
      ? Math.min(QUIET_MS, untilDue)
      : untilDue
  }

  async #dispatch(): Promise<number> {
    const store = this.#store
    if (!store.schedule.isOurs) return Number.POSITIVE_INFINITY
    if (!this.#hasWork && !this.#sender.hasBatches) {
      this.error = null
      return this.#nextMs
    }
    if (!store.isCommitting) {
      this.error = 'the schedule cannot commit: too few of its replicas are in sync'
      return RETRY_MS
    }
    while (await this.#promote()) await nextTurn(store.broker.clock)
    if (this.#shouldRecall && !(await this.#reconciler.recall()))
      this.#recallsFrom = this.#monotonic + QUIET_MS
    this.error = await this.#sender.round(this.window.capacity(store.table, this.#monotonic))
    if (this.error === null && this.#hasWork) void this.routine.run()
    return this.#nextMs
  }

  /** Ends the delay of jobs that are due. Resolves with whether there may be more. */
  async #promote(): Promise<boolean> {
    const store = this.#store
    const due = Math.min(AT_ONCE, store.table.countUpTo('delayed', store.schedule.now))
    await store.writeEach(store.table.slice('delayed', 0, due), async (transaction, row) => {
      const status = await transaction.statusAt(store.table.get(row.id))
      if (status?.list === 'delayed' && status.dueAt <= transaction.now)
        await carryOut(transaction, status, { type: 'promote' })
    })
    return due === AT_ONCE
  }
}
