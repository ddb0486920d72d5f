// Decides how many more jobs and parent-child links a queue may store on its node.

import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { refusal } from './changes/steps.ts'
import { HISTORY_MS_MIN } from './history.ts'
import type { Store } from './store.ts'
import type { OpenTransaction } from './transaction.ts'

/**
 * Takes capacity for `rows` rows and returns null, or returns the error that says why they cannot be stored
 * now. There must also be capacity for `rowsLater` rows, which the descendants of the job will need.
 */
export type CapacityCheck = (rows: number, rowsLater?: number) => ChangeResult | null

/** The check calls `capacityNow` only once, because that call looks at all queue logs of the node. */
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

/**
 * Returns a check that never refuses. It is for rows that are exempt from the limit, or whose capacity was
 * checked before the transaction.
 */
export function withoutLimit(transaction: OpenTransaction): CapacityCheck {
  return rows => {
    transaction.newRows += rows
    return null
  }
}

/**
 * A queue can fill up with jobs that wait for other jobs which are not stored yet. Parents wait for their
 * children, and sent jobs wait for the topic records that precede them. If the awaited jobs needed free
 * capacity too, the queue would deadlock.
 *
 * Returns how many awaited jobs the queue still accepts, no matter how far a failover or other queues have
 * pushed it over its limit. Each such job counts until its row can be evicted. `waiting` is the number of
 * those that the queue already has and that have not started.
 */
export function spareRowsOf({ table, queueLog, spareRows }: Store, waiting: number): number {
  const recent = (list: 'completed' | 'failed'): number =>
    table.count(list) - table.countUpTo(list, queueLog.now - HISTORY_MS_MIN)
  const begun = table.count('active') + table.count('retrying') + recent('completed') + recent('failed')
  return spareRows - waiting - begun - table.count('reports')
}
