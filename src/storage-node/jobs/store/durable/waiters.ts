// A signal that is sent to a key has to find the first job of that key which waits for it. So each waiting
// job with a key has a small index row, sorted by a hash of the key and the signal's name.

import { hashOf } from '../../log/job-keys.ts'
import { partsIdOf } from '../../rules/names.ts'
import type { Status } from '../../rules/status.ts'
import { turnOf } from '../../rules/table/turn.ts'
import type { Alias, Transaction } from '../transaction.ts'

function sortKeyOf(keyHash: number, signal: string): number {
  return hashOf('waiter', `${keyHash} ${signal}`)[0]
}

export function isWaiter({ keyHash, wait }: Status): boolean {
  return keyHash !== undefined && wait?.signal !== undefined
}

/**
 * Call this for each change of a job's state, to update its index row. `after` is null if the job is deleted.
 */
export function followWait(transaction: Transaction, before: Status, after: Status | null): void {
  if (before.wait === after?.wait) return
  if (isWaiter(before)) transaction.deleteRow('waiter', partsIdOf(before))
  if (after === null || !isWaiter(after)) return
  const { id, keyHash, wait, turn } = after
  const placing = {
    list: 'waiters',
    sortKey: sortKeyOf(keyHash!, wait!.signal!),
    turn: turnOf(turn),
  } as const
  transaction.setRow('waiter', partsIdOf(after), { id } satisfies Alias, placing)
}

/**
 * Returns the job that has waited longest. It reads a list of the table, which does not show this
 * transaction's changes, so no job may have started to wait in this transaction.
 */
export function firstWaiterOf(transaction: Transaction, keyHash: number, signal: string): Status | undefined {
  const { table } = transaction.store
  const sortKey = sortKeyOf(keyHash, signal)
  for (let rank = table.countUpTo('waiters', sortKey - 1); ; rank++) {
    const [row] = table.slice('waiters', rank, rank + 1)
    if (row?.sortKey !== sortKey) return undefined
    const id = transaction.valueAt<Alias>(row, 'waiter')?.id
    const job = id === undefined ? undefined : transaction.status(id)
    if (job?.keyHash === keyHash && job.wait?.signal === signal) return job
  }
}
