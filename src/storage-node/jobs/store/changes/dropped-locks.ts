// A job that is removed while it runs keeps its concurrency slot until its worker ends the attempt. A row
// records this for the next leader, and expires with the lock.

import { unlessNotReady } from '../../log/not-ready.ts'
import type { Status } from '../../rules/status.ts'
import type { Row, StatusTable } from '../../rules/table/status-table.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'

export type DroppedLock = {
  readonly lock: number
  readonly keyHash: number
  readonly worker: string
  readonly until: number
  readonly ms: number
}

/** This key hash marks the rows of dropped locks. No other row in the list of notes has a key hash. */
const MARK = 1

export function keepDroppedLock(transaction: Transaction, { claim, keyHash = 0, worker = '' }: Status): void {
  const { rules, keys } = transaction.store
  if (!(rules.runningMax > 0 || keys.canStopJobs)) return
  const dropped: DroppedLock = { lock: claim!.lock, keyHash, worker, until: claim!.until!, ms: claim!.ms! }
  transaction.setRow('droppedLock', dropped.lock, dropped, {
    list: 'notes',
    sortKey: dropped.until,
    keyHash: MARK,
  })
}

export function droppedRowsIn(table: StatusTable): Row[] {
  const ids = table.idsIn('notes', keyHash => keyHash === MARK, Number.POSITIVE_INFINITY)
  return Array.from({ length: ids.length / 2 }, (_, i) => table.get([ids[2 * i]!, ids[2 * i + 1]!])!)
}

/**
 * If the write fails, the row occupies a slot at the next leader, but only until the lock would have expired.
 */
export function forgetDroppedLock(store: Store, lock: number): void {
  if (store.rowOf('droppedLock', lock) === undefined) return
  void unlessNotReady(
    store.write(transaction => transaction.deleteRow('droppedLock', lock), true),
    undefined,
  )
}
