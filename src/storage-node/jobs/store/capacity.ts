// How many more jobs and links a queue may store at its node.

import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { refusal } from './changes/steps.ts'
import { HISTORY_MS_MIN } from './history.ts'
import type { Store } from './store.ts'
import type { OpenTransaction } from './transaction.ts'

/** Takes so many rows, or returns why they cannot be stored now. `rowsLater` must be free too, for the descendants of a job. */
export type CapacityCheck = (rows: number, rowsLater?: number) => ChangeResult | null

/** `capacityNow` is asked once, since it looks at all schedules of the node. */
export function capacityCheck(
  transaction: OpenTransaction,
  capacityNow = transaction.store.capacity,
): CapacityCheck {
  const { store } = transaction
  let capacity: number | undefined
  return (rows, rowsLater = 0) => {
    if (store.broker.writeFault !== null) return refusal('KAFKA_STORAGE_ERROR', store.broker.writeFault)
    capacity ??= capacityNow()
    if (rows === 0 || transaction.newRows + rows + rowsLater <= capacity) {
      transaction.newRows += rows
      return null
    }
    return refusal(
      'SCHEDULE_FULL',
      `the leader of the schedule of ${store.queue} has no room for ${rows + rowsLater > 1 ? `the ${rows + rowsLater} jobs and links of this flow` : 'another job'}, and forgets no unfinished one. Let workers catch up, or raise its --memory`,
    )
  }
}

/** For rows that no limit may refuse, or whose capacity was checked before the transaction. */
export function withoutLimit(transaction: OpenTransaction): CapacityCheck {
  return rows => {
    transaction.newRows += rows
    return null
  }
}

/**
 * A queue may be full of jobs that wait for others which are not stored yet: parents for their children, and sends for the records before
 * them. If those needed capacity too, the queue would never move again.
 *
 * Returns how many such jobs a queue takes, however far a failover or other queues have pushed it beyond its limit. Each counts until its
 * row can give way. `waiting`: those that it has, and that have not begun.
 */
export function spareRowsOf({ table, schedule, spareRows }: Store, waiting: number): number {
  const recent = (list: 'completed' | 'failed'): number =>
    table.count(list) - table.countUpTo(list, schedule.now - HISTORY_MS_MIN)
  const begun = table.count('active') + table.count('retrying') + recent('completed') + recent('failed')
  return spareRows - waiting - begun - table.count('reports')
}
