// A queue has one space of ids, and its schedule stores their holders in two ways. A plain job has the id as the key of its record or of
// its marker. A tracked job has a status, and a note that reserves the id. All of these are found here without a wait.

import type { Row, StatusTable } from '../../queues/table/status-table.ts'
import { idHash } from './id-hash.ts'
import { isRepeatKey } from './own-records.ts'
import type { ScheduleLeader, TableEntry } from './schedule-leader.ts'
import { hashOf } from './tracked-keys.ts'

/** Returns the plain job that waits with this id, or its marker. */
export function plainEntryOf(schedule: ScheduleLeader, id: string): TableEntry | undefined {
  if (schedule.jobs.size + schedule.markers === 0) return undefined
  const key = Buffer.from(id)
  return isRepeatKey(key) ? undefined : schedule.find(idHash(key))
}

/** Returns the row of the status with this id, unless its job is finished. */
export function unfinishedRowOf(table: StatusTable, id: string): Row | undefined {
  const row = table.size === 0 ? undefined : table.get(hashOf('status', id))
  return row?.list === 'completed' || row?.list === 'failed' ? undefined : row
}

/** Returns the name of the note that reserves this id. */
export function reservationOf(id: string): string {
  return `unique ${id}`
}

/** Returns when the reservation of a tracked job ends. 0: there is none. Infinity: its time has not begun. */
export function reservedUntil(table: StatusTable, id: string): number {
  const row = table.size === 0 ? undefined : table.get(hashOf('note', reservationOf(id)))
  if (row === undefined) return 0
  return row.list === 'notes' ? row.sortKey : Number.POSITIVE_INFINITY
}
