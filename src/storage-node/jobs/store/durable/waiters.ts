// A signal for a key has to find the first job of that key which waits for it. So each such job has a small row, sorted by both.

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

/** To be called for each step in the life of a job. `after` null: it is deleted. */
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

/** Returns the job that has waited longest. It reads a list of the table, so no wait may have begun in this transaction. */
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
