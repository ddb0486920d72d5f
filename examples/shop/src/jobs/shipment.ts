import type { Job } from 'dmq-queue'
import { inTransaction } from '../database.ts'
import { type Order, shipOrder } from '../orders.ts'
import { callPartner } from '../partners.ts'

/** A crash can repeat the step that was running, and a copy of the event all of them. So each step is idempotent too. */
export async function ship(job: Job<Order>): Promise<void> {
  const { id, cents } = job.value
  const once = { key: id, signal: job.signal }

  const invoice = await job.step('invoice', () => callPartner('invoice', { order: id, cents }, once))
  const label = await job.step('label', () => callPartner('label', { order: id, invoice }, once))
  await job.step('ship', () => inTransaction(transaction => shipOrder(transaction, id, label)))
}
