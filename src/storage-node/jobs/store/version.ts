// How far the log of a queue has been migrated from what older releases have stored. A restore brings that along with the jobs.

import { hashOf } from '../log/job-keys.ts'
import { runIdOfJob } from '../rules/names.ts'
import type { Status } from '../rules/status.ts'
import { sequenceOf, turnOf } from '../rules/table/turn.ts'
import type { Store } from './store.ts'
import type { OpenTransaction, Transaction } from './transaction.ts'

/** `rows`: all rows have the form of this release, so the queue can serve. `letters`: no dead letter becomes a job any more. */
const STEPS = ['begun', 'rows', 'letters'] as const
export type Step = (typeof STEPS)[number]

export type Version = {
  /** The `retention.ms` that a user had given the dead letters. 0: none. */
  readonly deadMs: number
  /** By partition, the next offset in the topic with this id. */
  readonly letters?: { readonly topicId: string; readonly next: readonly number[] } | undefined
}

/** A log may be kept for a later queue with its name, which has had its own dead letters. */
function queueHashOf({ rules }: Store): number {
  return hashOf('version', rules.subscription?.from ?? '')[0]
}

/** It reads no record. */
export function hasReached(store: Store, step: Step): boolean {
  const row = store.rowOf('version')
  return row?.keyHash === queueHashOf(store) && sequenceOf(row.turn) >= STEPS.indexOf(step)
}

export function putVersion(transaction: OpenTransaction, step: Step, version: Version): void {
  const placing = { list: 'counters', sortKey: 6, keyHash: queueHashOf(transaction.store) } as const
  transaction.setRow('version', '', version, { ...placing, turn: turnOf(STEPS.indexOf(step)) })
}

/** The placing of the rows that name the jobs whose dead letters must not bring them back. */
export const SETTLED = { list: 'counters', sortKey: 7 } as const

/** For a job that is deleted. */
export function noteSettled(transaction: Transaction, job: Status): void {
  const { store } = transaction
  if (job.failures === undefined || hasReached(store, 'letters')) return
  for (const name of [runIdOfJob(job), job.origin ?? []].flat())
    transaction.setRow('version', `settled ${name}`, {}, SETTLED)
}

/** `name`: the run id of a job, or its origin. */
export function isSettled(transaction: Transaction, name: string): boolean {
  return transaction.row('version', `settled ${name}`) !== undefined
}
