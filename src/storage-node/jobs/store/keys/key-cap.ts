// Enforces the limit on the unfinished jobs of one key. A child is checked together with its flow, and not
// again when it is added, because by then its own parent could have used up the limit.

import type { ChangeError, ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import type { KeyCapacityRequest } from '../../../../shared/protocol/peers/flow-messages.ts'
import { jobsMaxOf } from '../../rules/keys/lane.ts'
import { isFinished, type Status } from '../../rules/status.ts'
import type { Row } from '../../rules/table/status-table.ts'
import { keyHashOf, refusal } from '../changes/steps.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'
import { keysBelow } from './expected-children.ts'

const KEY_SHOWN = 200

/** A part is the group of a flow's jobs that have the same key and the same queue. */
export type Part = { readonly queue: string; readonly key: Content; readonly ids: string[] }
type OwnPart = Omit<Part, 'queue'>

/**
 * Returns why a job and its descendants in this queue cannot be added, or null if they can. `replaced` is the
 * job that the new one replaces.
 */
export function sendError(
  transaction: Transaction,
  { id = '', key, descendants = [], fields }: ChangeOf<'add'>,
  replaced: Status | undefined,
): ChangeResult | null {
  const { store } = transaction
  const { queue } = store
  if ((descendants.length === 0 && key == null) || store.keys.lanes === null) return null
  // A BullMQ job scheduler would stop for good if its next run were rejected.
  if (fields?.[NEXT_RUN]) return null
  for (const part of partsOf(key, descendants, { queue, id })) {
    if (part.queue !== queue) continue
    const freed = Number(replaced?.keyHash === keyHashOf(part.key) && !isFinished(replaced!))
    const error = sizeError(store, part) ?? fullError(transaction, part.key, part.ids.length, freed)
    if (error !== null) return error
  }
  return null
}

/**
 * Checks the children that are added to an existing job. Only their own number counts towards the limit.
 * Otherwise parents could fill their key, and wait for ever for children that cannot be added.
 */
export function childrenCapError(
  { store }: Transaction,
  key: Content | undefined,
  descendants: readonly Descendant[],
): ChangeResult | null {
  const own = partsOf(key, descendants).filter(({ queue }) => queue === store.queue)
  return firstError(own, part => sizeError(store, part))
}

/**
 * Checks the children of flows whose roots are in other queues, and reserves capacity for the flows that fit.
 */
export async function reserveCapacity(
  store: Store,
  { flows, givesBack }: KeyCapacityRequest,
): Promise<(ChangeError | null)[]> {
  const { expected } = store.keys
  expected.dropLapsed()
  for (const ticket of givesBack) expected.giveBack(ticket)
  if (flows.length === 0 || !expected.hasLimits) return flows.map(() => null)
  await expected.load()
  return store.write(transaction => flows.map(flow => reserveCapacityOf(transaction, flow)?.error ?? null))
}

function reserveCapacityOf(
  transaction: Transaction,
  { ticket, isSend, parts }: KeyCapacityRequest['flows'][number],
): ChangeResult | null {
  const { store } = transaction
  const { expected } = store.keys
  const limited = parts.filter(({ key }) => maxFor(store, key) < Number.POSITIVE_INFINITY)
  const tooLarge = firstError(limited, part => sizeError(store, part))
  if (tooLarge !== null || !isSend) return tooLarge
  // A flow may be sent twice, so its children may already be stored or expected. Those must not count again.
  const absent = limited.map(({ key, ids }) => ({
    key,
    ids: ids.filter(id => !isUnfinished(store.rowOf('status', id))),
  }))
  const full = firstError(absent, ({ key, ids }) =>
    fullError(transaction, key, ids.filter(id => expected.keyHashOf(id) === undefined).length),
  )
  if (full !== null) return full
  const children = absent.flatMap(({ key, ids }) => {
    const keyHash = keyHashOf(key)!
    return ids.map(id => ({ id, keyHash }))
  })
  expected.hold(ticket, children)
  return null
}

/** Groups descendants by queue and key. If `above` is given, that job, their ancestor, is included too. */
export function partsOf(
  key: Content | undefined,
  descendants: readonly Descendant[],
  above?: Pick<Descendant, 'queue' | 'id'>,
): Part[] {
  const parts = new Map<string, Part>()
  const count = ({ queue, id }: Pick<Descendant, 'queue' | 'id'>, key: Content | undefined): void => {
    if (key == null) return
    const name = `${queue} ${keyHashOf(key)}`
    if (!parts.has(name)) parts.set(name, { queue, key, ids: [] })
    parts.get(name)!.ids.push(id.toWellFormed())
  }
  if (above !== undefined) count(above, key)
  for (const [i, own] of keysBelow(key, descendants).entries()) count(descendants[i]!, own)
  return [...parts.values()]
}

function firstError(
  parts: readonly OwnPart[],
  errorOf: (part: OwnPart) => ChangeResult | null,
): ChangeResult | null {
  return parts.values().map(errorOf).find(Boolean) ?? null
}

function maxFor({ rules, keys }: Store, key: Content): number {
  return jobsMaxOf(rules, keys.lanes?.get(keyHashOf(key)!)?.own ?? null) || Number.POSITIVE_INFINITY
}

function sizeError(store: Store, { key, ids }: OwnPart): ChangeResult | null {
  const max = maxFor(store, key)
  if (ids.length <= max) return null
  return refusal(
    'KEY_IS_FULL',
    `the flow has ${ids.length} jobs with the key ${shown(key)} for ${store.queue}, where a key may have ${max} unfinished jobs. Add its children in parts, or raise maxJobsPerKey`,
  )
}

function fullError(transaction: Transaction, key: Content, jobs: number, freed = 0): ChangeResult | null {
  const max = maxFor(transaction.store, key)
  if (max === Number.POSITIVE_INFINITY) return null
  const count = unfinishedOf(transaction, keyHashOf(key)!, max - jobs) - freed
  if (count + jobs <= max) return null
  return refusal(
    'KEY_IS_FULL',
    `the key ${shown(key)} has ${count} unfinished jobs in ${transaction.store.queue}, and may have ${max}. Send again when some have finished, or raise maxJobsPerKey`,
  )
}

/**
 * Counts the unfinished jobs of a key, including children that have not been added yet. If a cheap upper
 * bound is at most `enough`, it returns that bound without examining the transaction's changes.
 */
function unfinishedOf({ store, latest, effects }: Transaction, keyHash: number, enough: number): number {
  const { expected } = store.keys
  let count = store.keys.required.get(keyHash)?.unfinished ?? 0
  const most = count + expected.countOf(keyHash) + latest.size + effects.length
  if (most <= enough) return most
  expected.dropSettled()
  count += expected.countOf(keyHash)
  for (const child of effects.of('expectedChild'))
    if (child.keyHash === keyHash && expected.keyHashOf(child.id) !== keyHash) count += 1
  for (const [id, status] of latest) {
    if (status !== null && status.keyHash !== keyHash) continue
    const row = store.rowOf('status', id)
    const wasCounted = row?.keyHash === keyHash && isUnfinished(row)
    const hasArrived = status?.parent !== undefined && expected.keyHashOf(id) === keyHash
    count += Number(status !== null && !isFinished(status)) - Number(wasCounted) - Number(hasArrived)
  }
  return count
}

function isUnfinished(row: Row | undefined): boolean {
  return row !== undefined && row.list !== 'completed' && row.list !== 'failed'
}

function shown(key: Content): string {
  return JSON.stringify(key).slice(0, KEY_SHOWN)
}
