import { nextTurn } from '../../../shared/io/in-steps.ts'
import { Selection } from '../bulk/selection.ts'
import { ASIDE_PREFIX, aliasesOf } from '../rules/names.ts'
import { hasChosenJobId, isJobList, type Status } from '../rules/status.ts'
import { countLinks } from '../rules/table/link-rows.ts'
import { LISTS, type Row } from '../rules/table/status-table.ts'
import { MARKS, marksOf } from '../rules/table/turn.ts'
import { setAside } from '../store/changes/set-aside.ts'
import { keyHashOf } from '../store/changes/steps.ts'
import { keyIn } from '../store/keys/key-rows.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'

// Gives the statuses of older releases the aliases, marks and hashes of keys by which this one finds and keeps them. It can be repeated.

const AT_ONCE = 2_000

/** Release 0.8 has set a job aside for its dead letter, and has then kept its flow only if it was a root. */
type OldStatus = Status & { readonly keepsFlow?: true }

export async function rewriteOldRows(store: Store): Promise<void> {
  const areKeysKnown = store.rowOf('keysKnown') !== undefined
  const parts = LISTS.filter(isJobList).map(list => ({ list }))
  const all = await store.write(() => new Selection(store, parts))
  for (let from = 0; from < all.size; from += AT_ONCE) {
    const ids = Array.from({ length: Math.min(AT_ONCE, all.size - from) }, (_, i) => all.at(from + i).id)
    await store.prefetch(ids.flatMap(id => store.table.offsetOf(id) ?? []))
    await store.writeEach(ids, (transaction, id) => rewrite(transaction, store.table.get(id), areKeysKnown))
    await store.caughtUp()
    await nextTurn(store.broker.clock)
  }
}

function rewrite(transaction: Transaction, row: Row | undefined, areKeysKnown: boolean): void {
  const stored: OldStatus | undefined = transaction.statusAt(row)
  if (stored === undefined || stored.serial !== undefined) return
  const status = areKeysKnown ? stored : withKeyHash(transaction, stored)
  if (status.formerId !== undefined && !status.id.startsWith(ASIDE_PREFIX)) {
    const { keepsFlow, children, ...job } = status
    // Its children have gone on, and their reports have found no parent to count them.
    const family = keepsFlow && { ...children!, ...countLinks(transaction.store.table, children!.number) }
    setAside(transaction, { ...job, parent: undefined, children: family })
  } else if (
    status !== stored ||
    lacksMarks(row!) ||
    aliasesOf(status).length > 0 ||
    (status.list === 'completed' && hasChosenJobId(status))
  )
    transaction.put(status)
}

/** Release 0.6 has stored statuses without the hashes of their keys. */
export function withKeyHash<Job extends Pick<Status, 'keyHash' | 'dataAt'> & { readonly list: string }>(
  transaction: Transaction,
  job: Job,
): Job {
  const keyHash =
    job.keyHash ?? (job.list === 'completed' ? undefined : keyHashOf(keyIn(transaction.record(job.dataAt))))
  return keyHash === job.keyHash ? job : { ...job, keyHash }
}

function lacksMarks({ list, turn }: Row): boolean {
  const marks = marksOf(turn)
  return list === 'failed'
    ? marks === 0 || marks === (MARKS.known | MARKS.noDeadLetter)
    : list === 'delayed' && marks === 0
}
