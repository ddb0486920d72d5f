import type { Job } from 'dmq-queue'
import { eventIdOf, type Order } from '../orders.ts'
import { callPartner } from '../partners.ts'

export function sendMail({ value: order, signal }: Job<Order>): Promise<string> {
  const mail = { to: order.email, subject: `Order ${order.id} is ${order.status}` }
  return callPartner('mail', mail, { key: eventIdOf(order), signal })
}

/** The key of this queue is the customer, so webhooks of one order can overtake each other. Their `version` tells the receiver. */
export function sendWebhook({ value: order, signal }: Job<Order>): Promise<string> {
  return callPartner('webhook', order, { key: eventIdOf(order), signal })
}
