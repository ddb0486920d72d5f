// Stores the job of an event. It is never a duplicate, and replaces nothing: the cursor has decided that it is new.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { contentOf } from 'dmq-wire/rest/record-line'
import { NAME_HEADER } from 'dmq-wire/rest/status-limits'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import type { Past } from '../migration/records/old-job.ts'
import { partsIdOf } from '../rules/names.ts'
import { firstAvailableAt, isRunnable, type Status } from '../rules/status.ts'
import { dataOfRecord, factsOfRecord, mayBeId } from '../store/changes/record-jobs.ts'
import { carryOut, keyHashOf } from '../store/changes/steps.ts'
import { type JobTest, searchedIn } from '../store/job-filter.ts'
import { headerText } from '../store/job-id.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'
import type { EventJob } from './event-job.ts'
import type { Event } from './topics.ts'

/** `turn`: the sequence number that a barrier has kept for it. */
export type Placing = {
  readonly id: string
  readonly runId: string
  readonly turn: number | undefined
  readonly isReplay: boolean
  readonly past?: Past | undefined
}

export function addEvent(
  transaction: Transaction,
  event: Event,
  job: EventJob,
  { id: usualId, runId, turn = 0, isReplay, past }: Placing,
): void {
  const { now } = transaction
  const id = past?.facts.id ?? freeIdOf(transaction, job, usualId)
  const addedAt = event.timestamp < 0 ? now : event.timestamp
  const origin = `@${event.partition}-${event.offset}`
  const status: Status = {
    ...factsOfRecord(transaction, id, job, addedAt),
    runId,
    turn,
    // Or a replay of yesterday would raise the alert for jobs that wait.
    availableAt: isReplay ? now : firstAvailableAt(addedAt, now),
    takenInAt: isReplay || addedAt > now ? now : undefined,
    run: origin,
    origin,
    undecoded: job.undecoded,
    isDecoded: job.isDecoded,
    ...past?.facts,
  }
  const { attempts, attemptsMax = transaction.store.rules.deliveriesMax, failures } = status
  if (job.fault !== undefined) fail(transaction, status, job.fault)
  else if (attempts < attemptsMax) carryOut(transaction, status, { type: 'takeIn', dueAt: past?.dueAt })
  else
    fail(transaction, { ...status, failures: undefined }, failures?.[0]?.reason ?? 'it has no attempt left')
}

/** The id of a delayed record names its job, unless another has it. Any producer may have copied that header. */
function freeIdOf(transaction: Transaction, { headers }: EventJob, usualId: string): string {
  const given = headerText(headers, SCHEDULE_HEADERS.id)
  if (
    given !== undefined &&
    sharesIds(transaction.store) &&
    mayBeId(given) &&
    transaction.status(given) === undefined
  )
    return given
  let id = usualId
  while (transaction.status(id) !== undefined) id = `${usualId}~${transaction.count('lastTurn')}`
  return id
}

/** The senders of a further queue know nothing of the ids in its topic, and would lose a send as a duplicate. Those of an older release wrote there. */
function sharesIds({ source, queue, rules }: Store): boolean {
  return source?.name === queue || isSwitched(rules.subscription!.from)
}

/** A dead letter without the bytes would pass for that of a tombstone. */
function fail(transaction: Transaction, status: Status, reason: string): void {
  carryOut(transaction, status, { type: 'fail', reason, wantsLetter: status.undecoded !== 'lost' })
}

export function isMatchOf(
  test: JobTest,
  { partition, offset }: Event,
  job: EventJob,
  usualId: string,
): boolean {
  const id = headerText(job.headers, SCHEDULE_HEADERS.id) ?? usualId
  const name = headerText(job.headers, NAME_HEADER)
  return test(
    searchedIn({ id, name, position: { partition, offset }, isDecoded: job.isDecoded }, dataOfRecord(job)),
  )
}

/** Stores what a retry has made of a job that was not decoded. Returns true if it runs as it is. */
export function storeRetried(transaction: Transaction, status: Status, job: EventJob | null): boolean {
  if (!isRunnable(status) || (job?.undecoded !== undefined && job.fault === undefined)) return true
  if (job === null) carryOut(transaction, status, { type: 'remove', isSilent: false, as: 'lost' })
  else if (job.fault !== undefined) fail(transaction, status, job.fault)
  else {
    const dataAt = transaction.addPart('data', partsIdOf(status), dataOfRecord(job))
    transaction.put({
      ...status,
      keyHash: keyHashOf(contentOf(job.key)),
      dataAt,
      undecoded: undefined,
      isDecoded: job.isDecoded,
    })
  }
  return false
}
