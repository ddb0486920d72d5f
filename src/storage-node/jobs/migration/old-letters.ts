import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import { FLOW_HEADER, RUN_HEADER } from 'dmq-wire/rest/status-limits'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { Position } from '../rules/attempt.ts'
import type { Finished } from '../rules/status.ts'
import { withoutLimit } from '../store/capacity.ts'
import { factsOfRecord, mayBeId } from '../store/changes/record-jobs.ts'
import { asAside, idAside } from '../store/changes/set-aside.ts'
import { jobOfRun } from '../store/find-job.ts'
import { type Headers, headerText, jobIdOf, runIdIn } from '../store/job-id.ts'
import { parseRunHeader, runAt, settingsIn } from '../store/job-record.ts'
import type { Transaction } from '../store/transaction.ts'
import { isSettled } from '../store/version.ts'
// In older releases a dead letter that was neither redriven nor dropped has stood for its job, whose status may be gone.

export type OldLetter = {
  /** As its job has had it. Null: neither the letter nor the topic has that. */
  readonly record: KeyAndValue | null
  readonly headers: Headers
  /** Of its job. */
  readonly position: Position
  readonly attempts: number
  readonly reason: string
  readonly diedAt: number
}

/** `next`: by partition, the offset behind these. */
export type OldLetterPage = {
  readonly letters: readonly OldLetter[]
  readonly next: number[]
  readonly isLast: boolean
}

/** Reads the next ones of a queue. Throws a `DmqError` if a leader or a coordinator is missing. */
export type OldLetters = (queue: string, topic: Topic, next: readonly number[]) => Promise<OldLetterPage>

/** Adds a dead job unless the queue has that job, or has had it. So it can be repeated. */
export function addDeadJob(transaction: Transaction, letter: OldLetter): void {
  const { headers, position, attempts, reason, diedAt } = letter
  const runId = runIdOfLetter(transaction, letter)
  if (runId === null) return

  const runText = headerText(headers, RUN_HEADER)
  const own = settingsIn(runText ?? '', transaction.store)
  const addedAt = runText === undefined ? diedAt : parseRunHeader(runText).addedAt
  const id = jobIdOf(headers, position)
  const record = letter.record ?? { key: null, value: null }
  const lack = lackOf(letter)
  const job = factsOfRecord(transaction, id, record, addedAt)
  const { sequence, run } = transaction.nextMoment()
  const dead: Finished = {
    ...job,
    list: 'failed',
    turn: sequence,
    run,
    runId,
    origin: position.partition === NO_PARTITION ? undefined : runAt(null, position),
    position: { partition: NO_PARTITION, offset: sequence },
    finishedAt: diedAt,
    priority: own.priority ?? 0,
    attemptsMax: own.attempts,
    backoff: own.backoff,
    attempts,
    starts: attempts,
    failures: [
      { at: diedAt, worker: null, reason: lack === null ? reason : `${lack}. It has died of: ${reason}` },
    ],
    undecoded: lack === null ? undefined : 'lost',
  }
  withoutLimit(transaction)(1)
  transaction.put(mayBeId(id) && transaction.status(id) === undefined ? dead : asAside(transaction, dead))
}

/** Null: it needs no job. */
function runIdOfLetter(transaction: Transaction, { headers, position }: OldLetter): string | null {
  const runId = runIdIn(headers, position)
  const known = jobOfRun(transaction, runId)
  if (headerText(headers, RUN_HEADER) !== undefined)
    return known !== undefined || isSettled(transaction, runId) ? null : runId
  // Plain jobs that bring only an id share their run id, so each is told by its record.
  const origin = runAt(null, position)
  const other = idAside(runId, position)
  if (
    isSettled(transaction, origin) ||
    known?.origin === origin ||
    jobOfRun(transaction, other) !== undefined
  )
    return null
  return known === undefined ? runId : other
}

/** Returns why its job cannot run; null: it can. */
function lackOf({ record, headers }: OldLetter): string | null {
  if (headerText(headers, FLOW_HEADER) !== undefined)
    return 'it belongs to a flow that is no longer kept, so send that again'
  return record === null ? 'neither its dead letter nor its topic has its record' : null
}
