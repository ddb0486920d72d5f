import { carryOut } from '../job-store/changes/steps.ts'
import type { Store } from '../job-store/store.ts'
import { LOOK_MS, Routine } from '../schedule/routine.ts'
import type { HeldLock, HeldLocks } from './held-locks.ts'

type EndDropped = (isOver: (held: HeldLock) => boolean) => void

/** Ends the direct locks that their workers have not renewed. */
export class LockExpiry {
  readonly routine: Routine
  readonly #store: Store
  readonly #locks: HeldLocks
  readonly #endDropped: EndDropped

  constructor(store: Store, locks: HeldLocks, endDropped: EndDropped) {
    this.#store = store
    this.#locks = locks
    this.#endDropped = endDropped
    this.routine = new Routine(store.broker.expiryClock, () => this.#expire())
    if (!locks.isLoaded) void this.routine.run()
  }

  /** Called after each transaction. */
  written(): void {
    if (this.#locks.size + this.#locks.droppedCount > 0) this.routine.runWithin(LOOK_MS)
  }

  async #expire(): Promise<number> {
    const { schedule } = this.#store
    const locks = this.#locks
    if (!schedule.isOurs) return Number.POSITIVE_INFINITY
    const isOver = ({ until }: HeldLock): boolean => until <= schedule.now
    locks.cutTo(schedule.now)
    this.#endDropped(isOver)
    await locks.change(isOver, (transaction, status) => carryOut(transaction, status, { type: 'expire' }))
    const { now } = schedule
    const first = locks.droppedCount > 0 ? LOOK_MS : Number.POSITIVE_INFINITY
    return locks.all.reduce((ms, { until }) => Math.min(ms, LOOK_MS, Math.max(1, until - now)), first)
  }
}
