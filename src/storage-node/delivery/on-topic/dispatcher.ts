import { CANNOT_COMMIT } from '../job-store/promotion.ts'
import type { Store } from '../job-store/store.ts'
import type { Written } from '../job-store/transaction.ts'
import type { Routine } from '../schedule/routine.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { PriorityWindow, QUIET_MS } from './priority-window.ts'
import type { Reconciler } from './reconciler.ts'
import { RecordSender, type SendError } from './record-sender.ts'

const RETRY_MS = 200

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
    this.routine = store.routine(store.broker.expiryClock, () => this.#dispatch())
  }

  get #monotonic(): number {
    return this.#store.broker.clock.monotonic()
  }

  /** Called after each transaction. */
  written({ effects }: Written): void {
    this.window.count(effects.of('begunOnTopic').length, this.#monotonic)
    this.#sender.withdraw(effects.of('withdrawnRun'))
    if (this.error === null && this.#hasWork) void this.routine.run()
    else this.routine.runWithin(this.#nextMs)
  }

  get #hasWork(): boolean {
    const { table, rules } = this.#store
    if (rules.isDirect) return false
    return table.count('ready') > 0 || this.window.capacity(table, this.#monotonic) > 0 || this.#shouldRecall
  }

  get #shouldRecall(): boolean {
    const { window } = this
    const now = this.#monotonic
    return (
      !this.#store.rules.isDirect &&
      now >= this.#recallsFrom &&
      window.mayRecall(now) &&
      window.isOvertaken(this.#store.table)
    )
  }

  get #nextMs(): number {
    const { table, rules } = this.#store
    if (this.error !== null) return RETRY_MS
    if (this.#hasWork) return 0
    return !rules.isDirect && this.window.isOvertaken(table) ? QUIET_MS : Number.POSITIVE_INFINITY
  }

  async #dispatch(): Promise<number> {
    const store = this.#store
    if (!this.#hasWork && !this.#sender.hasBatches) {
      this.error = null
      return this.#nextMs
    }
    if (!store.isCommitting) {
      this.error = CANNOT_COMMIT
      return RETRY_MS
    }

    if (this.#shouldRecall && !(await this.#reconciler.recall()))
      this.#recallsFrom = this.#monotonic + QUIET_MS
    this.error = await this.#sender.round(this.window.capacity(store.table, this.#monotonic))
    if (this.error === null && this.#hasWork) void this.routine.run()
    return this.#nextMs
  }
}
