// A queue may be full of jobs that wait for others which are not stored yet: parents for their children, and sends for the records before
// them. If those needed room too, the queue would stand still for good.

import type { Store } from './store.ts'
import { HISTORY_MS_MIN } from './upkeep.ts'

/**
 * Returns how many such jobs a queue takes, however far a failover or other queues have pushed it beyond its limit. Each counts until its
 * row can give way. `waiting`: those that it has, and that have not begun.
 */
export function spareRowsOf({ table, schedule, spareRows }: Store, waiting: number): number {
  const recent = (list: 'completed' | 'failed'): number =>
    table.count(list) - table.countUpTo(list, schedule.now - HISTORY_MS_MIN)
  const begun = table.count('active') + table.count('retrying') + recent('completed') + recent('failed')
  return spareRows - waiting - begun - table.count('reports')
}
