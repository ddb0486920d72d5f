// Each change of an order is committed together with its event. Nothing here talks to DMQ.

import type { PoolClient } from 'pg'
import { database } from './database.ts'
import { traceHeaders } from './tracing.ts'

export type NewOrder = { id: string; customer: string; email: string; cents: number }
export type Order = NewOrder & {
  status: 'placed' | 'paid' | 'shipped'
  version: number
  label: string | null
}

/** An event is the whole order after a change. Its id is the same in each copy of it. */
export function eventIdOf({ id, version }: Order): string {
  return `${id}.${version}`
}

export async function findOrder(id: string): Promise<Order | undefined> {
  return (await database.query<Order>('select * from orders where id = $1', [id])).rows[0]
}

export function placeOrder(transaction: PoolClient, { id, customer, email, cents }: NewOrder): Promise<void> {
  return change(
    transaction,
    `insert into orders (id, customer, email, cents, status, version) values ($1, $2, $3, $4, 'placed', 1)
     on conflict do nothing returning *`,
    [id, customer, email, cents],
  )
}

export function payOrder(transaction: PoolClient, id: string): Promise<void> {
  return change(
    transaction,
    `update orders set status = 'paid', version = version + 1 where id = $1 and status = 'placed' returning *`,
    [id],
  )
}

export function shipOrder(transaction: PoolClient, id: string, label: string): Promise<void> {
  return change(
    transaction,
    `update orders set status = 'shipped', version = version + 1, label = $2
     where id = $1 and status = 'paid' returning *`,
    [id, label],
  )
}

/** The statement locks the order's row until the commit. So the events of one order commit in the order of their versions. */
async function change(transaction: PoolClient, statement: string, values: unknown[]): Promise<void> {
  const [order] = (await transaction.query<Order>(statement, values)).rows
  // A request or a job that is repeated changes nothing, and has no event.
  if (order === undefined) return
  await transaction.query('insert into outbox (order_id, version, event, headers) values ($1, $2, $3, $4)', [
    order.id,
    order.version,
    order,
    traceHeaders(),
  ])
}
