// What a leader deletes and writes by itself, so that a schedule with tracked jobs stays small, and is quick to load.

import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Row } from '../../queues/table/status-table.ts'
import { SNAPSHOT_WIDTH } from '../../queues/table/status-table.ts'
import { timeOf } from '../../queues/table/turn.ts'
import { NotLeaderOrNotReady } from '../schedule/not-ready.ts'
import type { Snapshot } from '../schedule/tracked-index.ts'
import { keyOf, tombstone } from '../schedule/tracked-keys.ts'
import type { JobHistory } from './history.ts'
import { markOldRows } from './older-rows.ts'
import type { Store } from './store.ts'
import { EVENTS_MS } from './transaction.ts'
import { hasReached } from './version.ts'

const UPKEEP_MS = 1_000
const AT_ONCE = 2_000
/** The sort key of their rows is the time at which they end. */
const EXPIRING = ['notes', 'keyHolds', 'keyRates'] as const
/** The key and the batch of a snapshot's part take no more. */
const PART_OVERHEAD = 256

/** Returns in how many milliseconds {@link keepUp} is due after a transaction. */
export function upkeepMsOf(store: Store): number {
  return needsSnapshot(store) ? 0 : UPKEEP_MS
}

/** Resolves with the milliseconds until it is due again. */
export async function keepUp(store: Store, history: JobHistory): Promise<number> {
  store.removedRecords.dropOld()
  if (store.table.size === 0) return Number.POSITIVE_INFINITY
  await history.trimAsAsked()
  for (let hasMore = true; hasMore;) {
    hasMore = await expire(store)
    // Until then the rows lack the marks of the jobs that must stay.
    if (!store.rules.isDirect || hasReached(store, 'rows')) hasMore = (await history.expire()) || hasMore
  }
  store.keys.dropIfUnused()
  if (store.schedule.isWritable) await markOldRows(store)
  if (needsSnapshot(store) && store.schedule.isWritable) await writeSnapshot(store)
  return UPKEEP_MS
}

/** Deletes the notes, events, holds and rates that have expired. Resolves with whether there is more of that. */
async function expire(store: Store): Promise<boolean> {
  const { table } = store
  const { now } = store.schedule
  const isOld = ({ turn }: Row): boolean => timeOf(turn) < now - EVENTS_MS
  const rows = [
    ...EXPIRING.flatMap(list => table.slice(list, 0, Math.min(AT_ONCE, table.countUpTo(list, now)))),
    ...(table.slice('events', 0, 1).some(isOld) ? table.slice('events', 0, AT_ONCE).filter(isOld) : []),
  ]
  await store.writeEach(rows, (transaction, row) => {
    const record = store.table.isCurrent(row) ? transaction.recordAt(row.offset) : null
    if (record !== null) transaction.deleteRowOf(record)
  })
  return rows.length >= AT_ONCE
}

/** A snapshot is due after a quarter as many records as it has rows. So it costs some bytes for each, and a load reads few of them. */
function needsSnapshot({ table, schedule }: Store): boolean {
  const { held, tracked, recordsPerIndex } = schedule
  const from = tracked.snapshot?.from ?? held.start
  const isOutdated = tracked.snapshot !== null && (held.deleteHorizon > from || held.start > from)
  return table.size > 0 && (isOutdated || held.end - from >= Math.max(recordsPerIndex / 2, table.size / 4))
}

async function writeSnapshot({ schedule, broker }: Store): Promise<void> {
  const { held, tracked } = schedule
  const from = held.end
  const partsBefore = tracked.snapshot?.parts.length ?? 0
  const parts: number[] = []
  for (const part of tracked.snapshotParts(schedule.batchBytesMax - PART_OVERHEAD)) {
    parts.push(held.end)
    if (!schedule.append([part]) || !(await schedule.committed())) throw new NotLeaderOrNotReady()
    await nextTurn(broker.clock)
  }
  const unused = Array.from({ length: Math.max(0, partsBefore - parts.length) }, (_, i) =>
    tombstone(keyOf('snapshotPart', parts.length + i)),
  )
  const value = Buffer.from(JSON.stringify({ from, parts, width: SNAPSHOT_WIDTH } satisfies Snapshot))
  schedule.appendAll([{ key: keyOf('snapshot'), value }, ...unused])
}
