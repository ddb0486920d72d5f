// Builds the views of a queue's keys for monitoring.

import { REASON_LENGTH_MAX } from 'dmq-wire/base/failure-limits'
import { lastSetbackOf } from 'dmq-wire/rest/found-job'
import type { KEY_ORDERS, KeyList, KeysAsked, KeyView } from 'dmq-wire/rest/key-schemas'
import { firstOf } from '../../../../shared/base/heap.ts'
import { withoutStack } from '../../../../shared/protocol/rest/reason-groups.ts'
import { Lane } from '../../rules/keys/key-lanes.ts'
import { endOf, jobsMaxOf, type KeyRules, NO_KEY, stopOf } from '../../rules/keys/lane.ts'
import { givenIdOf, runIdOfJob } from '../../rules/names.ts'
import { isCancelled } from '../../rules/status.ts'
import type { Row, RowTest } from '../../rules/table/status-table.ts'
import { hasMark, MARKS } from '../../rules/table/turn.ts'
import type { Store } from '../store.ts'
import { ageOf, hasOlderJob } from './key-ages.ts'
import {
  type Census,
  type Counted,
  censusOf,
  keysWith,
  nameOfKey,
  type Sample,
  samplesOf,
  statusIn,
  UNCOUNTED,
} from './key-census.ts'
import type { StoredSettings } from './key-rows.ts'
import { type NamedKey, wantedKeyOf } from './wanted-key.ts'

const LISTED = 20

type Order = { readonly has: (lane: Lane) => boolean; readonly goesFirst: (a: Lane, b: Lane) => boolean }

function ordersOf(
  { rules, queueLog: { now } }: Store,
  census: Census,
): Record<(typeof KEY_ORDERS)[number], Order> {
  const counted = ({ keyHash }: Lane): Counted => census.get(keyHash) ?? UNCOUNTED
  const failuresOf = (lane: Lane): number => lane.retrying + counted(lane).failed
  const isLarger = (a: Lane, b: Lane): boolean => {
    const more = a.unfinished + a.parked - b.unfinished - b.parked || counted(a).dead - counted(b).dead
    return more === 0 ? hasOlderJob(a, b) : more > 0
  }
  return {
    largest: { has: lane => lane.unfinished + counted(lane).dead > 0, goesFirst: isLarger },
    oldest: { has: lane => lane.waiting > 0, goesFirst: hasOlderJob },
    failures: { has: lane => failuresOf(lane) > 0, goesFirst: (a, b) => failuresOf(a) > failuresOf(b) },
    full: { has: lane => isFull(rules, lane), goesFirst: isLarger },
    dead: { has: lane => lane.stop === 'dead', goesFirst: isLarger },
    settings: { has: lane => lane.own !== null || lane.heldUntil > now, goesFirst: isLarger },
  }
}

function isFull(rules: KeyRules, { keyHash, unfinished, own }: Lane): boolean {
  return keyHash !== NO_KEY && unfinished >= (jobsMaxOf(rules, own) || Number.POSITIVE_INFINITY)
}

export async function listKeys(
  store: Store,
  { by = 'largest', limit = LISTED, search, ...named }: KeysAsked,
): Promise<KeyList> {
  if (wantedKeyOf(named) !== null) return { keys: [await viewOfKey(store, named)], total: 1 }
  const lanes = store.keys.required
  lanes.wake()
  const census = censusOf(store.table, ['failed'])
  const { has, goesFirst } = ordersOf(store, census)[by]
  const onlyDead = census.keys().filter(keyHash => lanes.get(keyHash) === undefined)
  const all = [...lanes.all, ...onlyDead.map(keyHash => new Lane(keyHash))].filter(has)
  const { found, unread } =
    search === undefined ? { found: all, unread: 0 } : await keysWith(store, census, all, search)
  // During a search a key may have finished its last job.
  const { first, total } = firstOf(found, limit, goesFirst, has)
  const ofFirst = censusOf(store.table, ['retrying', 'failed'], first)
  // Count the jobs of all keys at the moment when the keys are chosen. Otherwise a key whose jobs finish in
  // the meantime would be listed without jobs.
  const states = samplesOf(store, ofFirst, first).map(sample => stateOf(store, ofFirst, sample))
  const keys = await Array.fromAsync(states, state => viewOf(store, state))

  return { keys, total, ...(unread > 0 && { unsearched: unread }) }
}

export async function viewOfKey(store: Store, named: NamedKey): Promise<KeyView> {
  const lanes = store.keys.required
  const keyHash = wantedKeyOf(named)!.hash
  lanes.wake()
  const own = [lanes.get(keyHash) ?? new Lane(keyHash)]
  const census = censusOf(store.table, ['retrying', 'failed', 'completed'], own)
  const [sample] = samplesOf(store, census, own)
  const view = await viewOf(store, stateOf(store, census, sample!), named.key)
  return { ...view, completed: census.get(keyHash)?.completed ?? 0 }
}

/** Holds what is known about a key without reading a record. `first` is the row of its next job. */
type KeyState = {
  readonly sample: Sample
  readonly first: Row | undefined
  readonly lastFailureAt: number
  readonly figures: Omit<KeyView, 'key' | 'isShown' | 'oldestMs' | 'settings'>
}

function stateOf(store: Store, census: Census, sample: Sample): KeyState {
  const { lane } = sample
  const { keyHash, scheduled, unblocked: available, running, retrying } = lane
  const { dead, lastFailureAt } = census.get(keyHash) ?? UNCOUNTED
  const counts = {
    scheduled,
    available,
    running,
    retrying,
    blocked: lane.waiting - available + lane.parents,
    dead,
    ...(lane.parked > 0 && { unread: lane.parked }),
  }
  const { rules, table } = store.keys.required
  // A lane without waiting jobs is not updated as time passes, so its recorded stop may already have ended.
  const stop = lane.waiting > 0 ? lane.stop : stopOf(rules, lane, store.queueLog.now)
  const state = {
    limitedBy: stop ?? lane.limitedBy,
    until: endOf(stop, rules, lane),
    isFull: isFull(rules, lane),
  }
  return { sample, first: table.ofKey(keyHash, 0), lastFailureAt, figures: { ...counts, ...state } }
}

async function viewOf(store: Store, state: KeyState, given?: NamedKey['key']): Promise<KeyView> {
  const { sample, first, lastFailureAt, figures } = state

  const { key: _, ...settings } =
    (await store.valueAt<StoredSettings>(store.rowOf('keySettings', sample.lane.keyHash))) ?? {}
  // If no job of the key is dead or in a backoff, its next job may be a retry that shows the last failure.
  const failed = await statusIn(store, lastFailureAt < 0 ? sample.at : lastFailureAt)
  const holder = figures.limitedBy === 'dead' ? await store.statusAt(holderOf(store, sample.lane)) : undefined
  const last = failed === undefined || isCancelled(failed) ? undefined : lastSetbackOf(failed)
  return {
    key: given ?? (await nameOfKey(store, sample)),
    isShown: true,
    ...figures,
    oldestMs: await ageOf(store, first),

    ...(last && {
      lastFailure: { at: last.at, reason: withoutStack(last.reason).slice(0, REASON_LENGTH_MAX) },
    }),
    ...(holder && { heldBy: { id: givenIdOf(holder), runId: runIdOfJob(holder) } }),
    settings,
  }
}

function holderOf({ table }: Store, lane: Lane): Row | undefined {
  const isHolder: RowTest = (keyHash, _, turn) => keyHash === lane.keyHash && hasMark(turn, MARKS.holdsKey)
  const [high, low] = table.idsIn('failed', isHolder, 1)
  return high === undefined ? undefined : table.get([high, low!])
}
