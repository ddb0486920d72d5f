// The beginning of an attempt at a tracked job whose record a worker has locked.

import type { Beginning, Begun } from '../../../shared/protocol/peers/tracked-messages.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import type { RateWindow } from '../../../shared/protocol/rest/take-schemas.ts'
import type { JobTimes } from '../../queues/job-times.ts'
import { tokenOf } from '../../queues/tracked/attempt.ts'
import { isFailedByChild } from '../../queues/tracked/parent-steps.ts'
import type { Status, Unsent } from '../../queues/tracked/status.ts'
import { inQueue } from '../../queues/tracked/step.ts'
import type { AdoptionContext } from '../job-store/changes/adoption.ts'
import { ownerOf } from '../job-store/changes/adoption.ts'
import { enterWindow } from '../job-store/changes/rate-window.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import { viewOf } from '../job-store/reads/views.ts'
import type { Transaction } from '../job-store/transaction.ts'

export type Beginner = AdoptionContext & {
  readonly worker: string
  readonly window: RateWindow | undefined
  readonly times: JobTimes
}

/** Decides whether the worker gets the record. */
export function beginAttempt(transaction: Transaction, job: Beginning, beginner: Beginner): Begun {
  const owner = ownerOf(transaction, job, beginner)
  if (typeof owner === 'string') return owner
  const { status, rule, revision } = owner
  const { worker, window, times } = beginner
  const { partition, offset, stateEpoch, lock, deliveryCount } = job
  if (rule === 'outdated') return 'unknown'
  if (rule === 'begin' && isFailedByChild(status, window !== undefined)) {
    carryOut(transaction, status, { type: 'abort' })
    return 'accept'
  }
  const { heldMs, windowEnd } =
    rule === 'begin' && window !== undefined ? enterWindow(transaction, window) : {}
  if (heldMs !== undefined) {
    // Its data is written already, and would stay for ever without a status.
    if (owner.isAdopted)
      transaction.put(
        inQueue({ ...(status as Unsent), turn: transaction.nextMoment().sequence }, { partition, offset }),
      )
    return { heldMs }
  }
  const data = status.revision === revision ? null : transaction.record(status.dataAt)
  let active = status
  if (rule === 'begin') {
    const lockOfRecord = { partition, offset, stateEpoch, lock, deliveryCount }
    const claim = windowEnd === undefined ? lockOfRecord : { ...lockOfRecord, windowEnd }
    active = carryOut(transaction, status, { type: 'begin', claim, worker })
    transaction.effects.add('begunOnTopic', status.id)
    // The leader of its partition has counted the wait of a record that was sent without a status.
    if (job.run !== null) times.countWait(waitingSince(status), transaction.now)
  }
  const view = viewOf(active, tokenOf(active.claim))
  return data === null ? { status: view } : { status: view, value: contentOf(data.value) }
}

/** Returns 0 if its record comes again at once, as after a lock has expired. Nobody has noted when that was. */
function waitingSince({ claim, dueAt = 0, availableAt, addedAt }: Status): number {
  return claim === undefined ? (availableAt ?? addedAt) : dueAt
}
