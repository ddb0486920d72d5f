import { setTimeout as sleep } from 'node:timers/promises'
import { Processor, WorkerHost } from '@nestjs/bullmq'
import type { Job } from 'bullmq'
import type { Order } from './orders.js'

@Processor('receipts', { concurrency: 10 })
export class Receipts extends WorkerHost {
  async process(job: Job<Order>): Promise<string> {
    for (const [step, percent] of [
      ['rendered', 50],
      ['sent', 100],
    ] as const) {
      await sleep(50)
      await job.log(step)
      await job.updateProgress(percent)
    }
    return `receipt over ${job.data.sum}`
  }
}
