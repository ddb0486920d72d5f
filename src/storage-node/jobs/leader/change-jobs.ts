// A request that changes jobs, from its arrival at the leader to its response. `job-store/changes/` has what each change does.

import type { Change, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { AwaitedChange } from 'dmq-wire/rest/pending-schemas'
import type { Taken } from 'dmq-wire/rest/take-schemas'
import type { Changed } from '../../../shared/protocol/peers/leader-messages.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { PendingChanges } from '../flows/pending.ts'
import { withStagedLinks } from '../flows/staging.ts'
import { delayedRecordError } from '../migration/old-delayed.ts'
import { rowsBelow } from '../rules/flow-rows-needed.ts'
import { awaitedSince, awaitedTogether } from '../store/changes/awaited.ts'
import type { ChangeRequest } from '../store/changes/requests.ts'
import { applyRequest, mayJoin } from '../store/changes/requests.ts'
import { ALONE, type Store } from '../store/store.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import { skipUnread } from '../subscription/operations.ts'
import type { TakeRequest } from '../workers/assigner.ts'
import type { JobLeader } from './job-leader.ts'
import { changesWithKeys } from './missing-keys.ts'

type Asked = Omit<RequestIn<typeof messages.changeTracked>, 'topicId'>

/** `awaited`: what other jobs of flows have to hear of it; null: nothing, or it is the repeat of a request. */
type Made = { readonly changed: Changed; readonly awaited: AwaitedChange | null }

export async function changeJobs(
  leader: JobLeader,
  { body: given, call = '', omitsHeaders = false, faults, reach, by }: Asked,
): Promise<Changed> {
  const { store, flows, dispatch } = leader
  const changes = changesWithKeys(store.broker.clusterView.image, store.queue, given.changes)
  const body = { ...given, changes }
  if (changes.some(({ removeAll }) => removeAll?.skipsUnread && !removeAll.from))
    await skipUnread(dispatch.subscription, {})
  const rows = changes.reduce((sum, change) => sum + rowsOfChange(change), 0)
  if (rows > 0 && store.capacity() < rows) await leader.freeCapacity(rowsThatMayFit(leader, changes))
  const raising = changes.some(({ add }) => add?.key != null) && dispatch.barriers.raise()
  if (raising) await raising
  const capacity = flows.keyCapacity.isNeededBy(changes)
    ? await flows.keyCapacity.take({ body, faults })
    : undefined
  const loading = changes.some(({ add }) => add) ? store.keys.expected.load() : null
  if (loading !== null) await loading

  const request = { body, faults, reach, by, capacity }
  const made = await store.committed(() => make(leader, request, { call, omitsHeaders }))
  const changed = isAboutFlows(made) ? await withPending(flows.pending, made) : made.changed
  for (const { duplicateOf } of changed.results) leader.duplicates += Number(duplicateOf !== undefined)
  return changes.some(({ unschedule }) => unschedule) ? withCancelErrors(store, changes, changed) : changed
}

function isAboutFlows({ changed, awaited }: Made): boolean {
  return awaited !== null || changed.results.some(({ pending }) => pending !== undefined)
}

/** Waits a moment for the other queues. Only the results whose changes are not applied everywhere by then keep their `pending`. */
async function withPending(all: PendingChanges, { changed, awaited }: Made): Promise<Changed> {
  const stored = changed.results.flatMap(({ pending }) => pending?.awaited ?? [])
  await all.wait(awaited ?? awaitedTogether(stored), true)
  const results: ChangeResult[] = []
  for (const { pending: before, ...result } of changed.results) {
    const pending = before && (await all.pendingOf(before.awaited))
    results.push(pending === undefined ? result : { ...result, pending })
  }
  return { results }
}

async function withCancelErrors(
  store: Store,
  changes: readonly Change[],
  changed: Changed,
): Promise<Changed> {
  const results = [...changed.results]
  for (const [i, { unschedule }] of changes.entries())
    if (unschedule !== undefined && results[i]!.error === undefined)
      results[i] = (await delayedRecordError(store, unschedule.id)) ?? results[i]!
  return { results }
}

async function make(
  { store, dispatch, flows, history }: JobLeader,
  request: ChangeRequest,
  asker: Pick<TakeRequest, 'call' | 'omitsHeaders'>,
): Promise<Made> {
  const { body } = request
  const takeAt = body.changes.findIndex(({ take }) => take !== undefined)
  let taking: Promise<Taken> | undefined
  let awaited: AwaitedChange | null = null
  const work = async (transaction: OpenTransaction, part: ChangeRequest): Promise<Changed | typeof ALONE> => {
    const { effects } = transaction
    const since = effects.length
    const changed = await applyRequest(transaction, part)
    if (changed === ALONE) return ALONE
    awaited = awaitedSince(effects, since)
    const result = changed.results[takeAt]
    if (result !== undefined && result.error === undefined)
      taking = dispatch.takeWith(transaction, { take: body.changes[takeAt]!.take!, ...asker })
    return changed
  }
  const changed = await withStagedLinks(flows.staging, request, part =>
    store.writeMany(transaction => work(transaction, part), mayJoin(part)),
  )

  for (const [i, { error }] of changed.results.entries())
    if (error !== undefined) dispatch.endDropped(({ lock }) => lock === body.changes[i]!.end?.lock)
  // The repeat of a request has the results of its first time, and adds nothing.
  if (request.capacity !== undefined) await request.capacity.settle(awaited === null ? [] : changed.results)
  const taken = taking && (await taking)
  if (history.isTrimAsked) await history.trimAsAsked()
  return {
    changed: taken ? { ...changed, results: changed.results.with(takeAt, { taken }) } : changed,
    awaited,
  }
}

/** A flow that cannot fit even when all finished jobs have given way is refused, and must not cost the queue its history first. */
function rowsThatMayFit({ store }: JobLeader, changes: readonly Change[]): number {
  const most = store.passingRows()
  return changes.map(rowsOfChange).reduce((sum, rows) => sum + (rows <= most ? rows : 0), 0)
}

function rowsOfChange({ add, attach, end, signal }: Change): number {
  return Number((add ?? signal) !== undefined) + rowsOf((add ?? attach ?? end)?.descendants)
}

/** Counts the rows that these descendants will need in the queue of their root. */
export function rowsOf(descendants: readonly Descendant[] | undefined): number {
  return descendants === undefined
    ? 0
    : descendants.filter(({ under }) => under === undefined).length + rowsBelow(descendants)
}
