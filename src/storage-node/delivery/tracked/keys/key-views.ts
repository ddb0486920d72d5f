// What those who watch a queue are told of its keys.

import { firstOf } from '../../../../shared/base/heap.ts'
import type { KeyList, KeysAsked, KeyView } from '../../../../shared/protocol/rest/key-schemas.ts'
import type { KeyCounts } from '../../../../shared/protocol/rest/queue-view-schemas.ts'
import type { Content } from '../../../../shared/protocol/rest/record-schemas.ts'
import { type KeyLanes, Lane } from '../../../queues/keys/key-lanes.ts'
import { endOf, isHeld, stopOf } from '../../../queues/keys/lane.ts'
import type { Row } from '../../../queues/tracked/status-table.ts'
import type { Store } from '../store.ts'
import { keyIn, type StoredHold, type StoredSettings, shortened } from './key-rows.ts'
import { wantedKeyOf } from './wanted-key.ts'

const LISTED = 20

export async function ageOf(store: Store, row: Row | undefined): Promise<number> {
  const status = await store.statusAt(row)
  return status === undefined
    ? 0
    : Math.max(0, Math.round(store.schedule.now - (status.availableAt ?? status.addedAt)))
}

export async function keyCountsOf(store: Store, lanes: KeyLanes): Promise<KeyCounts> {
  const { waiting, unblocked, held } = lanes.sums
  const isBlocked = (lane: Lane): boolean => lane.unblocked < lane.waiting && !isHeld(lane.limitedBy)
  const [oldest] = waiting - unblocked === held ? [] : firstOf(lanes.all, 1, isOlder, isBlocked).first
  const first = oldest && store.table.ofKey(oldest.keyHash, oldest.unblocked)
  return { count: lanes.size, blocked: waiting - unblocked, held, oldestBlockedMs: await ageOf(store, first) }
}

/** A job that has waited for its key counts as available only since that has let it. `oldest`: of all jobs that could run. */
export async function oldestAvailableMsOf(
  store: Store,
  lanes: KeyLanes,
  oldest: Row | undefined,
): Promise<number> {
  const own = oldest && lanes.get(oldest.keyHash!)
  if (oldest === undefined || (own?.stop === null && own.openedAt === 0)) return ageOf(store, oldest)
  const { now } = store.schedule
  let sinceStop = 0
  let other: Lane | undefined
  for (const lane of lanes.open.all)
    if (lane.openedAt > 0) sinceStop = Math.max(sinceStop, now - lane.openedAt)
    else if (other === undefined || isOlder(lane, other)) other = lane
  return Math.max(Math.round(sinceStop), await ageOf(store, other && store.table.ofKey(other.keyHash, 0)))
}

/** A job that goes first in its list has the negative of its number. */
function isOlder(a: Lane, b: Lane): boolean {
  return Math.abs(a.turn) < Math.abs(b.turn)
}

function isLarger(a: Lane, b: Lane): boolean {
  return a.unfinished === b.unfinished ? isOlder(a, b) : a.unfinished > b.unfinished
}

export async function listKeys(
  store: Store,
  { by = 'largest', limit = LISTED, ...named }: KeysAsked,
): Promise<KeyList> {
  if (wantedKeyOf(named) !== null) return { keys: [await viewOfKey(store, named)], total: 1 }
  const lanes = store.keys.required
  const { now } = store.schedule
  lanes.wake()
  const { first, total } = firstOf(lanes.all, limit, by === 'oldest' ? isOlder : isLarger, lane =>
    by === 'settings' ? lane.own !== null || lane.heldUntil > now : lane.waiting > 0,
  )
  const keys: KeyView[] = []
  for (const lane of first) keys.push(await viewOf(store, lane))
  return { keys, total }
}

export function viewOfKey(store: Store, named: Pick<KeysAsked, 'key' | 'keySha256'>): Promise<KeyView> {
  const lanes = store.keys.required
  const keyHash = wantedKeyOf(named)!.hash
  lanes.wake()
  return viewOf(store, lanes.get(keyHash) ?? new Lane(keyHash), named.key)
}

async function viewOf(store: Store, lane: Lane, given?: string): Promise<KeyView> {
  const { keyHash, scheduled, unblocked: available, running, retrying } = lane
  const counts = { scheduled, available, running, retrying, blocked: lane.waiting - available + lane.parents }
  const { rules, table } = store.keys.required
  // No time wakes a lane without waiting jobs, so its own stop may have ended.
  const stop = lane.waiting > 0 ? lane.stop : stopOf(rules, lane, store.schedule.now)
  const until = endOf(stop, rules, lane)
  const first = table.ofKey(keyHash, 0)
  const { key: named, ...settings } =
    (await store.valueAt<StoredSettings>(store.rowOf('keySettings', keyHash))) ?? {}
  const key = given ?? named ?? (await keyOfLane(store, keyHash, first))
  return {
    key,
    isShown: true,
    ...counts,
    oldestMs: await ageOf(store, first),
    limitedBy: stop ?? lane.limitedBy,
    until,
    settings,
  }
}

async function keyOfLane(store: Store, keyHash: number, first: Row | undefined): Promise<Content> {
  const hold = await store.valueAt<StoredHold>(store.rowOf('keyHold', keyHash))
  const status =
    hold === undefined && first !== undefined ? await store.statusAt(store.table.get(first.id)) : undefined
  return status === undefined ? (hold?.key ?? null) : shortened(keyIn(await store.dataAt(status.dataAt)))
}
