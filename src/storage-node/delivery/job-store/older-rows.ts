// Brings the rows that older releases have stored up to date. A leader does that once.

import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Row } from '../../queues/table/status-table.ts'
import { placeOf } from '../../queues/table/status-table.ts'
import { MARKS, marksOf } from '../../queues/table/turn.ts'
import { keyHashOf } from './changes/steps.ts'
import { keyIn } from './keys/key-rows.ts'
import type { Store } from './store.ts'

const AT_ONCE = 2_000
const LISTS = ['failed', 'active', 'offered', 'waiting', 'prioritized', 'ready', 'delayed'] as const

export function areKeysKnown(store: Store): boolean {
  return store.rowOf('keysKnown') !== undefined
}

/** Release 0.6 has stored statuses without the hashes of their keys. This adds those, once for each queue whose keys matter. */
export async function hashOldKeys(store: Store): Promise<void> {
  const { table } = store
  if (areKeysKnown(store) || !store.schedule.isOurs) return
  // Taken in one turn, so that no job moves past the search.
  const ids: Row['id'][] = []
  for (const list of LISTS)
    for (let from = 0; from < table.count(list); from += AT_ONCE)
      for (const { id, keyHash } of table.slice(list, from, from + AT_ONCE)) if (keyHash === 0) ids.push(id)
  for (let from = 0; from < ids.length; from += AT_ONCE) {
    await store.writeEach(ids.slice(from, from + AT_ONCE), (transaction, id) => {
      const status = transaction.statusAt(table.get(id))
      const keyHash = status && keyHashOf(keyIn(transaction.record(status.dataAt)))
      if (keyHash !== undefined) transaction.put({ ...status!, keyHash })
    })
    await store.caughtUp()
    await nextTurn(store.broker.clock)
  }
  await store.write(transaction => transaction.setRow('keysKnown', '', {}, { list: 'counters', sortKey: 2 }))
}

function hasOldRows({ table }: Store, list: 'failed' | 'delayed'): boolean {
  const count = (marks: number): number => table.countMarked(list, marks)
  if (count(MARKS.known) < table.count(list)) return true
  return list === 'failed' && count(MARKS.cancelled) + count(MARKS.notCancelled) < count(MARKS.noDeadLetter)
}

function isOldRow({ list, turn }: Row): boolean {
  const marks = marksOf(turn)
  return marks === 0 || (list === 'failed' && marks === (MARKS.known | MARKS.noDeadLetter))
}

/** Writes the delayed and failed jobs again that older releases have stored with fewer marks, so that they are counted rightly. */
export async function markOldRows(store: Store): Promise<void> {
  for (const list of ['failed', 'delayed'] as const)
    for (let last: Row | undefined; hasOldRows(store, list);) {
      const rows = store.table.following(list, last ? placeOf(last) : null, AT_ONCE, false)
      last = rows.at(-1)
      if (last === undefined) break
      await store.writeEach(rows.filter(isOldRow), (transaction, row) => {
        const status = store.table.isCurrent(row) ? transaction.statusAt(row) : undefined
        if (status !== undefined) transaction.put(status)
      })
      await store.caughtUp()
      await nextTurn(store.broker.clock)
    }
}
