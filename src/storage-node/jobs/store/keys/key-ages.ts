// Works out how long the jobs of a queue with keys have been waiting, and what they are waiting for.

import type { KeyCounts } from 'dmq-wire/rest/queue-view-schemas'
import { firstOf } from '../../../../shared/base/heap.ts'
import { lowerBound } from '../../../../shared/base/lower-bound.ts'
import type { KeyLanes, Lane } from '../../rules/keys/key-lanes.ts'
import { isHeld } from '../../rules/keys/lane.ts'
import type { Row, StatusTable } from '../../rules/table/status-table.ts'
import { isOlder, MARKS, sequenceOf } from '../../rules/table/turn.ts'
import type { Store } from '../store.ts'

/**
 * The search for the oldest job covers at most this many keys, and this many priorities in each key, starting
 * with the least urgent.
 */
const LOOKED_AT = { keys: 8, priorities: 20 }

export async function ageOf(store: Store, row: Row | undefined): Promise<number> {
  const status = await store.statusAt(row)
  return status === undefined
    ? 0
    : Math.max(0, Math.round(store.queueLog.now - (status.availableAt ?? status.addedAt)))
}

export function hasOlderJob(a: Pick<Lane, 'sequence'>, b: Pick<Lane, 'sequence'>): boolean {
  return isOlder(a.sequence, b.sequence)
}

export async function keyCountsOf(store: Store, lanes: KeyLanes): Promise<KeyCounts> {
  const { table } = store
  const { now } = store.queueLog
  const { waiting, unblocked, held, behindBarrier } = lanes.sums
  const heldByDead = store.rules.deadHoldsKey ? table.countMarked('failed', MARKS.holdsKey) : 0
  let busy: Lane | undefined
  let paused: Lane | undefined
  let heldKeys = 0
  let movedAt = now
  let heldSince = now
  for (const lane of waiting === unblocked ? [] : lanes.all) {
    if (lane.unblocked === lane.waiting) continue
    if (isHeld(lane.limitedBy)) {
      heldKeys += 1
      // Measure from the key's last progress, not from the age of its jobs. An import that advances from one
      // hold to the next has old jobs, but it has not been forgotten.
      if (lane.limitedBy === 'hold') heldSince = Math.min(heldSince, lane.wait!.movedAt)
      else if (lane.limitedBy === 'paused' && hasOlderJob(lane, paused ?? NEWEST)) paused = lane
      continue
    }
    if (hasOlderJob(lane, busy ?? NEWEST)) busy = lane
    if (lane.unblocked === 0) movedAt = Math.min(movedAt, lane.wait!.movedAt)
  }
  const [oldestBlockedMs, pausedMs] = await Promise.all([
    ageOf(store, busy && table.ofKey(busy.keyHash, busy.unblocked)),
    ageOf(store, paused && oldestIn(table, paused)),
  ])
  return {
    count: lanes.size,
    blocked: waiting - unblocked,
    held,
    heldKeys,
    oldestBlockedMs,
    oldestHeldMs: Math.max(pausedMs, Math.round(now - heldSince)),
    stuckMs: Math.round(now - movedAt),
    ...(heldByDead > 0 && { heldByDead }),
    ...(behindBarrier > 0 && { behindTopic: behindBarrier }),
  }
}

const NEWEST = { sequence: Number.POSITIVE_INFINITY }

/**
 * Returns the longest time that a job has waited for a worker. Time during which a limit held back its key
 * does not count.
 */
export async function oldestAvailableMsOf(
  store: Store,
  lanes: KeyLanes,
  oldest: Row | undefined,
): Promise<number> {
  const own = oldest && lanes.get(oldest.keyHash!)
  if (oldest === undefined || own?.wait?.wasHeld === false) return ageOf(store, oldest)
  const { now } = store.queueLog
  const isOpen = ({ unblocked }: Lane): boolean => unblocked > 0
  const lostMsOf = ({ wait }: Lane): number => wait!.lostMsAt(now)
  const candidates = [
    ...firstOf(lanes.all, LOOKED_AT.keys, (a, b) => lostMsOf(a) > lostMsOf(b), isOpen).first,
    ...firstOf(lanes.all, 1, hasOlderJob, lane => isOpen(lane) && !lane.wait!.wasHeld).first,
  ]
  const ages = candidates.map(async lane => {
    const most = lane.wait!.wasHeld ? Math.round(lostMsOf(lane)) : Number.POSITIVE_INFINITY
    return Math.min(most, await ageOf(store, oldestIn(store.table, lane)))
  })
  return Math.max(0, ...(await Promise.all(ages)))
}

function oldestIn(table: StatusTable, { keyHash, waiting }: Lane): Row | undefined {
  return oldestAmong(waiting, rank => table.ofKey(keyHash, rank)!, LOOKED_AT.priorities)
}

/**
 * Returns the oldest of `count` rows, which must be in the order in which they will run. It searches at most
 * `priorities` priorities, starting with the least urgent. `oldest` is the oldest row found so far in other
 * lists, and is returned if none of these is older.
 */
export function oldestAmong(
  count: number,
  at: (rank: number) => Row,
  priorities: number,
  oldest?: Row,
): Row | undefined {
  let found = oldest ?? (count > 0 ? at(0) : undefined)
  for (let end = count, looks = 0; end > 0 && looks < priorities; looks++) {
    const { sortKey } = at(end - 1)
    // Jobs that were put at the front have negative sequence numbers, so the oldest job is next to zero.
    const zero = lowerBound(end, rank => at(rank).sortKey < sortKey || sequenceOf(at(rank).turn) < 0)
    for (const rank of [Math.max(0, zero - 1), Math.min(zero, end - 1)])
      if (isOlder(sequenceOf(at(rank).turn), sequenceOf(found!.turn))) found = at(rank)
    end = lowerBound(end, rank => at(rank).sortKey < sortKey)
  }
  return found
}
