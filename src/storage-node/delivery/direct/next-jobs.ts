import type { StatusTable } from '../../queues/table/status-table.ts'
import { suspectLimitOf } from '../../queues/tracked/direct-steps.ts'
import { isRunnable, listsOf, type Status } from '../../queues/tracked/status.ts'
import type { OpenTransaction } from '../job-store/transaction.ts'

/** Jobs without a priority go first. Those in the first list of each have a record, from before the queue became direct. */
const RUNNABLE = [listsOf('waiting'), listsOf('prioritized')]

export function countRunnable(table: StatusTable): number {
  return table.count('ready') + table.count('prioritized') + table.count('waiting') + table.count('offered')
}

/**
 * Resolves with the jobs that run next, in their order, among them those that this transaction has added. Suspects do not count among
 * the `wanted`, since a worker may have no room for them.
 */
export async function nextJobs(transaction: OpenTransaction, wanted: number): Promise<Status[]> {
  const { store, latest } = transaction
  const { table, rules } = store
  const isOrdinary = (status: Status): boolean => suspectLimitOf(status, rules) === null
  const found: Status[] = []
  let ordinary = 0
  for (const lists of RUNNABLE) {
    const lacking = wanted - ordinary
    for (const list of lists)
      for (let from = 0, left = lacking; left > 0 && from < table.count(list);) {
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
