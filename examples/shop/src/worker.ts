import { once } from 'node:events'
import { exportOrders, exportPart } from './jobs/export.ts'
import { sendMail, sendWebhook } from './jobs/notifications.ts'
import { book, refund } from './jobs/refund.ts'
import { ship } from './jobs/shipment.ts'
import { exportParts, ledger, mails, orderExports, refunds, shipments, webhooks } from './queues.ts'

export async function runWorker(signal: AbortSignal): Promise<void> {
  const options = { concurrency: 10, timeoutMs: 60_000 }
  const workers = [
    mails.work(sendMail, options),
    webhooks.work(sendWebhook, options),
    shipments.work(ship, options),
    refunds.work(refund, options),
    ledger.workBatch(book, { size: 200, wait: '1s', timeoutMs: options.timeoutMs }),
    orderExports.work(exportOrders, options),
    exportParts.work(exportPart, options),
  ]
  if (!signal.aborted) await once(signal, 'abort')
  await Promise.all(workers.map(worker => worker.stop()))
}
