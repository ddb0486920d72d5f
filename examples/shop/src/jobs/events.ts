import type { Job } from 'dmq-queue'
import { eventIdOf, type Order } from '../orders.ts'
import { mails, shipments, webhooks } from '../queues.ts'

/** Starts a job for each thing that an event causes, so that each is retried by itself. */
export async function handleEvent({ value: order }: Job<Order>): Promise<void> {
  // This job can run twice, and a copy of its event is another job. Both send the same ids, which are stored once.
  const once = { id: eventIdOf(order), unique: '1h' }
  await mails.send(order, { ...once, key: order.id })
  await webhooks.send(order, { ...once, key: order.customer })
  if (order.status === 'paid') await shipments.send({ order }, once)
}
