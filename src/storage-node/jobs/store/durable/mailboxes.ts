// A mailbox is a row that stores signals which no job has received yet. This module writes and expires them.

import { type Addressee, existsSince, type Mailbox, nextLookAt, withoutExpired } from '../../rules/mailbox.ts'
import type { Status } from '../../rules/status.ts'
import type { List } from '../../rules/table/status-table.ts'
import { hasJobsWithSameId, jobOfRun } from '../find-job.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'

const AT_ONCE = 2_000
/**
 * A key with more jobs than this keeps its signals, so that the check for expiry reads only a few records.
 */
const JOBS_READ = 50
const ALWAYS = Number.NEGATIVE_INFINITY
const NEVER = Number.POSITIVE_INFINITY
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

/** Deletes the signals that no job can receive any more. Resolves with true if more may be due. */
export async function expireSignals(store: Store): Promise<boolean> {
  const { table, queueLog } = store
  const rows = table.slice('mailboxes', 0, Math.min(AT_ONCE, table.countUpTo('mailboxes', queueLog.now)))
  const oldest = await oldestJobsOf(
    store,
    rows.flatMap(({ keyHash }) => keyHash || []),
  )
  await store.writeEach(rows, (transaction, row) => {
    const box = table.isCurrent(row) ? transaction.valueAt<Mailbox>(row, 'mailbox') : undefined
    if (box === undefined) return
    const { to } = box
    const jobsSince =
      'keyHash' in to ? (oldest.get(to.keyHash) ?? ALWAYS) : hasLiveJob(transaction, to) ? ALWAYS : NEVER
    putMailbox(transaction, withoutExpired(box, jobsSince, transaction.now))
  })
  return rows.length === AT_ONCE
}

/**
 * Resolves with the creation time of the oldest job of each key. A key is left out if that time is not known.
 */
async function oldestJobsOf(store: Store, keys: readonly number[]): Promise<Map<number, number>> {
  const offsetsOf = new Map(keys.map(keyHash => [keyHash, [] as number[]]))
  for (const list of LIVE)
    store.table.each(list, (keyHash, _sortKey, _turn, offset) => {
      const offsets = offsetsOf.get(keyHash)
      if (offsets !== undefined && (list === 'parked' || offsets.push(offset) > JOBS_READ))
        offsetsOf.delete(keyHash)
      return offsetsOf.size > 0
    })
  const oldest = new Map<number, number>()
  for (const [keyHash, offsets] of offsetsOf) {
    let since = NEVER
    for (const offset of offsets) {
      const value = (await store.recordAt(offset))?.value
      since = Math.min(since, value == null ? ALWAYS : existsSince(JSON.parse(value.toString()) as Status))
    }
    oldest.set(keyHash, since)
  }
  return oldest
}

function hasLiveJob(transaction: Transaction, to: Exclude<Addressee, { keyHash: number }>): boolean {
  if ('id' in to && hasJobsWithSameId(transaction.store, to.id)) return true
  const job = 'id' in to ? transaction.status(to.id) : jobOfRun(transaction, to.runId)
  return job !== undefined && job.list !== 'completed'
}
