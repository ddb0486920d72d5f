// What an old record is to its queue. Unlike an event it may be the run of a job that has a status, or have had attempts.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { contentOf } from 'dmq-wire/rest/record-line'
import type { ReadRecord } from '../../../../shared/protocol/kafka/records.ts'
import { reservationOf } from '../../log/id-holders.ts'
import { isAt, type Position } from '../../rules/attempt.ts'
import { finishedDirectly } from '../../rules/lock-steps.ts'
import { idBeside, isFinished, isRunnable, type JobFacts } from '../../rules/status.ts'
import { stepTo } from '../../rules/step.ts'
import type { Placing, Row } from '../../rules/table/status-table.ts'
import { mayBeId } from '../../store/changes/record-jobs.ts'
import { freeId } from '../../store/changes/reservations.ts'
import { idAside, replace } from '../../store/changes/set-aside.ts'
import { carryOut } from '../../store/changes/steps.ts'
import { isKnownRun } from '../../store/counters.ts'
import { headerText, jobIdOf, runIdIn } from '../../store/job-id.ts'
import { parseRunHeader, runAt, runHeaderAmong, settingsIn } from '../../store/job-record.ts'
import type { Store } from '../../store/store.ts'
import type { OpenTransaction, Transaction } from '../../store/transaction.ts'
import type { Unfinished } from './old-partition.ts'

type OldRecord = ReadRecord & Position

/** What the new job of an old record has beside that of an event. `dueAt`: the end of its backoff. */
export type Past = { readonly facts: Partial<JobFacts>; readonly dueAt: number | undefined }

/** The placing of the rows that say something of an old record until the cursor has passed it. */
const OF_RECORDS = { list: 'counters', sortKey: 5 } as const

/** `reserves`: the id that is reserved until its job has a status. Left out: it has one, and must not get another when that is gone. */
type RecordNote = { readonly reserves?: string }

const noteNameOf = ({ partition, offset }: Position): string => `${partition}-${offset}`

export function noteOldRecord(transaction: OpenTransaction, position: Position, note: RecordNote): void {
  transaction.setRow('intake', noteNameOf(position), note, OF_RECORDS)
}

/** For the end of the take-over. An id that is still reserved is that of a record which was purged or deleted. */
export async function forgetOldRecords(store: Store): Promise<void> {
  await store.writeEach(rowsAt(store, OF_RECORDS), (transaction, row) => {
    const record = transaction.recordAt(row.offset)
    if (record === null) return
    endReservation(transaction, transaction.valueAt<RecordNote>(row))
    transaction.deleteRowOf(record)
  })
}

function endReservation(transaction: Transaction, { reserves: id }: RecordNote = {}): void {
  if (id !== undefined && transaction.note(reservationOf(id))?.addedAt === 0) freeId(transaction, id)
}

export function rowsAt({ table }: Store, { list, sortKey }: Pick<Placing, 'list' | 'sortKey'>): Row[] {
  return table.slice(list, table.countUpTo(list, sortKey - 1), table.countUpTo(list, sortKey))
}

export async function deleteRowsAt(store: Store, placing: Pick<Placing, 'list' | 'sortKey'>): Promise<void> {
  await store.writeEach(rowsAt(store, placing), (transaction, { offset }) => {
    const record = transaction.recordAt(offset)
    if (record !== null) transaction.deleteRowOf(record)
  })
}

export function wasSent({ headers }: ReadRecord): boolean {
  return headerText(headers, SCHEDULE_HEADERS.id) !== undefined
}

/**
 * Returns the past of a record's job if that has no status yet; null: it needs none. `turn`: the place that the record has in the order
 * of its key.
 */
export function takeOverRecord(
  transaction: Transaction,
  record: OldRecord,
  unfinished: Unfinished | undefined,
  turn: number | undefined,
): Past | null {
  const { store } = transaction
  const headers = record.headers.map(({ name, value }) => ({ name, value: contentOf(value) }))
  const runText = runHeaderAmong(headers)
  const header = runText === null ? null : parseRunHeader(runText)
  const id = jobIdOf(headers, record)
  const note = transaction.row<RecordNote>('intake', noteNameOf(record))
  endReservation(transaction, note)
  if (store.source!.name !== store.queue) {
    // A further queue has run each job of the first queue once, and has known nothing of its retries.
    if (header?.isFirst === false) return null
  } else if (goesOnByStatus(transaction, record, { id, runText, unfinished, turn })) return null
  if (note !== undefined && note.reserves === undefined) return null

  const ofQueue = store.source!.name === store.queue ? header : null
  const own = ofQueue && settingsIn(runText!, store)
  const { attempts = 0, reason = '', dueAt: endOfWait = 0 } = unfinished ?? {}
  const dueAt = endOfWait > transaction.now ? endOfWait : undefined
  const facts: Partial<JobFacts> = {
    ...(headerText(headers, SCHEDULE_HEADERS.id) && { id: freeIdOf(transaction, id, record) }),
    // A handler may have seen it. Any other record may have copied its headers, and gets the run id of an event.
    ...((unfinished ?? header) && { runId: runIdIn(headers, record) }),
    ...(own && {
      addedAt: ofQueue.addedAt,
      priority: own.priority ?? 0,
      attemptsMax: own.attempts,
      backoff: own.backoff,
    }),
    ...(reason !== '' && { failures: [{ at: transaction.now, worker: null, reason }] }),
    ...(note?.reserves !== undefined && { isUntilDone: true }),
    attempts,
    starts: attempts || Number(dueAt !== undefined),
  }
  return { facts, dueAt }
}

type Met = {
  readonly id: string
  readonly runText: string | null
  readonly unfinished: Unfinished | undefined
  readonly turn: number | undefined
}

/** True if the job of a record has a status, or has had one. That status then learns what only the record tells. */
function goesOnByStatus(
  transaction: Transaction,
  record: OldRecord,
  { id, runText, unfinished, turn }: Met,
): boolean {
  const header = runText === null ? null : parseRunHeader(runText)
  const run = runAt(runText, record)
  const isRedriven = unfinished?.state === 'redriven' || header?.isRedriven === true
  const isKnown = header !== null && isKnownRun(transaction.counters, run)
  const known = [id, idBeside(id, record)]
    .map(one => transaction.status(one))
    .find(
      one =>
        one?.addedAt === (header?.addedAt ?? record.timestamp) && (header !== null || one.origin === run),
    )
  if (known === undefined) return isKnown && !isRedriven

  const isPresentRun = known.run === run
  // If this log is older than its topic, a finished job has a later run only by a retry.
  const isRetried = isPresentRun
    ? known.list === 'failed' && isRedriven
    : header !== null && !isKnown && isFinished(known)
  const job = isRetried
    ? carryOut(transaction, { ...known, attempts: 0 }, { type: 'move', dueAt: undefined })
    : known
  if (isRunnable(job) && (isPresentRun || isRetried) && turn !== undefined) transaction.put({ ...job, turn })
  // The group has not heard of its end, and so writes no dead letter.
  else if (
    isPresentRun &&
    job.list === 'failed' &&
    job.ended?.type === 'reject' &&
    isAt(record, job.position)
  )
    transaction.put(finishedDirectly(stepTo(job), true, transaction.nextMoment()).status)
  return true
}

/** Only a finished job gives its id up. */
function freeIdOf(transaction: Transaction, id: string, position: Position): string {
  const holder = mayBeId(id) ? transaction.status(id) : null
  if (holder != null && isFinished(holder)) replace(transaction, holder)
  if (holder === undefined || (holder !== null && isFinished(holder))) return id
  let aside = idAside(id, position)
  while (transaction.status(aside) !== undefined)
    aside = `${idAside(id, position)}.${transaction.count('lastTurn')}`
  return aside
}
