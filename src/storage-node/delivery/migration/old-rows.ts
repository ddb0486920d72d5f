import { nextTurn } from '../../../shared/io/in-steps.ts'
import { countLinks } from '../../queues/table/link-rows.ts'
import { LISTS, type Row } from '../../queues/table/status-table.ts'
import { ASIDE_PREFIX, aliasesOf } from '../../queues/tracked/names.ts'
import { hasChosenJobId, isJobList, type Status } from '../../queues/tracked/status.ts'
import { Selection } from '../bulk/selection.ts'
import { setAside } from '../job-store/changes/set-aside.ts'
import type { Store } from '../job-store/store.ts'
import type { Transaction } from '../job-store/transaction.ts'

// Gives the statuses of older releases the aliases and marks by which this one finds and keeps them. It can be repeated.

const AT_ONCE = 2_000

/** Release 0.8 has set a job aside for its dead letter, and has then kept its flow only if it was a root. */
type OldStatus = Status & { readonly keepsFlow?: true }

export async function rewriteOldRows(store: Store): Promise<void> {
  const parts = LISTS.filter(isJobList).map(list => ({ list }))
  // A job that moves meanwhile is written by this release anyway.
  const all = await store.write(() => new Selection(store, parts, { keyHash: undefined, since: undefined }))
  for (let from = 0; from < all.size; from += AT_ONCE) {
    const ids = Array.from({ length: Math.min(AT_ONCE, all.size - from) }, (_, i) => all.at(from + i).id)
    await store.prefetch(ids.flatMap(id => store.table.offsetOf(id) ?? []))
    await store.writeEach(ids, (transaction, id) => rewrite(transaction, store.table.get(id)))
    await store.caughtUp()
    await nextTurn(store.broker.clock)
  }
}

function rewrite(transaction: Transaction, row: Row | undefined): void {
  const status: OldStatus | undefined = transaction.statusAt(row)
  if (status === undefined || status.serial !== undefined) return
  if (status.formerId !== undefined && !status.id.startsWith(ASIDE_PREFIX)) {
    const { keepsFlow, children, ...job } = status
    // Its children have gone on, and their reports have found no parent to count them.
    const family = keepsFlow && { ...children!, ...countLinks(transaction.store.table, children!.number) }
    setAside(transaction, { ...job, parent: undefined, children: family })
  } else if (aliasesOf(status).length > 0 || (status.list === 'completed' && hasChosenJobId(status)))
    transaction.put(status)
}
