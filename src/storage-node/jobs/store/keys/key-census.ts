// Finds the dead jobs, the last failure and the name of a key. The in-memory state of a key (its lane) does
// not keep these, because only monitoring asks for them.

import type { Content } from 'dmq-wire/rest/record-schemas'
import { nextTurn } from '../../../../shared/io/in-steps.ts'
import type { Lane } from '../../rules/keys/key-lanes.ts'
import type { Status } from '../../rules/status.ts'
import type { StatusTable } from '../../rules/table/status-table.ts'
import { hasMark, MARKS } from '../../rules/table/turn.ts'
import { keyHashOf } from '../changes/steps.ts'
import type { Store } from '../store.ts'
import { keyIn, shortened } from './key-rows.ts'

/**
 * One search request reads key names for at most this long. The names are cached, so the next request
 * continues from there.
 */
const SEARCH_MS = 1_000
/** A search examines at most this many keys, and this many characters of each key. */
const SEARCHED = { keys: 200_000, length: 200 }

/**
 * `failed` counts the dead jobs that were not cancelled. `lastFailureAt` is the offset of the status of the
 * job that failed last, or -1 if there is none.
 */
export type Counted = { dead: number; failed: number; completed: number; lastFailureAt: number }
export type Census = ReadonlyMap<number, Counted>
export const UNCOUNTED: Readonly<Counted> = { dead: 0, failed: 0, completed: 0, lastFailureAt: -1 }

/**
 * Counts the rows of these lists by key, without reading any record. It is much faster if `only` limits it to
 * a few keys.
 */
export function censusOf(
  table: StatusTable,
  lists: readonly ('retrying' | 'failed' | 'completed')[],
  only?: readonly Lane[],
): Census {
  const census = new Map<number, Counted>()
  const wanted = only && new Set(only.map(({ keyHash }) => keyHash))
  for (const list of wanted?.size === 0 ? [] : lists)
    table.each(list, (keyHash, _sortKey, turn, offset) => {
      if (wanted?.has(keyHash) === false) return true
      const own = census.get(keyHash) ?? census.set(keyHash, { ...UNCOUNTED }).get(keyHash)!
      const hasFailed = list === 'failed' && !hasMark(turn, MARKS.cancelled)
      own.dead += Number(list === 'failed')
      own.failed += Number(hasFailed)
      own.completed += Number(list === 'completed')
      if (hasFailed || list === 'retrying') own.lastFailureAt = Math.max(own.lastFailureAt, offset)
      return true
    })
  return census
}

export async function statusIn(store: Store, offset: number): Promise<Status | undefined> {
  const value = offset < 0 ? null : (await store.recordAt(offset))?.value
  return value == null ? undefined : JSON.parse(value.toString())
}

/**
 * A sample is a key and the offset of the status of one of its jobs. The offset is -1 if there is no such
 * job.
 */
export type Sample = { readonly lane: Lane; at: number }

/**
 * Finds one job of each key synchronously, because workers move and finish jobs while records are being read.
 */
export function samplesOf(store: Store, census: Census, lanes: readonly Lane[]): Sample[] {
  const { table } = store.keys.required
  const missing = new Map<number, Sample>()
  const samples = lanes.map(lane => {
    const { dead, lastFailureAt } = census.get(lane.keyHash) ?? UNCOUNTED
    const sample = { lane, at: table.ofKey(lane.keyHash, 0)?.offset ?? lastFailureAt }
    if (sample.at < 0 && lane.unfinished + dead > 0) missing.set(lane.keyHash, sample)
    return sample
  })
  for (const list of ['active', 'blocked', 'failed', 'retrying', 'scheduled'] as const)
    table.each(list, (keyHash, _sortKey, _turn, offset) => {
      const sample = missing.get(keyHash)
      if (sample !== undefined && missing.delete(keyHash)) sample.at = offset
      return missing.size > 0
    })
  return samples
}

export async function nameOfKey(store: Store, { lane: { keyHash }, at }: Sample): Promise<Content> {
  const row = store.rowOf('keySettings', keyHash) ?? store.rowOf('keyHold', keyHash)
  if (row !== undefined) return (await store.valueAt<{ key: Content }>(row))?.key ?? null
  const status = await statusIn(store, at)
  return status === undefined ? null : shortened(keyIn(await store.dataAt(status.dataAt)))
}

/** Resolves with the keys whose names contain `text`, ignoring case. */
export async function keysWith(
  store: Store,
  census: Census,
  all: readonly Lane[],
  text: string,
): Promise<{ readonly found: Lane[]; readonly unread: number }> {
  const { clock } = store.broker
  const names = store.keys.searchedNames()
  const unknown = all.filter(({ keyHash }) => !names.has(keyHash))
  // Keys come and go, and the names of those that are gone must not take the space of new ones.
  if (names.size + unknown.length > SEARCHED.keys) {
    const present = new Set(all.map(({ keyHash }) => keyHash))
    for (const keyHash of names.keys()) if (!present.has(keyHash)) names.delete(keyHash)
  }
  // Read in log order, so that neighbouring records share one read of their batch.
  const unread = samplesOf(store, census, unknown).sort((a, b) => b.at - a.at)
  const end = clock.monotonic() + SEARCH_MS
  while (unread.length > 0 && clock.monotonic() < end && names.size < SEARCHED.keys) {
    const sample = unread.pop()!
    const name = await nameOfKey(store, sample)
    // A name that cannot be read now is not cached, because the next job of its key may provide it.
    if (name !== null)
      names.set(
        sample.lane.keyHash,
        typeof name === 'string' ? name.slice(0, SEARCHED.length).toLowerCase() : '',
      )
    if (unread.length % 200 === 199) await nextTurn(clock)
  }
  const exact = keyHashOf(text)
  const wanted = text.toLowerCase()
  return {
    found: all.filter(({ keyHash }) => keyHash === exact || names.get(keyHash)?.includes(wanted)),
    unread: unread.length,
  }
}
