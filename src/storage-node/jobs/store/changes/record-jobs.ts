// Creates jobs from records: from the events of a subscribed topic, and from the delayed records and
// repeating jobs that become due in the queue log.

import { firstCharacters } from 'dmq-wire/base/characters'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import { contentOf } from 'dmq-wire/rest/record-line'
import { NAME_HEADER, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { contentBytes, type KeyAndValue } from '../../../../shared/protocol/kafka/records.ts'
import type { OwnRecord } from '../../log/job-keys.ts'
import { partRecord } from '../../log/job-keys.ts'
import type { DueRun } from '../../repeating/repeat-rules.ts'
import type { Position } from '../../rules/attempt.ts'
import { ASIDE_PREFIX, partsIdOf } from '../../rules/names.ts'
import { isFinished, type Runnable } from '../../rules/status.ts'
import { capacityCheck } from '../capacity.ts'
import { headerText } from '../job-id.ts'
import { isOwnHeader } from '../own-headers.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'
import { idAside, replace } from './set-aside.ts'
import { carryOut, keyHashOf } from './steps.ts'

const NAME_LENGTH_MAX = 1_000

export function dataOfRecord({ key, value, headers = [] }: KeyAndValue): KeyAndValue {
  const others = headers.filter(({ name }) => !isOwnHeader(name))
  return {
    key: null,
    value,
    headers: key === null ? others : [...others, { name: SCHEDULE_HEADERS.key, value: key }],
  }
}

export function mayBeId(text: string): boolean {
  return text !== '' && text.length <= STATUS_LIMITS.idLength && !text.startsWith(ASIDE_PREFIX)
}

/**
 * Stores a record as the data of a job. Returns the job's initial status, which the caller still has to add.
 */
export function factsOfRecord(
  transaction: Transaction,
  id: string,
  record: KeyAndValue,
  addedAt: number,
): Runnable {
  const { key, headers = [] } = record
  const name = headerText(headers, NAME_HEADER)
  const dueAt = Number(headerText(headers, SCHEDULE_HEADERS.dueAt))
  const serial = transaction.nextSerial
  return {
    id,
    serial,
    name: name && firstCharacters(name, NAME_LENGTH_MAX),
    keyHash: keyHashOf(contentOf(key)),
    firstDueAt: Number.isSafeInteger(dueAt) ? dueAt : undefined,
    list: 'ready',
    turn: 0,
    priority: 0,
    addedAt,
    dataAt: transaction.addPart('data', partsIdOf({ id, serial }), dataOfRecord(record)),
    revision: 0,
    run: '',
    attempts: 0,
    starts: 0,
    stalls: 0,
  }
}

/**
 * Adds a job for each due run, in the same commit that advances the run's due time or deletes its record from
 * the queue log. Resolves with the reason why some runs were not added, or with null if all were.
 */
export async function addDueRuns(store: Store, runs: readonly DueRun[]): Promise<string | null> {
  let fault: string | null = null
  const added = new Set<DueRun>()
  await store.committed(() =>
    store.writeEach(
      runs,
      (transaction, run) => (run.isCurrent() ? addRun(transaction, run) : null),
      (run, refusal) => {
        added.add(run)
        fault ??= refusal
      },
    ),
  )
  store.queueLog.onJobs()
  return fault ?? (added.size < runs.length ? 'a job is too large for the schedule beside its status' : null)
}

/** Returns the reason why the run cannot be added now, or null if it was added. */
function addRun(
  transaction: Transaction,
  { record, isRepeating, isCurrent, successorAt }: DueRun,
): string | null {
  const { headers = [] } = record
  const wanted = headerText(headers, SCHEDULE_HEADERS.id)!
  const isShort = mayBeId(wanted)
  const known = isShort ? transaction.status(wanted) : undefined
  const refusal = capacityCheck(transaction)(1)
  if (refusal !== null) return refusal.error!.message

  const hasId = isShort && (known === undefined || isFinished(known))
  // The position is unique to this run. It also provides an id if the previous run is still unfinished.
  const position: Position = { partition: NO_PARTITION, offset: transaction.count('lastTurn') }
  if (hasId && known !== undefined) replace(transaction, known)
  const runId = firstCharacters(
    headerText(headers, SCHEDULE_HEADERS.runId) ?? wanted,
    STATUS_LIMITS.runIdLength,
  )
  const status = factsOfRecord(
    transaction,
    hasId ? wanted : idAside(wanted, position),
    record,
    transaction.now,
  )
  carryOut(
    transaction,
    { ...status, runId, isRun: isRepeating || undefined },
    { type: 'add', dueAt: undefined },
  )
  // A client may replace the delayed or repeating job before this batch is appended. The client's record must
  // then remain the last one with that key, so a placeholder is written instead.
  const successor = (): OwnRecord =>
    isCurrent() ? (successorAt(position) as OwnRecord) : partRecord('logLine', '', null)
  transaction.add(successor, wanted, contentBytes(record))
  return null
}
