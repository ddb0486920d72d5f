// What a leader deletes and writes by itself, so that a schedule with tracked jobs stays small, and is quick to load.

import { nextTurn } from '../../../shared/io/in-steps.ts'
import { QUEUES_CAN_BE_DIRECT } from '../../../shared/metadata/features.ts'
import { MARKS, marksIn } from '../../queues/table/row-marks.ts'
import { OLD_SNAPSHOT_WIDTH, type Row, SNAPSHOT_WIDTH } from '../../queues/table/status-table.ts'
import { childCount } from '../../queues/tracked/family.ts'
import { NotLeaderOrNotReady } from '../schedule/not-ready.ts'
import type { Snapshot } from '../schedule/tracked-index.ts'
import { keyOf, tombstone } from '../schedule/tracked-keys.ts'
import { forget, strandLetter } from './changes/steps.ts'
import type { Store } from './store.ts'
import { EVENTS_MS, type Trim } from './transaction.ts'

/** A finished job is kept this long at least, so that its sender can read its result. Only a job itself can ask for less. */
export const HISTORY_MS_MIN = 60_000
const AT_ONCE = 2_000
/** The sort key of their rows is the time at which they end. */
const EXPIRING = ['notes', 'keyHolds', 'keyRates'] as const
/** The key and the batch of a snapshot's part take no more. */
const PART_OVERHEAD = 256

/** Counts the finished jobs that are too many or too old, among those from one rank on. */
export function countBeyond(
  { table, schedule }: Store,
  { list, count = Number.POSITIVE_INFINITY, ms }: Trim,
  from = 0,
): number {
  const tooOld = ms === undefined ? 0 : table.countUpTo(list, schedule.now - ms)
  return Math.max(0, Math.max(table.count(list) - count, tooOld) - from)
}

/**
 * Removes the oldest finished jobs, a few thousand at most. Resolves with their number. `keptMs`: younger ones stay in any case.
 * `from`: so many of the oldest are left alone, and do not count. `rowsMax`: it ends when so many jobs and links are freed.
 */
export async function trim(
  store: Store,
  rule: Trim,
  keptMs = 0,
  from = 0,
  rowsMax = Number.POSITIVE_INFINITY,
): Promise<number> {
  const { table } = store
  const { list } = rule
  const wanted = countBeyond(store, rule, from)
  const going =
    wanted === 0 || keptMs === 0
      ? wanted
      : Math.min(wanted, table.countUpTo(list, store.schedule.now - keptMs) - from)
  if (going <= 0) return 0
  // One whose removal fits into no write stays. If it counted, the callers would try it for ever.
  let gone = 0
  let freed = 0
  await store.writeEach(
    // A dead letter that is still to be written has no other source.
    table.slice(list, from, from + Math.min(going, AT_ONCE)).filter(row => !isLetterDue(row)),
    async (transaction, row) => {
      if (freed >= rowsMax) return 0
      const status = isCurrent(store, row) ? await transaction.statusAt(row) : undefined
      if (status === undefined) return 1
      strandLetter(transaction, status)
      await forget(transaction, status, keptMs > 0 ? 'lost' : 'removed')
      return 1 + (status.children ? childCount(status.children) : 0)
    },
    (_, rows) => {
      gone += Math.sign(rows)
      freed += rows
    },
  )
  return gone
}

export function isLetterDue({ list, turn }: Row): boolean {
  return list === 'failed' && (marksIn(turn) & MARKS.letterDue) > 0
}

function isCurrent({ table }: Store, { id, offset }: Row): boolean {
  return table.get(id)?.offset === offset
}

/** Deletes what has expired. Resolves with whether there is more of that. */
export async function expire(store: Store): Promise<boolean> {
  const { table } = store
  const { now } = store.schedule
  const rows = [
    ...EXPIRING.flatMap(list => table.slice(list, 0, Math.min(AT_ONCE, table.countUpTo(list, now)))),
    // The turn of events is their time.
    ...((table.first('events')?.turn ?? now) < now - EVENTS_MS
      ? table.slice('events', 0, AT_ONCE).filter(({ turn }) => turn < now - EVENTS_MS)
      : []),
  ]
  await store.writeEach(rows, async (transaction, row) => {
    const key = isCurrent(store, row) ? (await store.recordAt(row.offset))?.key : undefined
    if (key != null) transaction.add(tombstone(Buffer.from(key)))
  })
  const gone = (await trimHistory(store, 'completed')) + (await trimHistory(store, 'failed'))
  return rows.length >= AT_ONCE || gone >= AT_ONCE
}

async function trimHistory(store: Store, list: Trim['list']): Promise<number> {
  const { history } = store.rules
  const kept = (await store.counters()).kept?.[list]
  if (kept === undefined) return trim(store, { ...history, list }, HISTORY_MS_MIN)
  const ms = Math.max(history.ms, kept.ms ?? 0)
  const tooOld = kept.ms === undefined ? 0 : await trim(store, { list, ms }, HISTORY_MS_MIN)
  const from = store.table.countUpTo(list, kept.at)
  return tooOld + (await trim(store, { ...history, list }, HISTORY_MS_MIN, from))
}

function hasOldRows({ table }: Store, list: 'failed' | 'delayed'): boolean {
  const count = (marks: number): number => table.countMarked(list, marks)
  if (count(MARKS.known) < table.count(list)) return true
  return list === 'failed' && count(MARKS.cancelled) + count(MARKS.notCancelled) < count(MARKS.noDeadLetter)
}

function isOldRow({ list, turn }: Row): boolean {
  const marks = marksIn(turn)
  return marks === 0 || (list === 'failed' && marks === (MARKS.known | MARKS.noDeadLetter))
}

/** Writes the delayed and failed jobs again that older releases have stored with fewer marks, so that they are counted rightly. */
export async function markOldRows(store: Store): Promise<void> {
  for (const list of ['failed', 'delayed'] as const)
    for (let last: Row | undefined; hasOldRows(store, list); ) {
      const rows = store.table.following(list, last ?? null, AT_ONCE, false)
      last = rows.at(-1)
      if (last === undefined) break
      await store.writeEach(rows.filter(isOldRow), async (transaction, row) => {
        const status = isCurrent(store, row) ? await transaction.statusAt(row) : undefined
        if (status !== undefined) transaction.put(status)
      })
      if (!(await store.schedule.committed())) throw new NotLeaderOrNotReady()
      await nextTurn(store.broker.clock)
    }
}

/** A snapshot is due after a quarter as many records as it has rows. So it costs some bytes for each, and a load reads few of them. */
export function needsSnapshot({ table, schedule }: Store): boolean {
  const { held, tracked, recordsPerIndex } = schedule
  const from = tracked.snapshot?.from ?? held.start
  const isOutdated = tracked.snapshot !== null && (held.deleteHorizon > from || held.start > from)
  return table.size > 0 && (isOutdated || held.end - from >= Math.max(recordsPerIndex / 2, table.size / 4))
}

export async function writeSnapshot({ schedule, broker }: Store): Promise<void> {
  const { held, tracked } = schedule
  const from = held.end
  const partsBefore = tracked.snapshot?.parts.length ?? 0
  const parts: number[] = []
  const hasKeys = schedule.supports(QUEUES_CAN_BE_DIRECT)
  const width = hasKeys ? SNAPSHOT_WIDTH : OLD_SNAPSHOT_WIDTH
  for (const part of tracked.snapshotParts(schedule.batchBytesMax - PART_OVERHEAD, width)) {
    parts.push(held.end)
    if (!schedule.append([part]) || !(await schedule.committed())) throw new NotLeaderOrNotReady()
    await nextTurn(broker.clock)
  }
  const unused = Array.from({ length: Math.max(0, partsBefore - parts.length) }, (_, i) =>
    tombstone(keyOf('snapshotPart', parts.length + i)),
  )
  const value = Buffer.from(JSON.stringify({ from, parts, ...(hasKeys && { width }) } satisfies Snapshot))
  schedule.appendAll([{ key: keyOf('snapshot'), value }, ...unused])
}
