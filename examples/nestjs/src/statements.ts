import { InjectFlowProducer, Processor, WorkerHost } from '@nestjs/bullmq'
import type { FlowProducer, Job } from 'bullmq'
import type { Order } from './orders.js'

/** A statement is a flow: it runs when each of its orders has a receipt. */
@Processor('statements')
export class Statements extends WorkerHost {
  readonly #flows: FlowProducer

  constructor(@InjectFlowProducer('flows') flows: FlowProducer) {
    super()
    this.#flows = flows
  }

  async request(jobId: string, orders: Order[]): Promise<void> {
    await this.#flows.add({
      name: 'statement',
      queueName: 'statements',
      opts: { jobId },
      children: orders.map(order => ({
        name: 'receipt',
        queueName: 'receipts',
        data: order,
        opts: { jobId: `order-${order.id}` },
      })),
    })
  }

  async process(job: Job): Promise<string[]> {
    return Object.values(await job.getChildrenValues<string>()).sort()
  }
}
