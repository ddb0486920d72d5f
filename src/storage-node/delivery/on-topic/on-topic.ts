// Entry point of this room. Only the wiring of a leader imports it.

import { within } from '../../../shared/io/clock.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Begun } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { JobTimes } from '../../queues/job-times.ts'
import type { StatusTable } from '../../queues/table/status-table.ts'
import { MARKS } from '../../queues/table/turn.ts'
import { capacityCheck } from '../job-store/capacity.ts'
import type { Store } from '../job-store/store.ts'
import type { Written } from '../job-store/transaction.ts'
import { intakeRowOf, takenInBy } from '../migration/intake-row.ts'
import type { Routine } from '../schedule/routine.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { beginAttempt } from './begin-attempt.ts'
import { Dispatcher } from './dispatcher.ts'
import { LastEnds } from './last-ends.ts'
import { Reconciler } from './reconciler.ts'

const FLUSH_MS = 1_000
/** The queue is asked soon again when it has had news, and else ever more rarely. */
const RECONCILE_MS = { min: 20, max: 2_000 }

export type OnTopicParts = {
  readonly writer: TargetWriter
  readonly times: () => JobTimes
}

/** Carries the tracked jobs of one queue through its topic. */
export class OnTopic {
  readonly reconciler: Reconciler
  readonly lastEnds: LastEnds
  readonly #store: Store
  readonly #parts: OnTopicParts
  readonly #dispatcher: Dispatcher
  readonly #reconciling: Routine
  #reconcileMs = RECONCILE_MS.max

  /** False for a direct queue, unless it still has jobs in its topic, or on their way there. */
  static isNeededBy({ rules, table }: Store): boolean {
    return !rules.isDirect || countInTopic(table) + table.count('batches') > 0
  }

  constructor(store: Store, parts: OnTopicParts) {
    this.#store = store
    this.#parts = parts
    this.reconciler = new Reconciler(store)
    this.lastEnds = new LastEnds(store.broker.clock)
    this.#dispatcher = new Dispatcher(store, parts.writer, this.reconciler)
    this.#reconciling = store.routine(store.broker.expiryClock, () => this.#reconcile())
    this.#dispatcher.routine.runWithin(0)
    this.#reconciling.runWithin(0)
  }

  /** Why jobs that are due are not in the topic; null: they are. */
  get error(): string | null {
    return this.#dispatcher.error
  }

  /** Called after each transaction. */
  written(written: Written): void {
    this.#dispatcher.written(written)
    this.#reconciling.runWithin(RECONCILE_MS.max)
  }

  /** Sends the jobs that are due to the topic. */
  dispatch(): Promise<void> {
    return this.#dispatcher.routine.run()
  }

  /** Resolves with whether any job waits, when those that are on their way have reached the topic. */
  async flush(): Promise<boolean> {
    const { table, broker } = this.#store
    if (table.count('ready') + table.count('prioritized') > 0)
      await within(this.dispatch(), FLUSH_MS, broker.timeouts, undefined)
    return table.count('waiting') + table.count('offered') > 0
  }

  async begin({ worker, jobs, window, wanted }: RequestIn<typeof messages.beginAttempts>): Promise<Begun[]> {
    const store = this.#store
    const { times } = this.#parts
    // The queue may have been direct under release 0.8.
    const wasTakenIn = takenInBy(await intakeRowOf(store))
    const removed = this.#store.removedRecords
    const beginner = { worker, window, times: times(), removed, wasTakenIn }
    // A record that does not fit into a write has no status yet, and goes without.
    const results = jobs.map((): Begun => 'untracked')
    this.#noteDemand(Math.min(wanted, window?.max ?? wanted))
    await store.writeEach(
      [...jobs.keys()],
      (transaction, i): Begun => {
        // The asking node has not heard yet that the queue is direct. It gives the record back, and the cursor gets it.
        if (store.rules.isDirect) return 'unknown'
        return beginAttempt(transaction, jobs[i]!, {
          ...beginner,
          takeRow: () => capacityCheck(transaction)(1) === null,
        })
      },
      (i, begun) => (results[i] = begun),
    )
    return results
  }

  /** A worker of a queue that is at a limit has free slots too. Jobs for those would only get in the way of more urgent ones. */
  #noteDemand(wanted: number): void {
    if (wanted === 0) return
    const { rules, table, broker } = this.#store
    const byRate = rules.rate === null ? wanted : Math.floor(1e6 / rules.rate.intervalUs)
    const byRunning = rules.runningMax === 0 ? wanted : rules.runningMax - table.count('active') - 1
    this.#dispatcher.window.want(Math.min(wanted, byRate, byRunning), broker.clock.monotonic())
  }

  async #reconcile(): Promise<number> {
    const { table, broker } = this.#store
    const { window } = this.#dispatcher
    // An idle queue comes back until it has freed its last ends.
    if (countInTopic(table) === 0)
      return this.lastEnds.recent().length > 0 ? RECONCILE_MS.max : Number.POSITIVE_INFINITY
    const { ended, unknown } = await this.reconciler.check()
    window.stuck = unknown
    // For share consumers, this is all that tells how fast jobs begin.
    window.count(2 * ended, broker.clock.monotonic())
    if (ended + unknown > 0) void this.dispatch()
    this.#reconcileMs = ended > 0 ? RECONCILE_MS.min : Math.min(RECONCILE_MS.max, 2 * this.#reconcileMs)
    return this.#reconcileMs
  }
}

function countInTopic(table: StatusTable): number {
  const running = table.count('active') - table.countMarked('active', MARKS.direct)
  return table.count('waiting') + table.count('offered') + running
}
