// The beginning and the end of an attempt at a tracked job.

import type { Beginning, Begun, FollowUp } from '../../../shared/protocol/peers/tracked-messages.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import { NAME_HEADER, TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeOf, ChangeResult, RateWindow } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { backoffMs } from '../../queues/backoff.ts'
import { REASON_LENGTH_MAX } from '../../queues/share-partition.ts'
import {
  beginRule,
  begun,
  endRule,
  inQueue,
  isFinished,
  listsOf,
  type Status,
  stateOf,
  type Verdict,
  withNewRun,
} from '../../queues/tracked/status.ts'
import type { StatusTable } from '../../queues/tracked/status-table.ts'
import { isKnownRun } from './counters.ts'
import { enterWindow } from './rate-window.ts'
import { isOwnHeader, type RunHeader, runHeaderIn } from './run-record.ts'
import {
  dataRecord,
  dueAtOf,
  finish,
  forget,
  isRefusal,
  refusal,
  runAnew,
  withdraw,
  withFailure,
  withFields,
} from './steps.ts'
import type { Transaction } from './transaction.ts'
import { viewOf } from './views.ts'

export type Beginner = {
  readonly worker: string
  readonly window: RateWindow | undefined
  readonly hasRoom: () => boolean
}

/** Decides whether the worker that has locked a record gets it. */
export async function begin(transaction: Transaction, job: Beginning, beginner: Beginner): Promise<Begun> {
  const header = job.run === null ? null : runHeaderIn(job.run)
  // A record that was not sent as a tracked job is its own run.
  const run = header?.run ?? `@${job.partition}-${job.offset}`
  const known = await transaction.status(job.id)
  if (known?.run === run) return beginRun(transaction, known, job, beginner, header?.revision ?? 0)

  const isSameJob = known !== undefined && known.addedAt === (header?.addedAt ?? job.record?.timestamp)
  if (header === null ? isSameJob && known.origin === run : isKnownRun(transaction.counters, run))
    if (!job.isRedriven || isSameJob)
      // A redrive brings back a job that is no longer kept, but none that has been retried since.
      return 'accept'
  if (isSameJob && header !== null) {
    // This schedule is older than its queue, as after the failover to a copy.
    withdraw(transaction, known)
    const status = { ...known, list: 'ready', run, position: undefined, claim: undefined } as const
    return beginRun(transaction, status, job, beginner, known.revision)
  }
  return adopt(transaction, job, beginner, { run, header, known })
}

async function beginRun(
  transaction: Transaction,
  status: Status,
  job: Beginning,
  { worker, window }: Beginner,
  revision: number,
): Promise<Begun> {
  const { partition, offset, stateEpoch, lock, deliveryCount } = job
  const claim = { partition, offset, stateEpoch, lock, deliveryCount }
  const rule = beginRule(status, claim, job.isRedriven)
  if (rule === 'accept' || rule === 'reject') return rule
  if (rule === 'repeat' && lock < status.claim!.lock) return 'unknown'

  const heldMs = rule === 'begin' && window !== undefined ? await enterWindow(transaction, window) : 0
  if (heldMs > 0) return { heldMs }

  const from = status.list === 'failed' ? { ...status, attempts: 0, claim: undefined } : status
  const active =
    rule === 'repeat' ? status : begun(from, claim, worker, transaction.nextTurn(), transaction.now)
  const data = status.revision === revision ? null : await transaction.record(status.dataAt)
  if (rule === 'begin') {
    const { id } = status
    if (status.list === 'active' && active.stalls > status.stalls) transaction.tell({ event: 'stalled', id })
    transaction.put(active)
    transaction.tell({ event: 'active', id, from: status.list === 'active' ? 'waiting' : stateOf(status) })
    transaction.begins += 1
  }
  const view = viewOf(active, lock)
  return data === null ? { status: view } : { status: view, value: contentOf(data.value) }
}

type Stranger = {
  readonly run: string
  readonly header: RunHeader | null
  readonly known: Status | undefined
}

/** Gives a status to a record that has none. */
async function adopt(
  transaction: Transaction,
  job: Beginning,
  beginner: Beginner,
  { run, header, known }: Stranger,
): Promise<Begun> {
  const { record } = job
  if (record === undefined) return 'needsRecord'
  // Another job has its id, and keeps it.
  if (known !== undefined && !isFinished(known))
    return begin(transaction, { ...job, id: `${job.id}~${job.partition}-${job.offset}` }, beginner)
  if (job.id.length > TRACKED_LIMITS.idLength || job.id === '' || !beginner.hasRoom()) return 'untracked'
  if (known !== undefined) await forget(transaction, known)

  const name = record.headers.findLast(one => one.name === NAME_HEADER)?.value
  const status: Status = {
    id: job.id,
    name: typeof name === 'string' ? name.slice(0, 1_000) : undefined,
    list: 'ready',
    turn: 0,
    priority: 0,
    addedAt: header?.addedAt ?? record.timestamp,
    dataAt: transaction.add(
      dataRecord(job.id, { ...record, headers: record.headers.filter(one => !isOwnHeader(one.name)) }),
    ),
    revision: header?.revision ?? 0,
    run,
    origin: run,
    attempts: 0,
    starts: 0,
    stalls: 0,
  }
  const begun = await beginRun(transaction, status, { ...job, isRedriven: false }, beginner, status.revision)
  if (typeof begun === 'object' && 'heldMs' in begun)
    transaction.put(
      inQueue({ ...status, turn: transaction.nextTurn() }, { partition: job.partition, offset: job.offset }),
    )
  return begun
}

export type End = Omit<ChangeOf<'end'>, 'id'>

/** Ends an attempt, and notes what the queue has to hear. */
export async function end(transaction: Transaction, before: Status, given: End): Promise<ChangeResult> {
  const { id } = before
  const rule = endRule(before, given.lock)
  if (rule === 'lockLost')
    return {
      ...refusal(
        'LOCK_LOST',
        `the job ${JSON.stringify(id)} is ${stateOf(before)}, and this attempt counts no more`,
      ),
      state: stateOf(before),
    }
  if (rule === 'repeat') {
    transaction.followUps.push(followUpOf(before))
    return { id, state: stateOf(before), at: before.ended!.at }
  }
  const fielded = withFields(before, given.fields)
  if (isRefusal(fielded)) return fielded

  const { now, store } = transaction
  const { rules } = store
  const attempts = before.attempts + (given.outcome === 'postponed' ? 0 : 1)
  const isLast =
    given.outcome === 'failed' ||
    (given.outcome === 'released' && attempts >= (before.attemptsMax ?? rules.deliveriesMax))
  const isFailure =
    isLast || given.outcome === 'released' || (given.outcome === 'retried' && given.reason !== undefined)
  const failed = isFailure
    ? withFailure(fielded, given.reason ?? 'its worker has given no reason', now)
    : fielded
  const ended = (verdict: Verdict): Status => {
    const status = {
      ...failed,
      attempts,
      result: given.result,
      ended: { ...before.claim!, ...verdict, at: now },
    }
    transaction.followUps.push(followUpOf(status))
    return status
  }

  if (given.outcome === 'completed' || isLast) {
    const list = isLast ? 'failed' : 'completed'
    const hasLetter = isLast && given.hasNoLetter !== true && (given.keep ?? before.keepFailed)?.count !== 0
    await finish(transaction, ended({ type: hasLetter ? 'reject' : 'accept' }), list, given.keep)
    return { id, state: list, at: now }
  }

  const hasTime = given.delayMs !== undefined || given.deliverAt !== undefined
  const usualMs =
    given.outcome === 'released' ? backoffMs(before.backoff ?? rules.backoff, attempts, before.turn) : 0
  const dueAt = dueAtOf(transaction, hasTime ? given : { delayMs: usualMs })
  const keepsItsTurn = rules.runningPerKey > 0 || (given.outcome === 'postponed' && dueAt === undefined)
  if (!keepsItsTurn)
    return { id, state: stateOf(runAnew(transaction, ended({ type: 'accept' }), dueAt)), at: now }

  const type = given.outcome === 'postponed' ? 'giveBack' : 'release'
  const turn = transaction.nextTurn()
  // Its record keeps the job ahead of those with its key, and of all others in the queue. It must not pass a more urgent job.
  const status =
    rules.runningPerKey === 0 && isMoreUrgentWaiting(store.table, before)
      ? withNewRun(ended({ type: 'accept' }), transaction.runOf(turn), turn, undefined)
      : inQueue(ended({ type, delayMs: (dueAt ?? now) - now }), before.position!)
  transaction.put({
    ...status,
    dueAt,
    // It is the first of its list.
    turn: -turn,
    starts: status.starts - (given.wasUnseen === true && type === 'giveBack' ? 1 : 0),
  })
  transaction.tell({ event: 'waiting', id, from: 'active' })
  return { id, state: stateOf(status), at: now }
}

function isMoreUrgentWaiting(table: StatusTable, { priority }: Status): boolean {
  return listsOf('prioritized').some(list => (table.first(list)?.sortKey ?? priority) < priority)
}

function followUpOf({ ended, failures }: Status): FollowUp {
  const { partition, offset, stateEpoch, lock, type, delayMs = 0 } = ended!
  if (type === 'accept') return { partition, offset, stateEpoch, lock, type }
  const reason = type === 'giveBack' ? '' : (failures?.at(-1)?.reason.slice(0, REASON_LENGTH_MAX) ?? '')
  return { partition, offset, stateEpoch, lock, type, delayMs, reason }
}
