// What lanes do not keep of a key, since only those who watch a queue ask for it: its dead jobs, its last failure, and its name.

import { nextTurn } from '../../../../shared/io/in-steps.ts'
import type { Content } from '../../../../shared/protocol/rest/record-schemas.ts'
import type { Lane } from '../../../queues/keys/key-lanes.ts'
import { MARKS, marksIn } from '../../../queues/tracked/row-marks.ts'
import type { Status } from '../../../queues/tracked/status.ts'
import type { StatusTable } from '../../../queues/tracked/status-table.ts'
import { keyHashOf } from '../steps.ts'
import type { Store } from '../store.ts'
import { keyIn, shortened } from './key-rows.ts'

/** One request of a search reads for so long. The next goes on with the names that it has learnt. */
const SEARCH_MS = 1_000
/** A search looks at so many keys, and at so many characters of each. */
const SEARCHED = { keys: 200_000, length: 200 }

/** The offsets are those of statuses; -1: there is none. `failed`: dead, and not cancelled. */
export type Counted = {
  dead: number
  failed: number
  completed: number
  lastFailureAt: number
  anyAt: number
}
export type Census = ReadonlyMap<number, Counted>
export const UNCOUNTED: Readonly<Counted> = { dead: 0, failed: 0, completed: 0, lastFailureAt: -1, anyAt: -1 }

/** Goes through the rows of the jobs that do not wait in a lane, and reads no record. With `only`: of one key, and its completed jobs too. */
export function censusOf(table: StatusTable, only?: number): Census {
  const census = new Map<number, Counted>()
  const lists = ['scheduled', 'blocked', 'active', 'retrying', 'failed', 'completed'] as const
  for (const list of only === undefined ? lists.slice(0, -1) : lists)
    table.each(list, (keyHash, _sortKey, turn, offset) => {
      if (keyHash !== (only ?? keyHash)) return
      const own = census.get(keyHash) ?? census.set(keyHash, { ...UNCOUNTED, anyAt: offset }).get(keyHash)!
      const hasFailed = list === 'failed' && (marksIn(turn) & MARKS.cancelled) === 0
      own.dead += Number(list === 'failed')
      own.failed += Number(hasFailed)
      own.completed += Number(list === 'completed')
      if (hasFailed || list === 'retrying') own.lastFailureAt = Math.max(own.lastFailureAt, offset)
    })
  return census
}

export async function statusIn(store: Store, offset: number): Promise<Status | undefined> {
  const value = offset < 0 ? null : (await store.recordAt(offset))?.value
  return value == null ? undefined : JSON.parse(value.toString())
}

/** Returns the offset of some status with this key. */
export function anyJobOf(store: Store, census: Census, keyHash: number): number {
  return store.keys.required.table.ofKey(keyHash, 0)?.offset ?? census.get(keyHash)?.anyAt ?? -1
}

export async function nameOfKey(store: Store, census: Census, keyHash: number): Promise<Content> {
  const row = store.rowOf('keySettings', keyHash) ?? store.rowOf('keyHold', keyHash)
  if (row !== undefined) return (await store.valueAt<{ key: Content }>(row))?.key ?? null
  const status = await statusIn(store, anyJobOf(store, census, keyHash))
  return status === undefined ? null : shortened(keyIn(await store.dataAt(status.dataAt)))
}

/** Resolves with those of these keys that have a text in their names, in any case of letters. */
export async function keysWith(
  store: Store,
  census: Census,
  all: readonly Lane[],
  text: string,
): Promise<{ readonly found: Lane[]; readonly unread: number }> {
  const { clock } = store.broker
  const names = store.keys.searchedNames()
  const end = clock.monotonic() + SEARCH_MS
  // In the order of the log, neighbours share the read of their batch.
  const unread = all
    .filter(({ keyHash }) => !names.has(keyHash))
    .map(({ keyHash }) => ({ keyHash, at: anyJobOf(store, census, keyHash) }))
    .sort((a, b) => b.at - a.at)
  while (unread.length > 0 && clock.monotonic() < end && names.size < SEARCHED.keys) {
    const { keyHash } = unread.pop()!
    const name = await nameOfKey(store, census, keyHash)
    names.set(keyHash, typeof name === 'string' ? name.slice(0, SEARCHED.length).toLowerCase() : '')
    if (unread.length % 200 === 199) await nextTurn(clock)
  }
  const exact = keyHashOf(text)
  const wanted = text.toLowerCase()
  return {
    found: all.filter(({ keyHash }) => keyHash === exact || names.get(keyHash)?.includes(wanted)),
    unread: unread.length,
  }
}
