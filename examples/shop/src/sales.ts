// A consumer group reads the same events as the queues, and keeps the table `sales`. None takes anything from another.

import { addAbortSignal, type Readable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import { config } from './config.ts'
import { database } from './database.ts'
import type { Order } from './orders.ts'
import { TOPIC } from './queues.ts'
import { inProcessSpan } from './tracing.ts'

type Sale = Pick<Order, 'id' | 'cents' | 'status' | 'version'>

export async function runSales(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const consumer = new Consumer({
      clientId: 'sales',
      groupId: 'sales',
      bootstrapBrokers: config.kafkaBrokers,
      deserializers: stringDeserializers,
      sessionTimeout: 10_000,
      maxWaitTime: 1_000,
    })
    // The client can give up when a broker is lost. A new one goes on at the committed offsets.
    await consume(consumer, signal).catch(async error => {
      if (signal.aborted) return
      console.error(`sales: ${error}`)
      await setTimeout(1_000)
    })
    // If this fails, the process ends. The consumer might otherwise keep its partitions, and read none.
    await consumer.close(true)
  }
}

async function consume(
  consumer: Consumer<string, string, string, string>,
  signal: AbortSignal,
): Promise<void> {
  const stream = await consumer.consume({
    topics: [TOPIC],
    mode: 'committed',
    fallbackMode: 'earliest',
    autocommit: false,
  })
  consumer.on('error', error => stream.destroy(error))
  addAbortSignal<Readable>(signal, stream)
  for await (const message of stream) {
    const { topic, partition, offset, leaderEpoch } = message
    const sale = saleIn(message.value)
    const headers = Object.fromEntries(message.headers)
    // No retry would change such a record, and it would hold up all that follow.
    if (sale === null)
      console.error(`sales: skips offset ${offset} of ${topic}-${partition}, which is no order`)
    else await inProcessSpan('kafka', topic, headers, () => record(sale))
    // Not `message.commit()`: it hangs if the stream ends during a rebalance.
    await consumer.commit({ offsets: [{ topic, partition, offset: offset + 1n, leaderEpoch }] })
  }
}

function saleIn(text: string): Sale | null {
  try {
    const { id, cents, status, version } = JSON.parse(text)
    const isOrder =
      [id, status].every(one => typeof one === 'string') && [cents, version].every(Number.isInteger)
    return isOrder ? { id, cents, status, version } : null
  } catch {
    return null
  }
}

/** The version keeps a late copy of an event from undoing a newer one. */
async function record({ id, cents, status, version }: Sale): Promise<void> {
  await database.query(
    `insert into sales (order_id, cents, status, version) values ($1, $2, $3, $4)
     on conflict (order_id) do update set cents = $2, status = $3, version = $4 where sales.version < $4`,
    [id, cents, status, version],
  )
}

export async function centsByStatus(): Promise<Record<string, number>> {
  const { rows } = await database.query('select status, sum(cents) from sales group by status')
  return Object.fromEntries(rows.map(({ status, sum }) => [status, Number(sum)]))
}
