// An export is a flow: a child for each customer stores a file, and then the parent stores their index.

import { type Job, WaitFor } from 'dmq-queue'
import { database } from '../database.ts'
import type { Order } from '../orders.ts'
import { callPartner } from '../partners.ts'
import { exportParts } from '../queues.ts'

type Stored = { file: string; orders: number }

export async function exportOrders(job: Job<null>): Promise<Stored> {
  if (job.waits === 0) {
    await addParts(job)
    throw new WaitFor()
  }
  const parts: Stored[] = []
  for await (const { result } of job.children<Stored>()) parts.push(result!)
  const index = { name: 'index.txt', lines: parts.map(part => part.file) }
  const file = await callPartner('file', index, { key: job.runId, signal: job.signal })
  return { file, orders: parts.reduce((sum, part) => sum + part.orders, 0) }
}

async function addParts(job: Job<null>): Promise<void> {
  for (let after = ''; ;) {
    const { rows } = await database.query<{ customer: string }>(
      'select distinct customer from orders where customer > $1 order by customer limit 1000',
      [after],
    )
    if (rows.length === 0) return
    // With these ids, an attempt that follows a crash adds no child twice.
    await job.addChildren(
      rows.map(value => ({ queue: exportParts, id: `${job.id}.${value.customer}`, value })),
    )
    after = rows.at(-1)!.customer
  }
}

export async function exportPart({
  value: { customer },
  runId,
  signal,
}: Job<{ customer: string }>): Promise<Stored> {
  const { rows } = await database.query<Order>('select * from orders where customer = $1 order by id', [
    customer,
  ])
  const lines = rows.map(({ id, status, cents }) => `${id},${status},${cents}`)
  const file = await callPartner('file', { name: `${customer}.csv`, lines }, { key: runId, signal })
  return { file, orders: rows.length }
}
