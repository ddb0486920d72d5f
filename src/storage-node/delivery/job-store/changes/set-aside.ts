// A new job may take the id of a dead one. If no dead letter can bring the dead job back, its status moves to another id.

import { TRACKED_LIMITS } from '../../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeResult } from '../../../../shared/protocol/rest/tracked-schemas.ts'
import { countLinks } from '../../../queues/table/link-rows.ts'
import { isDirect, type Position } from '../../../queues/tracked/attempt.ts'
import { runIdOfJob } from '../../../queues/tracked/run-id.ts'
import { type Finished, idBeside, isFinished, type Status } from '../../../queues/tracked/status.ts'
import type { Transaction } from '../transaction.ts'
import { carryOut, forget, refusal, strandLetter, unknownJob } from './steps.ts'

/** Leaves room for a position and a turn within the longest id. */
const ID_LENGTH_KEPT = TRACKED_LIMITS.idLength - 50

export function idAside(id: string, position: Position): string {
  return idBeside(id.slice(0, ID_LENGTH_KEPT).toWellFormed(), position)
}

/** The second is for a job whose predecessor with the same id still waits for its dead letter too. */
export function idsForLetter({ id, position, turn }: Status): [string, string] {
  const aside = idAside(id, position!)
  return [aside, `${aside}.${turn}`]
}

/** Frees the id of a job for a new one. A dead child need not stay, since its parent's link can add it again. */
export function replace(transaction: Transaction, known: Status): void {
  const keepsFlow =
    known.list === 'failed' &&
    known.children !== undefined &&
    known.parent === undefined &&
    isDirect(known.position)
  const isAside = (keepsFlow || known.isLetterDue) && setAside(transaction, known as Finished, keepsFlow)
  if (!isAside) strandLetter(transaction, known)
  const rest = isAside && keepsFlow ? { ...known, children: undefined } : known
  carryOut(transaction, rest, { type: 'remove', isSilent: true, as: 'lost' })
}

function setAside(transaction: Transaction, status: Finished, keepsFlow: boolean): boolean {
  const [first, other] = idsForLetter(status)
  const copy = copyOf(transaction, status, transaction.status(first) === undefined ? first : other)
  if (copy !== null) transaction.put({ ...copy, formerId: status.id, keepsFlow: keepsFlow || undefined })
  return copy !== null
}

/** Null: the job's data was deleted. */
function copyOf(transaction: Transaction, status: Finished, id: string): Finished | null {
  const data = transaction.record(status.dataAt)
  if (data === null) return null
  const dataAt = transaction.addPart('data', id, data)
  return { ...status, id, runId: runIdOfJob(status), dataAt, log: undefined }
}

/** Gives a flow that was set aside its id again, by which its links and its handler know it. The caller stores the result. */
export function takeBack(transaction: Transaction, aside: Finished): Status | ChangeResult {
  const id = aside.formerId!
  const holder = transaction.status(id)
  if (holder !== undefined && !isFinished(holder))
    return refusal(
      'JOB_ID_TAKEN',
      `another job has taken the id ${JSON.stringify(id)}. Retry this one when that one is finished, or remove it`,
    )
  if (!aside.keepsFlow || transaction.record(aside.dataAt) === null) return unknownJob(id)
  if (holder !== undefined) replace(transaction, holder)
  const copy = copyOf(transaction, aside, id)!
  forget(transaction, { ...aside, keepsFlow: undefined })
  // Its children have gone on, and their reports have found no parent to count them.
  const children = { ...aside.children!, ...countLinks(transaction.store.table, aside.children!.number) }
  return { ...copy, children, formerId: undefined, keepsFlow: undefined }
}
