import { nextTurn } from '../../../shared/io/in-steps.ts'
import { LOOK_MS, type Routine } from '../log/routine.ts'
import type { Row } from '../rules/table/status-table.ts'
import { carryOut } from './changes/steps.ts'
import type { Store } from './store.ts'
import type { Transaction } from './transaction.ts'

/** Their statuses fit into one prefetch, and workers get their turn in between. */
const AT_ONCE = 128
const RETRY_MS = 200

export const CANNOT_COMMIT = 'the schedule cannot commit: too few of its replicas are in sync'

/** Ends the delays and backoffs of jobs when those are due. */
export class Promotion {
  readonly routine: Routine
  /** Why jobs that are due are still delayed; null: none is. */
  error: string | null = null
  readonly #store: Store

  constructor(store: Store) {
    this.#store = store
    this.routine = store.routine(store.broker.expiryClock, () => this.#promoteAll())
    this.routine.runWithin(0)
  }

  /** Called after each transaction. */
  written(): void {
    const ms = this.#nextMs
    if (ms === 0) void this.routine.run()
    else this.routine.runWithin(ms)
  }

  get #untilDueMs(): number {
    const { table, schedule } = this.#store
    const first = table.first('delayed')
    return first === undefined
      ? Number.POSITIVE_INFINITY
      : Math.max(0, Math.min(LOOK_MS, first.sortKey - schedule.now))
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

  /** Resolves with whether more may be due. */
  async #promoteSome(): Promise<boolean> {
    const store = this.#store
    const due = Math.min(AT_ONCE, store.table.countUpTo('delayed', store.schedule.now))
    const rows = store.table.slice('delayed', 0, due)
    await store.prefetch(rows.map(({ offset }) => offset))
    await store.writeEach(rows, promote)
    return due === AT_ONCE
  }
}

/** Does nothing if the job of this row has got another time, or is no longer delayed. */
export function promote(transaction: Transaction, { id }: Row): void {
  const status = transaction.statusAt(transaction.store.table.get(id))
  if (status?.list === 'delayed' && status.dueAt <= transaction.now)
    carryOut(transaction, status, { type: 'promote' })
}
