// A large result is stored in a separate record. The job's status and its event both refer to that record, so
// the result is written only once.

import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { rowNameOf, rowRecord } from '../../log/job-keys.ts'
import { partsIdOf } from '../../rules/names.ts'
import type { Status } from '../../rules/status.ts'
import type { Step } from '../../rules/step.ts'
import type { Store } from '../store.ts'
import { EVENTS_MS, type NewEvent, type Transaction } from '../transaction.ts'

/**
 * A result up to this length costs less inline, in both the status and the event, than in a separate record.
 */
const INLINE_LENGTH_MAX = 1_024

type Stored = { readonly status: Status; readonly events: readonly NewEvent[] }

/** Returns the status and the events of a state transition in the form in which they are stored. */
export function withResultApart(transaction: Transaction, step: Step): Stored {
  const { status, events, isKept } = step
  if (isKept && status.resultAt !== undefined && status.list !== 'completed') {
    dropResult(transaction, status)
    return { status: { ...status, resultAt: undefined }, events }
  }
  const lengthMax = isKept ? INLINE_LENGTH_MAX : STATUS_LIMITS.inlineResultLength
  if (!events.some(({ result }) => result !== undefined && result.length > lengthMax)) return step

  const result = status.result!
  const placing = { list: 'notes', sortKey: transaction.now + EVENTS_MS } as const
  const resultAt = isKept
    ? transaction.addPart('result', partsIdOf(status), { key: null, value: Buffer.from(result) })
    : transaction.add(
        rowRecord(rowNameOf('eventResult', status.turn), result, placing),
        '',
        Buffer.byteLength(result),
      )
  return {
    status: isKept ? { ...status, result: undefined, resultAt } : status,
    events: events.map(({ result, ...event }) => (result === undefined ? event : { ...event, resultAt })),
  }
}

export function dropResult(transaction: Transaction, status: Status): void {
  if (status.resultAt !== undefined) transaction.deletePart('result', partsIdOf(status))
}

/** Resolves with undefined if the job was removed or retried, and compaction has since deleted the record. */
export async function resultIn(store: Store, offset: number): Promise<string | undefined> {
  return (await store.recordAt(offset))?.value?.toString()
}
