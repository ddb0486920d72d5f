// Applies the acknowledgements of workers to the statuses of their jobs.

import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { unstoredResultReason } from 'dmq-wire/rest/status-limits'
import type { Changed, Ending } from '../../../../shared/protocol/peers/leader-messages.ts'
import type { Status } from '../../rules/status.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'
import { type End, end, renew } from './end-attempt.ts'
import { tooLarge } from './requests.ts'
import { refusal } from './steps.ts'

/**
 * Called with the lock of each acknowledgement that was refused. A job that was removed or cancelled while it
 * ran keeps its concurrency slot until this call.
 */
type EndDropped = (lock: number) => void

export async function endAll(
  store: Store,
  endDropped: EndDropped,
  endings: readonly Ending[],
): Promise<Changed> {
  const changed: Changed = { results: Array(endings.length).fill(null) }
  const endEach = async (indexes: readonly number[], endingAt: (i: number) => Ending) => {
    await store.writeEach(
      indexes,
      (transaction, i) => endOne(transaction, endingAt(i)),
      (i, result) => {
        changed.results[i] = result
      },
      true,
    )
    for (const i of indexes) changed.results[i] ??= tooLarge(store)
  }
  await endEach([...endings.keys()], i => endings[i]!)
  // A worker cannot handle a refused acknowledgement. So if a result is too large to store, the attempt is
  // ended without it.
  const unstored = [...endings.keys()].filter(
    i => changed.results[i]!.error?.code === 'MESSAGE_TOO_LARGE' && endings[i]!.end.result !== undefined,
  )
  for (const i of unstored) {
    const { result: _, ...end } = endings[i]!.end
    const resultError = changed.results[i]!.error!.message
    await endEach([i], () => ({ ...endings[i]!, end, resultError }))
  }
  // A job must not complete without the events that it has published, so it is released for a retry.
  for (const [i, { durable, end: given, ...ending }] of endings.entries()) {
    const { error } = changed.results[i]!
    if (durable?.events === undefined || error?.code !== 'MESSAGE_TOO_LARGE') continue
    const reason = `its events cannot be stored: ${error.message}`
    await endEach([i], () => ({ ...ending, end: { lock: given.lock!, outcome: 'released', reason } }))
  }
  // This comes after the write, because the job may have been removed in the same transaction.
  for (const [i, ending] of endings.entries())
    if (changed.results[i]!.error !== undefined && !ending.renews) endDropped(ending.end.lock ?? 0)

  return changed
}

function endOne(
  transaction: Transaction,
  { hash, renews, partition, offset, end: given, resultError, holdsQueue, durable }: Ending,
): ChangeResult {
  const attempt = { partition, offset, lock: given.lock ?? 0 }
  const status = transaction.statusAt(transaction.store.table.get([hash[0]!, hash[1]!]))

  if (status === undefined) return refusal('UNKNOWN_JOB', '')
  if (renews) return renew(transaction, status, attempt)
  const asked = holdsQueue ? { ...given, holdsQueue } : given
  const plain = resultError === undefined ? asked : withoutResult(status, resultError)
  const own = durable === undefined ? plain : { ...plain, ...durable }
  return end(transaction, status, attempt, status.children === undefined ? own : { ...own, hasReceipt: true })
}

/**
 * Returns the outcome for a job whose result cannot be stored. A child fails, because its parent needs the
 * result. Any other job completes, because its work is done and a redrive would repeat that work.
 */
function withoutResult({ parent }: Status, why: string): End {
  if (parent !== undefined) return { outcome: 'failed', reason: unstoredResultReason(why) }
  return { outcome: 'completed', resultError: why }
}
