// What acknowledgements do to the statuses of their jobs.

import type { Changed, Ending, FollowUp } from '../../../shared/protocol/peers/tracked-messages.ts'
import { unstoredResultReason } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { isDirect } from '../../queues/tracked/attempt.ts'
import { end, renew } from '../tracked/end-attempt.ts'
import { tooLarge } from '../tracked/requests.ts'
import { refusal } from '../tracked/steps.ts'
import type { Store } from '../tracked/store.ts'
import type { Transaction } from '../tracked/transaction.ts'

/** Called with a direct lock whose job was removed while it ran. */
type EndDropped = (lock: number) => void

export async function endAll(
  store: Store,
  endDropped: EndDropped,
  endings: readonly Ending[],
): Promise<Changed> {
  const changed: Changed = { results: Array(endings.length).fill(null), followUps: [] }
  const followUpsOf: FollowUp[][] = []
  const endEach = async (indexes: readonly number[], endOf: (given: Ending['end']) => Ending['end']) => {
    await store.writeEach(
      indexes,
      async (transaction, i) => {
        const before = transaction.followUps.length
        const result = await endOne(transaction, endDropped, endings[i]!, endOf(endings[i]!.end))
        return { result, followUps: isDirect(endings[i]) ? [] : transaction.followUps.splice(before) }
      },
      (i, { result, followUps }) => {
        changed.results[i] = result
        followUpsOf[i] = followUps
      },
      true,
    )
    for (const i of indexes) changed.results[i] ??= tooLarge(store)
  }
  await endEach([...endings.keys()], given => given)
  // An acknowledgement has no refusal. So the job fails here.
  const unstored = [...endings.keys()].filter(
    i => changed.results[i]!.error?.code === 'MESSAGE_TOO_LARGE' && endings[i]!.end.result !== undefined,
  )
  for (const i of unstored) {
    const reason = unstoredResultReason(changed.results[i]!.error!.message)
    await endEach([i], ({ result: _, ...given }) => ({ ...given, outcome: 'failed', reason }))
  }
  changed.followUps = followUpsOf.flat()
  return changed
}

async function endOne(
  transaction: Transaction,
  endDropped: EndDropped,
  { hash, renews, partition, offset }: Ending,
  given: Ending['end'],
): Promise<ChangeResult> {
  const attempt = { partition, offset, lock: given.lock ?? 0 }
  const reading = transaction.statusAt(transaction.store.table.get([hash[0]!, hash[1]!]))
  const status = reading instanceof Promise ? await reading : reading
  if (status !== undefined)
    return renews ? renew(transaction, status, attempt) : end(transaction, status, attempt, given)
  if (!renews && isDirect(attempt)) endDropped(attempt.lock)
  return refusal('UNKNOWN_JOB', '')
}
