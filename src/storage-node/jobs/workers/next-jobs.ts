import { suspectLimitOf } from '../rules/lock-steps.ts'
import { isRunnable, type Status } from '../rules/status.ts'
import type { StatusTable } from '../rules/table/status-table.ts'
import type { OpenTransaction } from '../store/transaction.ts'

/** Jobs without a priority go first. */
const RUNNABLE = ['ready', 'prioritized'] as const

export function countRunnable(table: StatusTable): number {
  return table.count('ready') + table.count('prioritized')
}

/**
 * Resolves with the jobs that run next, in their order, among them those that this transaction has added. Suspects do not count among
 * the `wanted`, since a worker may have no space for them.
 */
export async function nextJobs(transaction: OpenTransaction, wanted: number): Promise<Status[]> {
  const { store, latest } = transaction
  const { table, rules } = store
  const isOrdinary = (status: Status): boolean => suspectLimitOf(status, rules) === null
  const found: Status[] = []
  let ordinary = 0
  for (const list of RUNNABLE) {
    for (let from = 0, left = wanted - ordinary; left > 0 && from < table.count(list);) {
      const rows = table.slice(list, from, from + left)
      from += rows.length
      const fetching = store.prefetch(rows.map(({ offset }) => offset))
      if (fetching !== null) await fetching
      for (const row of rows) {
        const reading = store.statusAt(row)
        const status = reading instanceof Promise ? await reading : reading
        // The row of a status that was deleted is gone now.
        if (status === undefined) from -= 1
        if (status === undefined || latest.has(status.id)) continue
        found.push(status)
        left -= Number(isOrdinary(status))
        ordinary += Number(isOrdinary(status))
      }
    }
  }
  for (const status of latest.values()) if (status !== null && isRunnable(status)) found.push(status)
  found.sort((a, b) => a.priority - b.priority || a.turn - b.turn)
  let left = wanted
  return found.filter(status => {
    const isWanted = left > 0
    left -= Number(isOrdinary(status))
    return isWanted
  })
}
