// What an old record is to its queue. Unlike an event it may be the run of a job that has a status, or have had attempts.

import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import type { Placing } from '../../queues/table/status-table.ts'
import { isAt, type Position } from '../../queues/tracked/attempt.ts'
import {
  type Active,
  idBeside,
  isFinished,
  isInQueue,
  type JobFacts,
  type Queued,
  type Status,
} from '../../queues/tracked/status.ts'
import { mayBeId } from '../job-store/changes/record-jobs.ts'
import { idAside, replace } from '../job-store/changes/set-aside.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import { isKnownRun } from '../job-store/counters.ts'
import { searchedIn } from '../job-store/job-filter.ts'
import { headerText, jobIdOf, jobNameOf, runIdIn } from '../job-store/job-id.ts'
import { runAt, runHeaderAmong, runHeaderIn, settingsIn } from '../job-store/job-record.ts'
import type { Store } from '../job-store/store.ts'
import type { OpenTransaction, Transaction } from '../job-store/transaction.ts'
import type { Unfinished } from './share-side.ts'

type OldRecord = ReadRecord & Position

/** What the new job of an old record has beside that of an event. `dueAt`: the end of its backoff. */
export type Past = { readonly facts: Partial<JobFacts>; readonly dueAt: number | undefined }

/** The placing of the rows that name records which must get no job. */
const SPENT = { list: 'counters', sortKey: 5 } as const

const spentName = ({ partition, offset }: Position): string => `${partition}-${offset}`

/** For a job that is locked while the record which it was made of still waits. It may be finished and gone when the cursor comes. */
export function noteSpent(transaction: OpenTransaction, { position }: Queued | Active): void {
  transaction.setRow('intake', spentName(position), {}, SPENT)
}

export function forgetSpent(store: Store): Promise<void> {
  return deleteRowsAt(store, SPENT)
}

export async function deleteRowsAt(
  store: Store,
  { list, sortKey }: Pick<Placing, 'list' | 'sortKey'>,
): Promise<void> {
  const { table } = store
  const rows = table.slice(list, table.countUpTo(list, sortKey - 1), table.countUpTo(list, sortKey))
  await store.writeEach(rows, (transaction, { offset }) => {
    const record = transaction.recordAt(offset)
    if (record !== null) transaction.deleteRowOf(record)
  })
}

export function wasSent({ headers }: ReadRecord): boolean {
  return headerText(headers, SCHEDULE_HEADERS.id) !== undefined
}

/** Lets the job of a record go on without it. Returns the past of its job if it has none yet; null: it needs none. */
export function takeOverRecord(
  transaction: Transaction,
  record: OldRecord,
  unfinished: Unfinished | undefined,
): Past | null {
  const headers = record.headers.map(({ name, value }) => ({ name, value: contentOf(value) }))
  const runText = runHeaderAmong(headers)
  const header = runText === null ? null : runHeaderIn(runText)
  const run = runAt(runText, record)
  const id = jobIdOf(headers, record)
  const isRedriven = unfinished?.state === 'redriven' || header?.isRedriven === true
  const addedAt = header?.addedAt ?? record.timestamp
  const dueAt = (unfinished?.dueAt ?? 0) > transaction.now ? unfinished!.dueAt : undefined
  const known = [id, idBeside(id, record)]
    .map(one => transaction.status(one))
    .find(one => one?.addedAt === addedAt && (header !== null || one.origin === run))
  const isKnown = header !== null && isKnownRun(transaction.counters, run)

  if (known?.run === run) goOn(transaction, known, record, { isRedriven, dueAt })
  // This schedule is older than its topic, and a finished job has a later run only by a retry.
  else if (known !== undefined && header !== null && !isKnown && isFinished(known)) retry(transaction, known)
  if (known !== undefined || (isKnown && !isRedriven)) return null

  const searched = () => searchedIn({ id, name: jobNameOf(headers) ?? undefined, position: record }, record)
  const isRemoved =
    !isRedriven && transaction.store.removedRecords.has(record.partition, record.offset, searched)
  if (isRemoved || transaction.row('intake', spentName(record)) !== undefined) return null

  const own = settingsIn(runText ?? '', transaction.store)
  const { attempts = 0, reason = '' } = unfinished ?? {}
  const facts: Partial<JobFacts> = {
    ...(headerText(headers, SCHEDULE_HEADERS.id) && { id: freeIdOf(transaction, id, record) }),
    // A handler may have seen it. Any other record may have copied its headers, and gets the run id of an event.
    ...((unfinished ?? header) && { runId: runIdIn(headers, record) }),
    ...(header && { addedAt, priority: own.priority ?? 0, attemptsMax: own.attempts, backoff: own.backoff }),
    ...(reason !== '' && { failures: [{ at: transaction.now, worker: null, reason }] }),
    attempts,
    starts: attempts || Number(dueAt !== undefined),
  }
  return { facts, dueAt }
}

/** For the record of the job's present run. */
function goOn(
  transaction: Transaction,
  status: Status,
  record: Position,
  { isRedriven, dueAt }: { readonly isRedriven: boolean; readonly dueAt: number | undefined },
): void {
  if (status.list === 'failed' && isRedriven) retry(transaction, status)
  // The group has not heard of its end, and so writes no dead letter.
  else if (status.list === 'failed' && status.ended?.type === 'reject' && isAt(record, status.position))
    carryOut(transaction, status, { type: 'oweLetter' })
  else if (isInQueue(status) && isAt(record, status.position))
    carryOut(transaction, status, { type: 'takeIn', dueAt })
}

function retry(transaction: Transaction, status: Status): void {
  carryOut(transaction, { ...status, attempts: 0 }, { type: 'move', dueAt: undefined })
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
