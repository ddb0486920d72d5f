// A signal may arrive before or after a job starts to wait for it. So the transaction that stores either one
// looks for the other.

import { SIGNAL_KEEP_MS } from 'dmq-wire/base/durable-limits'
import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { type Addressee, takenBy, withSignal } from '../../rules/mailbox.ts'
import { givenIdOf, runIdOfJob } from '../../rules/names.ts'
import { isFinished, isScheduled, type Status } from '../../rules/status.ts'
import type { CapacityCheck } from '../capacity.ts'
import { carryOut, keyHashOf, refusal, wrongState } from '../changes/steps.ts'
import { jobOfRun, jobsWithSameId, SAME_ID_JOBS_READ } from '../find-job.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'
import { mailboxOf, putMailbox } from './mailboxes.ts'
import { firstWaiterOf } from './waiters.ts'

type Given = ChangeOf<'signal'>

export async function signal(
  open: OpenTransaction,
  given: Given,
  takeRows: CapacityCheck,
): Promise<ChangeResult> {
  const { runId, key, name } = given
  const id = given.id?.toWellFormed()
  if ([id, runId, key].filter(one => one != null).length !== 1)
    return refusal('INVALID_REQUEST', 'give the signal one of id, runId and key')
  const namesakes = id === undefined ? [] : await jobsWithSameId(open.store, id, SAME_ID_JOBS_READ)
  return open.run(transaction => {
    if (key != null) {
      const keyHash = keyHashOf(key)!
      return send(transaction, { keyHash }, firstWaiterOf(transaction, keyHash, name), given, takeRows)
    }
    const job = id === undefined ? jobOfRun(transaction, runId!) : meantAmong(transaction, [id, ...namesakes])
    if (job?.list === 'completed') return wrongState(job, 'WRONG_JOB_STATE', 'and takes no signal')
    // Address the signal by id, because a send may still replace a job that has never run, and the
    // replacement has another run id.
    if (id !== undefined && job !== undefined && isScheduled(job))
      return send(transaction, { id }, job, given, takeRows)
    if (job !== undefined) return send(transaction, { runId: runIdOfJob(job) }, job, given, takeRows)
    if (id !== undefined) return send(transaction, { id }, undefined, given, takeRows)
    return refusal(
      'UNKNOWN_JOB',
      `no job has the run id ${JSON.stringify(runId)}; it may be finished and no longer kept`,
    )
  })
}

/** Of several jobs with the same id, a signal goes to an unfinished one, or otherwise to the newest. */
function meantAmong(transaction: Transaction, rows: readonly string[]): Status | undefined {
  const all = rows.flatMap(id => transaction.status(id) ?? [])
  return all.find(job => !isFinished(job)) ?? all[0]
}

/**
 * Delivers the signal if `job` is waiting for it, and otherwise stores it in a mailbox. `job` is the
 * recipient, or undefined if none is known yet.
 */
function send(
  transaction: Transaction,
  to: Addressee,
  job: Status | undefined,
  { name, value, keepMs = SIGNAL_KEEP_MS }: Given,
  takeRows: CapacityCheck,
): ChangeResult {
  const isAwaited = job?.wait?.signal === name
  const before = isAwaited ? { to, name, signals: [] } : mailboxOf(transaction, to, name)
  const until = transaction.now + ('runId' in to ? 0 : keepMs)
  const box = withSignal(before, {
    value,
    bytes: Buffer.byteLength(value),
    until,
    turn: transaction.count('lastTurn'),
    isForPresent: keepMs === 0 || undefined,
  })
  if (typeof box === 'string') return refusal('MESSAGE_TOO_LARGE', box)
  // A signal for an existing job needs no capacity, because it may be the only way to unblock a full queue.
  const refused = takeRows(Number(job === undefined && before.signals.length === 0))
  if (refused !== null) return refused
  if (isAwaited) carryOut(transaction, job, { type: 'signal', value })
  else putMailbox(transaction, box)
  return { ...(job && { id: givenIdOf(job) }), isDelivered: isAwaited }
}

/**
 * Delivers a stored signal, if there is one, to a job that has just started to wait. Returns the job's status
 * after that.
 */
export function takeKeptSignal(transaction: Transaction, job: Status): Status {
  const { keyHash } = job
  const name = job.wait?.signal
  if (name === undefined) return job
  const all = [
    { id: givenIdOf(job) },
    { runId: runIdOfJob(job) },
    ...(keyHash === undefined ? [] : [{ keyHash }]),
  ]
  const taken = takenBy(
    all.map(to => mailboxOf(transaction, to, name)),
    job,
  )
  if (taken === null) return job
  putMailbox(transaction, taken.left)
  return carryOut(transaction, job, { type: 'signal', value: taken.value })
}
