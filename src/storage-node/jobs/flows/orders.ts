// Carries out what is to be done with all links of a parent. That may take many commits, so it is stored.

import type { Link } from '../rules/family.ts'
import { CHILD_STATES, familyAfter, retriedLink } from '../rules/family.ts'
import { isPendingChild, linkIndexOf, linkRowsOf } from '../rules/table/link-rows.ts'
import type { StoredLink, StoredOrder } from '../store/changes/flow-rows.ts'
import {
  dropLink,
  orderName,
  putOrderNote,
  sendLink,
  unreachedName,
  withoutJobs,
} from '../store/changes/flow-rows.ts'
import { carryOut } from '../store/changes/steps.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import { parentOf } from './settle-link.ts'

const ORDERS_AT_ONCE = 200

/** `isConfirmed`: whether the child of a link is known to be there, and nothing about it is on its way. */
export async function carryOutOrders(store: Store, isConfirmed: (link: Link) => boolean): Promise<void> {
  const { table } = store
  while (table.count('orders') > 0) {
    await store.writeMany(async transaction => {
      const families = new Set<number>()
      for (const row of table.slice('orders', 0, ORDERS_AT_ONCE)) {
        const order = await store.valueAt<StoredOrder>(row, 'order')
        if (order === undefined) continue
        // The lists of the table lack what an order has just done.
        if (families.has(order.family) || transaction.isHalfFull) return
        families.add(order.family)
        const from = await goOn(transaction, order, isConfirmed)
        if (from === null) transaction.deleteRow('order', orderName(order))
        else return transaction.setRow('order', orderName(order), { ...order, from }, row)
      }
    })
    if (table.count('orders') > 0) await store.caughtUp()
  }
}

/** Resolves with the index at which it is to go on; null: it is done. */
async function goOn(
  transaction: OpenTransaction,
  order: StoredOrder,
  isConfirmed: (link: Link) => boolean,
): Promise<number | null> {
  const { store } = transaction
  const rows = linkRowsOf(store.table, order.family, CHILD_STATES, order.from, store.steps.links)
  const parent =
    order.type === 'retry' ? await transaction.run(reading => parentOf(reading, order)) : undefined
  let family = parent?.children
  let from = rows.length < store.steps.links ? null : linkIndexOf(rows.at(-1)!) + 1
  for (const [i, row] of rows.entries()) {
    if (i > 0 && transaction.isHalfFull) {
      from = linkIndexOf(row)
      break
    }
    const reading = transaction.run(own => own.valueAt<StoredLink>(row, 'link'))
    const link = reading instanceof Promise ? await reading : reading
    if (link === undefined || isPendingChild(store.table, link.family, link.index)) continue
    if (order.type !== 'retry') passOn(transaction, order, link, isConfirmed(link))
    const retried = family && retriedLink(link)
    if (retried == null) continue
    sendLink(transaction, retried)
    family = familyAfter(family!, link, retried)
  }
  if (parent === undefined) return from
  if (from === null)
    await transaction.run(own => carryOut(own, { ...parent, children: family }, { type: 'reopened' }))
  else transaction.put({ ...parent, children: family })
  return from
}

function passOn(
  transaction: OpenTransaction,
  { type, reach, serial }: StoredOrder,
  link: StoredLink,
  isConfirmed: boolean,
): void {
  const isReached = reach?.includes(link.queue) ?? true
  if (!isReached && (type === 'remove' || link.state !== 'completed'))
    putOrderNote(transaction, unreachedName(link.family), link.queue)
  if (type === 'cancel' || type === 'removeWaiting') {
    if (isReached && (type === 'cancel' || link.state === 'open'))
      sendLink(transaction, { ...link, order: type, reach, serial })
  } else if (type === 'remove' && isReached)
    sendLink(transaction, { ...withoutJobs(transaction, link), state: 'leaving', order: type, reach, serial })
  // Without the link, an add that is still on its way could bring back a child that has finished.
  else if (!isConfirmed) sendLink(transaction, { ...link, state: 'leaving' })
  else dropLink(transaction, link)
}
