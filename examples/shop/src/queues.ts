import { connect, type QueueSettings } from 'dmq-queue'
import { config } from './config.ts'
import type { WithSteps } from './jobs/steps.ts'
import type { Order } from './orders.ts'

/** The topic of the events. The queue with the same name makes a job of each. */
export const TOPIC = 'orders'

export const dmq = connect({ urls: config.dmqUrl })

export const events = dmq.queue<Order>(TOPIC)
export const mails = dmq.queue<Order>('mails')
export const webhooks = dmq.queue<Order>('webhooks')
export const shipments = dmq.queue<WithSteps<{ order: Order }>>('shipments')
export const orderExports = dmq.queue<null>('exports')
export const exportParts = dmq.queue<{ customer: string }>('export-parts')

/** These attempts outlast an outage of well over an hour. */
const USUAL: QueueSettings = {
  direct: true,
  attempts: 20,
  backoffMs: 1_000,
  backoffMaxMs: 600_000,
  lockMs: 10_000,
}

export async function createQueues(): Promise<void> {
  await dmq.createQueue(events.name, { ...USUAL, partitions: 6, order: 'key' })
  await dmq.createQueue(mails.name, { ...USUAL, order: 'key' })
  await dmq.createQueue(webhooks.name, { ...USUAL, fair: true, maxRunningPerKey: 5 })
  for (const { name } of [shipments, orderExports, exportParts]) await dmq.createQueue(name, USUAL)
}
