import { nextTurn } from '../../../shared/io/in-steps.ts'
import { type BackgroundTask, LOOK_MS } from '../log/background-task.ts'
import type { Row } from '../rules/table/status-table.ts'
import { carryOut } from './changes/steps.ts'
import type { Store } from './store.ts'
import type { Transaction } from './transaction.ts'

/** The statuses of this many jobs fit into one prefetch, and workers are served between two such batches. */
const AT_ONCE = 128
const RETRY_MS = 200

export const CANNOT_COMMIT = 'the schedule cannot commit: too few of its replicas are in sync'

/** Promotes delayed jobs when their delay or backoff has ended. */
export class Promotion {
  readonly task: BackgroundTask
  /** Says why jobs that are due are still delayed. It is null if no job is stuck. */
  error: string | null = null
  readonly #store: Store

  constructor(store: Store) {
    this.#store = store
    this.task = store.task(store.broker.expiryClock, () => this.#promoteAll())
    this.task.runWithin(0)
  }

  /** Called after each transaction. */
  written(): void {
    const ms = this.#nextMs
    if (ms === 0) void this.task.run()
    else this.task.runWithin(ms)
  }

  get #untilDueMs(): number {
    const { table, queueLog } = this.#store
    const first = table.first('delayed')
    return first === undefined
      ? Number.POSITIVE_INFINITY
      : Math.max(0, Math.min(LOOK_MS, first.sortKey - queueLog.now))
  }

  get #nextMs(): number {
    return this.error === null ? this.#untilDueMs : RETRY_MS
  }

  async #promoteAll(): Promise<number> {
    const store = this.#store
    const isDue = this.#untilDueMs === 0
    this.error = isDue && !store.isCommitting ? CANNOT_COMMIT : null
    if (!isDue || this.error !== null) return this.#nextMs
    while (await this.#promoteSome()) await nextTurn(store.broker.clock)
    return this.#nextMs
  }

  /** Resolves with true if more jobs may be due. */
  async #promoteSome(): Promise<boolean> {
    const store = this.#store
    const due = Math.min(AT_ONCE, store.table.countUpTo('delayed', store.queueLog.now))
    const rows = store.table.slice('delayed', 0, due)
    await store.prefetch(rows.map(({ offset }) => offset))
    await store.writeEach(rows, promote)
    return due === AT_ONCE
  }
}

/** Does nothing if the job has been rescheduled to a later time, or is no longer delayed. */
export function promote(transaction: Transaction, { id }: Row): void {
  const status = transaction.statusAt(transaction.store.table.get(id))
  if (status?.list === 'delayed' && status.dueAt <= transaction.now)
    carryOut(transaction, status, { type: 'promote' })
}
