// Finds the job to which a record of the queue's topic belongs. A record without one gets a status here.

import { firstCharacters } from '../../../../shared/base/characters.ts'
import { SCHEDULE_HEADERS } from '../../../../shared/protocol/kafka/scheduled-record.ts'
import type { Beginning, Begun } from '../../../../shared/protocol/peers/tracked-messages.ts'
import {
  FLOW_HEADER,
  NAME_HEADER,
  RUN_HEADER,
  TRACKED_LIMITS,
} from '../../../../shared/protocol/rest/tracked-limits.ts'
import type { Position } from '../../../queues/tracked/attempt.ts'
import { runIdOfJob } from '../../../queues/tracked/names.ts'
import type { BeginRule } from '../../../queues/tracked/status.ts'
import {
  beginRule,
  firstAvailableAt,
  idBeside,
  isCancelled,
  isFinished,
  isInFlow,
  type Status,
  type Unsent,
} from '../../../queues/tracked/status.ts'
import { stepTo, withdrawing, withNewRun } from '../../../queues/tracked/step.ts'
import { isKnownRun } from '../counters.ts'
import { searchedIn } from '../job-filter.ts'
import { headerText } from '../job-id.ts'
import { type RunHeader, runAt, runHeaderIn, settingsIn } from '../job-record.ts'
import { isOwnHeader } from '../own-headers.ts'
import type { Transaction } from '../transaction.ts'
import type { RemovedRecords } from './removed-records.ts'
import { replace } from './set-aside.ts'
import { carryOut, dataOfJob, keyHashOf, tellQueue } from './steps.ts'

export type AdoptionContext = {
  /** Takes the row for a new status, if one is free. */
  readonly takeRow: () => boolean
  readonly removed?: RemovedRecords
  /** True if the record has had its status, whose job may be finished and gone by now. */
  readonly wasTakenIn: (job: Position, timestamp?: number) => boolean
}

/** The job of a record that still counts. Its caller stores the status. `revision`: of the data that the record has. */
export type Owner = {
  readonly status: Status
  readonly rule: Exclude<BeginRule, 'accept' | 'reject'>
  readonly revision: number
  readonly isAdopted: boolean
}

/** Why a record has no job to run, as the response of its leader says it. */
export type NoOwner = Extract<Begun, string>

export function ownerOf(transaction: Transaction, job: Beginning, context: AdoptionContext): Owner | NoOwner {
  if (context.wasTakenIn(job, job.record?.timestamp)) return 'accept'
  if (job.run === null && job.record?.headers.some(({ name }) => name === FLOW_HEADER))
    return retryInFlow(transaction, job)
  const header = job.run === null ? null : runHeaderIn(job.run)
  const run = runAt(job.run, job)
  const known = transaction.status(job.id)
  if (known?.run === run) return ownerWith(known, job, header?.revision ?? 0)

  const isSameJob = known !== undefined && known.addedAt === (header?.addedAt ?? job.record?.timestamp)
  if (header === null ? isSameJob && known.origin === run : isKnownRun(transaction.counters, run))
    if (!job.isRedriven || isSameJob)
      // A redrive brings back a job that is no longer kept, but none that has been retried since.
      return 'accept'
  if (isSameJob && header !== null) {
    // This schedule is older than its queue, as after the failover to a copy.
    tellQueue(transaction, withdrawing(known, stepTo(known)))
    // A finished job has a later record only by a retry, which has given it all its attempts.
    const retried = isFinished(known) ? { ...known, attempts: 0 } : known
    const status = withNewRun(retried, undefined, { run, sequence: known.turn })
    return ownerWith(status, job, known.revision)
  }
  return adopt(transaction, job, context, { run, header, known })
}

/** For the dead letter of a parent or a child that a client has written back. As a new job it would run without its flow. */
function retryInFlow(transaction: Transaction, { id, record }: Beginning): NoOwner {
  const status = transaction.status(id)
  const runId = headerText(record!.headers, SCHEDULE_HEADERS.runId)
  if (status === undefined || runIdOfJob(status) !== runId || !isInFlow(status)) return 'reject'
  if (status.list !== 'failed' || isCancelled(status)) return 'accept'
  carryOut(transaction, { ...status, attempts: 0 }, { type: 'move', dueAt: undefined })
  return 'accept'
}

/** Returns the reason for the dead letter of a record that {@link ownerOf} has rejected. */
export function rejectionOf(headers: readonly { readonly name: string | Buffer }[]): string {
  return headers.some(({ name }) => name.toString() === FLOW_HEADER)
    ? 'it is the dead letter of a job in a flow, and that job is gone or has lost its id. Use dmq queue redrive, or send the flow again'
    : 'its last attempt has failed; its status has the reason'
}

function ownerWith(status: Status, job: Beginning, revision: number, isAdopted = false): Owner | NoOwner {
  const rule = beginRule(status, job, job.isRedriven && !isAdopted)
  return rule === 'accept' || rule === 'reject' ? rule : { status, rule, revision, isAdopted }
}

type UntrackedRecord = {
  readonly run: string
  readonly header: RunHeader | null
  readonly known: Status | undefined
}

/** Gives a status to a record that has none. */
function adopt(
  transaction: Transaction,
  job: Beginning,
  context: AdoptionContext,
  { run, header, known }: UntrackedRecord,
): Owner | NoOwner {
  const { record } = job
  if (record === undefined) return 'needsRecord'
  // Another job has its id, and keeps it. Or it had when this record came first, and the status of then must not get a twin.
  const beside = idBeside(job.id, job)
  if ((known !== undefined && !isFinished(known)) || transaction.status(beside)?.origin === run)
    return ownerOf(transaction, { ...job, id: beside }, context)
  if (job.id.length > TRACKED_LIMITS.idLength || job.id === '' || !context.takeRow()) return 'untracked'

  const text = (name: string): string | undefined => headerText(record.headers, name)
  const name = text(NAME_HEADER)?.slice(0, 1_000)
  const data = dataOfJob({
    ...record,
    headers: record.headers.filter(one => !isOwnHeader(one.name)),
  })
  const { id, partition, offset } = job
  const searched = () => searchedIn({ id, name, position: { partition, offset } }, data)
  if (!job.isRedriven && context.removed?.has(partition, offset, searched)) return 'unknown'
  if (known !== undefined) replace(transaction, known)

  const dueAt = Number(text(SCHEDULE_HEADERS.dueAt))
  // After a restore, the record may be all that is left of a tracked job.
  const own = settingsIn(job.run ?? text(RUN_HEADER) ?? '', transaction.store)
  const addedAt = header?.addedAt ?? record.timestamp
  const status: Unsent = {
    id: job.id,
    name,
    keyHash: keyHashOf(record.key),
    // Later attempts get what the library makes of this record.
    runId: firstCharacters(
      text(SCHEDULE_HEADERS.runId) ?? text(SCHEDULE_HEADERS.id) ?? job.id,
      TRACKED_LIMITS.runIdLength,
    ),
    firstDueAt: Number.isFinite(dueAt) ? dueAt : undefined,
    list: 'ready',
    turn: 0,
    priority: own.priority ?? 0,
    attemptsMax: own.attempts,
    backoff: own.backoff,
    addedAt,
    availableAt: firstAvailableAt(addedAt, transaction.now),
    dataAt: transaction.addPart('data', id, data),
    revision: header?.revision ?? 0,
    run,
    origin: run,
    attempts: 0,
    starts: 0,
    stalls: 0,
  }
  return ownerWith(status, job, status.revision, true)
}
