import { connect, type QueueSettings } from 'dmq-queue'
import { config } from './config.ts'
import type { Refund } from './jobs/refund.ts'
import type { Order } from './orders.ts'

/** Three queues make their own jobs of its events, so a retry of a webhook repeats no mail. */
export const TOPIC = 'orders'
export const REFUNDED = 'refunded'

export const dmq = connect({ urls: config.dmqUrl })

export const mails = dmq.queue<Order>('mails')
export const webhooks = dmq.queue<Order>('webhooks')
export const shipments = dmq.queue<Order>('shipments')
export const refunds = dmq.queue<Order, Refund | null>('refunds')
export const ledger = dmq.queue<Refund>('ledger')
export const orderExports = dmq.queue<null>('exports')
export const exportParts = dmq.queue<{ customer: string }>('export-parts')

/** These attempts outlast an outage of well over an hour. */
const USUAL: QueueSettings = {
  attempts: 20,
  backoffMs: 1_000,
  backoffMaxMs: 600_000,
  lockMs: 10_000,
}

export async function createQueues(): Promise<void> {
  const onEvents = { ...USUAL, topic: TOPIC, partitions: 6 }
  await dmq.createQueue(mails.name, { ...onEvents, order: 'key' })
  await dmq.createQueue(webhooks.name, { ...onEvents, keyBy: 'customer', fair: true, maxRunningPerKey: 5 })
  await dmq.createQueue(shipments.name, { ...onEvents, where: 'status = "paid"' })
  await dmq.createQueue(ledger.name, { ...USUAL, topic: REFUNDED })
  for (const { name } of [refunds, orderExports, exportParts]) await dmq.createQueue(name, USUAL)
}
