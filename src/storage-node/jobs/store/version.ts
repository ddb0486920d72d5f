// Tracks how far a queue log has been migrated from the formats of older releases. The progress is stored in
// the log itself, so a restore brings it back along with the jobs.

import { hashOf } from '../log/job-keys.ts'
import { runIdOfJob } from '../rules/names.ts'
import type { Status } from '../rules/status.ts'
import { sequenceOf, turnOf } from '../rules/table/turn.ts'
import type { Store } from './store.ts'
import type { OpenTransaction, Transaction } from './transaction.ts'

/**
 * At step `rows`, all rows have the format of this release, so the queue can serve requests. At step
 * `letters`, no old dead letter remains to be turned into a job.
 */
const STEPS = ['begun', 'rows', 'letters'] as const
export type Step = (typeof STEPS)[number]

export type Version = {
  /** The `retention.ms` that a user had set on the dead-letter topic, or 0 if none was set. */
  readonly deadMs: number
  /** The next offset to migrate in each partition of the dead-letter topic that has this id. */
  readonly letters?: { readonly topicId: string; readonly next: readonly number[] } | undefined
}

/**
 * Identifies the queue that the progress belongs to. A queue log may be reused by a later queue with the same
 * name, which has dead letters of its own to migrate.
 */
function queueHashOf({ rules }: Store): number {
  return hashOf('version', rules.subscription?.from ?? '')[0]
}

/** Answers from the table alone, without reading a record. */
export function hasReached(store: Store, step: Step): boolean {
  const row = store.rowOf('version')
  return row?.keyHash === queueHashOf(store) && sequenceOf(row.turn) >= STEPS.indexOf(step)
}

export function putVersion(transaction: OpenTransaction, step: Step, version: Version): void {
  const placing = { list: 'counters', sortKey: 6, keyHash: queueHashOf(transaction.store) } as const
  transaction.setRow('version', '', version, { ...placing, turn: turnOf(STEPS.indexOf(step)) })
}

/**
 * The rows at this place in the table name deleted jobs, which their old dead letters must not bring back.
 */
export const SETTLED = { list: 'counters', sortKey: 7 } as const

/** Records that a job is being deleted, so that the migration does not recreate it from its dead letter. */
export function noteSettled(transaction: Transaction, job: Status): void {
  const { store } = transaction
  if (job.failures === undefined || hasReached(store, 'letters')) return
  for (const name of [runIdOfJob(job), job.origin ?? []].flat())
    transaction.setRow('version', `settled ${name}`, {}, SETTLED)
}

/**
 * `name` is the run id of a job, or its `origin`, which is the position of the event that it was made from.
 */
export function isSettled(transaction: Transaction, name: string): boolean {
  return transaction.row('version', `settled ${name}`) !== undefined
}
