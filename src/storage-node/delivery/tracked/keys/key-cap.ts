// The limit for the unfinished jobs of one key. A child is judged with its flow, and never again: its parent would shut it out.

import { shareRulesOf } from '../../../../shared/metadata/share-config.ts'
import type { Content } from '../../../../shared/protocol/rest/record-schemas.ts'
import { NEXT_RUN } from '../../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeOf, ChangeResult, Descendant } from '../../../../shared/protocol/rest/tracked-schemas.ts'
import { jobsMaxOf } from '../../../queues/keys/lane.ts'
import { isFinished, type Status } from '../../../queues/tracked/status.ts'
import { keyHashOf, refusal } from '../steps.ts'
import type { Transaction } from '../transaction.ts'
import { keysBelow } from './expected-children.ts'

const KEY_SHOWN = 200

type Part = { readonly queue: string; readonly key: Content; jobs: number }

/** Returns why a job cannot be added with its descendants; null: it can. `replaced`: the job whose place it takes. */
export function sendFault(
  transaction: Transaction,
  { key, descendants = [], fields }: ChangeOf<'add'>,
  replaced: Status | undefined,
): ChangeResult | null {
  const { queue, keys } = transaction.store
  if (descendants.length === 0 && (key == null || keys.lanes === null)) return null
  // A job scheduler of BullMQ would end if its next run were refused.
  if (fields?.[NEXT_RUN]) return null
  for (const part of partsOf(key, descendants, queue)) {
    const keyHash = keyHashOf(part.key)!
    const max = maxFor(transaction, part)
    if (part.jobs > max) return tooLarge(part, max)
    if (part.queue !== queue || max === Number.POSITIVE_INFINITY) continue
    const freed = Number(replaced?.keyHash === keyHash && !isFinished(replaced))
    const count = unfinishedOf(transaction, keyHash, max - part.jobs) - freed
    if (count + part.jobs > max)
      return refusal(
        'KEY_IS_FULL',
        `the key ${shown(part.key)} has ${count} unfinished jobs in ${queue}, and may have ${max}. Send again when some have finished, or raise maxJobsPerKey`,
      )
  }
  return null
}

/** The same for the children that a job gets later. Only their own number counts. */
export function childrenCapFault(
  transaction: Transaction,
  key: Content | undefined,
  descendants: readonly Descendant[],
): ChangeResult | null {
  const part = partsOf(key, descendants).find(one => one.jobs > maxFor(transaction, one))
  return part === undefined ? null : tooLarge(part, maxFor(transaction, part))
}

/** Counts the jobs of each key in each queue. `ownQueue`: the job above them counts too, in that. */
function partsOf(key: Content | undefined, descendants: readonly Descendant[], ownQueue?: string): Part[] {
  const parts = new Map<string, Part>()
  const count = (queue: string, key: Content | undefined): void => {
    if (key == null) return
    const name = `${queue} ${JSON.stringify(key)}`
    if (parts.has(name)) parts.get(name)!.jobs += 1
    else parts.set(name, { queue, key, jobs: 1 })
  }
  if (ownQueue !== undefined) count(ownQueue, key)
  for (const [i, own] of keysBelow(key, descendants).entries()) count(descendants[i]!.queue, own)
  return [...parts.values()]
}

/** Only the leader of another queue knows the settings of its keys, so the limit of that queue holds. */
function maxFor({ store }: Transaction, { queue, key }: Part): number {
  const max =
    queue === store.queue
      ? jobsMaxOf(store.rules, store.keys.lanes?.get(keyHashOf(key)!)?.own ?? null)
      : shareRulesOf(store.broker.clusterView.image.cluster, queue).jobsPerKey
  return max || Number.POSITIVE_INFINITY
}

/** Children on their way count too. What the transaction has done is looked at only if the count may be above `enough`. */
function unfinishedOf(
  { store, latest, expectedChildren }: Transaction,
  keyHash: number,
  enough: number,
): number {
  const { expected } = store.keys
  let count = store.keys.required.get(keyHash)?.unfinished ?? 0
  const most = count + expected.countOf(keyHash) + latest.size + expectedChildren.length
  if (most <= enough) return most
  expected.dropSettled()
  count += expected.countOf(keyHash)
  for (const child of expectedChildren)
    if (child.keyHash === keyHash && expected.keyHashOf(child.id) !== keyHash) count += 1
  for (const [id, status] of latest) {
    if (status !== null && status.keyHash !== keyHash) continue
    const row = store.rowOf('status', id)
    const wasCounted = row?.keyHash === keyHash && row.list !== 'completed' && row.list !== 'failed'
    const hasArrived = status?.parent !== undefined && expected.keyHashOf(id) === keyHash
    count += Number(status !== null && !isFinished(status)) - Number(wasCounted) - Number(hasArrived)
  }
  return count
}

function tooLarge({ queue, key, jobs }: Part, max: number): ChangeResult {
  return refusal(
    'KEY_IS_FULL',
    `the flow has ${jobs} jobs with the key ${shown(key)} for ${queue}, where a key may have ${max} unfinished jobs. Add its children in parts, or raise maxJobsPerKey`,
  )
}

function shown(key: Content): string {
  return JSON.stringify(key).slice(0, KEY_SHOWN)
}
