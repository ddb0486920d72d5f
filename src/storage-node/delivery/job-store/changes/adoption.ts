// The beginning of an attempt at a tracked job whose record a worker has locked.

import { firstCharacters } from '../../../../shared/base/characters.ts'
import { SCHEDULE_HEADERS } from '../../../../shared/protocol/kafka/scheduled-record.ts'
import type { Beginning, Begun } from '../../../../shared/protocol/peers/tracked-messages.ts'
import { contentOf } from '../../../../shared/protocol/rest/record-line.ts'
import {
  FLOW_HEADER,
  NAME_HEADER,
  RUN_HEADER,
  TRACKED_LIMITS,
} from '../../../../shared/protocol/rest/tracked-limits.ts'
import type { RateWindow } from '../../../../shared/protocol/rest/tracked-schemas.ts'
import type { JobTimes } from '../../../queues/job-times.ts'
import { tokenOf } from '../../../queues/tracked/attempt.ts'
import { isFailedByChild } from '../../../queues/tracked/parent-steps.ts'
import { runIdOfJob } from '../../../queues/tracked/run-id.ts'
import {
  beginRule,
  idBeside,
  isCancelled,
  isFinished,
  isInFlow,
  type Status,
  type Unsent,
} from '../../../queues/tracked/status.ts'
import { inQueue, stepTo, withdrawing, withNewRun } from '../../../queues/tracked/step.ts'
import { isKnownRun } from '../counters.ts'
import { searchedIn } from '../job-filter.ts'
import { type RunHeader, runAt, runHeaderIn, settingsIn } from '../job-record.ts'
import { isOwnHeader } from '../own-headers.ts'
import { viewOf } from '../reads/views.ts'
import type { Transaction } from '../transaction.ts'
import { enterWindow } from './rate-window.ts'
import type { RemovedRecords } from './removed-records.ts'
import { replace } from './set-aside.ts'
import { carryOut, dataRecord, keyHashOf, strandLetter, tellQueue } from './steps.ts'

export type Beginner = {
  /** Null: a direct queue takes the job in, and accepts its record. */
  readonly worker: string | null
  readonly window: RateWindow | undefined
  readonly times: JobTimes
  readonly hasCapacity: () => boolean
  readonly removed?: RemovedRecords
  /** Returns the sequence number that is kept for a record, if one is. */
  readonly turnOf?: (job: Beginning) => number | null | undefined
  /** True if the record has had its status, whose job may be finished and gone by now. */
  readonly wasTakenIn: (job: Beginning) => boolean
}

/** Decides whether the worker that has locked a record gets it. */
export async function begin(transaction: Transaction, job: Beginning, beginner: Beginner): Promise<Begun> {
  if (beginner.wasTakenIn(job)) return 'accept'
  if (job.run === null && job.record?.headers.some(({ name }) => name === FLOW_HEADER))
    return retryInFlow(transaction, job)
  const header = job.run === null ? null : runHeaderIn(job.run)
  const run = runAt(job.run, job)
  const known = await transaction.status(job.id)
  if (known?.run === run) return beginRun(transaction, known, job, beginner, header?.revision ?? 0)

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
    return beginRun(transaction, status, job, beginner, known.revision)
  }
  return adopt(transaction, job, beginner, { run, header, known })
}

/** For the dead letter of a parent or a child that a client has written back. As a new job it would run without its flow. */
async function retryInFlow(transaction: Transaction, { id, record }: Beginning): Promise<Begun> {
  const status = await transaction.status(id)
  const runId = record!.headers.findLast(({ name }) => name === SCHEDULE_HEADERS.runId)?.value
  if (status === undefined || runIdOfJob(status) !== runId || !isInFlow(status)) return 'reject'
  if (status.list !== 'failed' || isCancelled(status)) return 'accept'
  strandLetter(transaction, status)
  await carryOut(transaction, { ...status, attempts: 0 }, { type: 'move', dueAt: undefined })
  return 'accept'
}

/** Returns the reason for the dead letter of a record that {@link begin} has rejected. */
export function rejectionOf(headers: readonly { readonly name: string | Buffer }[]): string {
  return headers.some(({ name }) => name.toString() === FLOW_HEADER)
    ? 'it is the dead letter of a job in a flow, and that job is gone or has lost its id. Use dmq queue redrive, or send the flow again'
    : 'its last attempt has failed; its status has the reason'
}

async function beginRun(
  transaction: Transaction,
  status: Status,
  job: Beginning,
  { worker, window, times }: Beginner,
  revision: number,
): Promise<Begun> {
  const { partition, offset, stateEpoch, lock, deliveryCount } = job
  const claim = { partition, offset, stateEpoch, lock, deliveryCount }
  const rule = beginRule(status, claim, job.isRedriven)
  if (rule === 'accept' || rule === 'reject') return rule
  if (worker === null) {
    await carryOut(transaction, status, { type: 'takeIn' })
    return 'accept'
  }
  if (rule === 'outdated') return 'unknown'
  if (rule === 'begin' && isFailedByChild(status, window !== undefined)) {
    await carryOut(transaction, status, { type: 'abort' })
    return 'accept'
  }

  const { heldMs, windowEnd } =
    rule === 'begin' && window !== undefined ? await enterWindow(transaction, window) : {}
  if (heldMs !== undefined) return { heldMs }

  const data = status.revision === revision ? null : await transaction.record(status.dataAt)
  const active =
    rule === 'repeat'
      ? status
      : await carryOut(transaction, status, {
          type: 'begin',
          claim: windowEnd === undefined ? claim : { ...claim, windowEnd },
          worker,
        })
  if (rule === 'begin') transaction.begins += 1
  // The leader of its partition has counted the wait of a record that was sent without a status.
  if (rule === 'begin' && job.run !== null) times.countWait(waitingSince(status), transaction.now)
  const view = viewOf(active, tokenOf(active.claim))
  return data === null ? { status: view } : { status: view, value: contentOf(data.value) }
}

/** Returns 0 if its record comes again at once, as after a lock has expired. Nobody has noted when that was. */
function waitingSince({ claim, dueAt = 0, availableAt, addedAt }: Status): number {
  return claim === undefined ? (availableAt ?? addedAt) : dueAt
}

type UntrackedRecord = {
  readonly run: string
  readonly header: RunHeader | null
  readonly known: Status | undefined
}

/** Gives a status to a record that has none. */
async function adopt(
  transaction: Transaction,
  job: Beginning,
  beginner: Beginner,
  { run, header, known }: UntrackedRecord,
): Promise<Begun> {
  const { record } = job
  if (record === undefined) return 'needsRecord'
  // Another job has its id, and keeps it. Or it had when this record came first, and the status of then must not get a twin.
  const beside = idBeside(job.id, job)
  if ((known !== undefined && !isFinished(known)) || (await transaction.status(beside))?.origin === run)
    return begin(transaction, { ...job, id: beside }, beginner)
  if (job.id.length > TRACKED_LIMITS.idLength || job.id === '' || !beginner.hasCapacity()) return 'untracked'

  const text = (name: string): string | undefined => {
    const value = record.headers.findLast(one => one.name === name)?.value
    return typeof value === 'string' ? value : undefined
  }
  const name = text(NAME_HEADER)?.slice(0, 1_000)
  const data = dataRecord(job.id, {
    ...record,
    headers: record.headers.filter(one => !isOwnHeader(one.name)),
  })
  const { id, partition, offset } = job
  const searched = () => searchedIn({ id, name, position: { partition, offset } }, data)
  if (!job.isRedriven && beginner.removed?.has(partition, offset, searched)) return 'unknown'
  if (known !== undefined) await replace(transaction, known)

  const dueAt = Number(text(SCHEDULE_HEADERS.dueAt))
  // After a restore, the record may be all that is left of a tracked job.
  const {
    priority = 0,
    attempts: attemptsMax,
    backoff,
  } = settingsIn(job.run ?? text(RUN_HEADER) ?? '', transaction.store)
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
    turn: beginner.turnOf?.(job) ?? 0,
    priority,
    attemptsMax,
    backoff,
    addedAt: header?.addedAt ?? record.timestamp,
    dataAt: transaction.add(data),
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
      inQueue(
        { ...status, turn: transaction.nextMoment().sequence },
        { partition: job.partition, offset: job.offset },
      ),
    )
  return begun
}
