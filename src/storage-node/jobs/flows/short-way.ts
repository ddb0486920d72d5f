// Within one queue, a link or a report can take effect in the transaction that has made it. The rules are those of the inbox.
//
// The outbox is there to fence what is on its way. So only rows that were never stored go this way: nothing about them can still arrive.
// Whatever needs a wait or a second try stays in the outbox.

import type { Soon } from 'dmq-wire/base/soon'
import { isFinished } from '../rules/status.ts'
import type { CapacityCheck } from '../store/capacity.ts'
import { capacityCheck } from '../store/capacity.ts'
import type { StoredLink, StoredReport } from '../store/changes/flow-rows.ts'
import { dropReport } from '../store/changes/flow-rows.ts'
import type { Outgoing } from '../store/effects.ts'
import type { OpenTransaction, Transaction } from '../store/transaction.ts'
import { takeChild } from './child-side.ts'
import { itemOfLink, itemOfReport } from './items.ts'
import { parentOf } from './settle-link.ts'
import type { IsConfirmed } from './take-report.ts'
import { takeReport } from './take-report.ts'

export type ShortWayParts = {
  readonly isConfirmed: IsConfirmed
  /** True if the outbox may be sending an earlier row of this name. */
  readonly isDue: (outgoing: Outgoing) => boolean
}

/** The last step of a transaction but the locks, which these children and parents may share too. */
export function deliverWithinQueue(open: OpenTransaction, { isConfirmed, isDue }: ShortWayParts): Soon<void> {
  const { store, effects } = open
  const own = effects
    .of('outgoing')
    .filter(
      one =>
        one.queue === store.queue &&
        one.name !== undefined &&
        store.table.withHighHalf(one.high) === undefined &&
        !isDue(one),
    )
  return own.length === 0 || !store.queueLog.isOfQueue ? undefined : deliverAll(open, own, isConfirmed)
}

async function deliverAll(
  open: OpenTransaction,
  all: readonly Outgoing[],
  isConfirmed: IsConfirmed,
): Promise<void> {
  const takeRows = capacityCheck(open)
  for (const outgoing of all) {
    if (open.isHalfFull) return
    const savepoint = open.savepoint()
    const delivering = open.run(transaction =>
      outgoing.about === 'links'
        ? addChild(transaction, outgoing.name!, takeRows)
        : tellParent(transaction, outgoing.name!, isConfirmed),
    )
    if (!(delivering instanceof Promise ? await delivering : delivering)) open.rollBack(savepoint)
    else if (open.keepIfItFits(savepoint)) open.effects.add('delivered', outgoing)
  }
}

/** Only a new child without children. An ordered queue has to ask its topic first. */
function addChild(transaction: Transaction, name: string, takeRows: CapacityCheck): boolean {
  const { store } = transaction
  const link = transaction.row<StoredLink>('link', name)
  if (link?.jobs?.length !== 1 || store.rules.isOrdered || (link.jobs[0]!.reserves ?? 'no') !== 'no')
    return false
  const parent = parentOf(transaction, link)
  // The request that has added the parent may have cancelled or removed it too.
  if (parent === undefined || isFinished(parent) || transaction.status(link.id) !== undefined) return false
  const item = itemOfLink(transaction, link, { withJobs: true })
  return item.type === 'add' && takeChild(transaction, store.queue, item, { takeRows }) === 'done'
}

function tellParent(transaction: Transaction, name: string, isConfirmed: IsConfirmed): boolean {
  const report = transaction.row<StoredReport>('report', name)
  if (report?.outcome !== 'completed') return false
  const result = takeReport(
    transaction,
    transaction.store.queue,
    itemOfReport(transaction, report),
    isConfirmed,
  )
  dropReport(transaction, report)
  return result === 'done'
}
