// The rows of the signals that no job has taken yet, and their expiry.

import { type Addressee, type Mailbox, nextLookAt, withoutExpired } from '../../rules/mailbox.ts'
import type { List, StatusTable } from '../../rules/table/status-table.ts'
import { hasNamesakes, jobOfRun } from '../find-job.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'

const AT_ONCE = 2_000
/** A key with a row in one of these has a job that may still wait for a signal. */
const LIVE: readonly List[] = ['delayed', 'ready', 'prioritized', 'active', 'blocked', 'failed', 'parked']

function rowNameOf(to: Addressee, name: string): string {
  return JSON.stringify([to, name])
}

export function mailboxOf(transaction: Transaction, to: Addressee, name: string): Mailbox {
  return transaction.row<Mailbox>('mailbox', rowNameOf(to, name)) ?? { to, name, signals: [] }
}

export function putMailbox(transaction: Transaction, box: Mailbox): void {
  const { to, name, signals } = box
  if (signals.length === 0) return transaction.deleteRow('mailbox', rowNameOf(to, name))
  const keyHash = 'keyHash' in to ? to.keyHash : 0
  transaction.setRow('mailbox', rowNameOf(to, name), box, {
    list: 'mailboxes',
    sortKey: nextLookAt(box, transaction.now),
    keyHash,
  })
}

/** Deletes the signals that no job can take any more. Resolves with whether more may be due. */
export async function expireSignals(store: Store): Promise<boolean> {
  const { table, schedule } = store
  const rows = table.slice('mailboxes', 0, Math.min(AT_ONCE, table.countUpTo('mailboxes', schedule.now)))
  const idleKeys = keysWithoutJobs(table, new Set(rows.flatMap(({ keyHash }) => keyHash || [])))
  await store.writeEach(rows, (transaction, row) => {
    const box = table.isCurrent(row) ? transaction.valueAt<Mailbox>(row, 'mailbox') : undefined
    if (box === undefined) return
    const hasJobs = 'keyHash' in box.to ? !idleKeys.has(box.to.keyHash) : hasLiveJob(transaction, box.to)
    putMailbox(transaction, withoutExpired(box, hasJobs, transaction.now))
  })
  return rows.length === AT_ONCE
}

function keysWithoutJobs(table: StatusTable, keys: Set<number>): Set<number> {
  for (const list of LIVE)
    table.each(list, keyHash => {
      keys.delete(keyHash)
      return keys.size > 0
    })
  return keys
}

function hasLiveJob(transaction: Transaction, to: Exclude<Addressee, { keyHash: number }>): boolean {
  if ('id' in to && hasNamesakes(transaction.store, to.id)) return true
  const job = 'id' in to ? transaction.status(to.id) : jobOfRun(transaction, to.runId)
  return job !== undefined && job.list !== 'completed'
}
