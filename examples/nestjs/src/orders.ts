import { InjectQueue } from '@nestjs/bullmq'
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common'
import type { Queue } from 'bullmq'
import kafkajs, { type Consumer, type Kafka } from 'kafkajs'

export const BROKERS = 'brokers'
export type Order = { id: string; sum: number }

/** Reads the topic `orders`, and adds a job for each order. */
@Injectable()
export class Orders implements OnModuleInit, OnModuleDestroy {
  readonly #receipts: Queue<Order>
  readonly #kafka: Kafka
  readonly #consumer: Consumer

  constructor(@InjectQueue('receipts') receipts: Queue<Order>, @Inject(BROKERS) brokers: string[]) {
    this.#receipts = receipts
    this.#kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
    this.#consumer = this.#kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 500 })
  }

  async onModuleInit(): Promise<void> {
    const admin = this.#kafka.admin()
    await admin.createTopics({ topics: [{ topic: 'orders' }] }).finally(() => admin.disconnect())
    await this.#consumer.subscribe({ topics: ['orders'], fromBeginning: true })
    await this.#consumer.run({
      eachMessage: async ({ message }) => {
        const order: Order = JSON.parse(`${message.value}`)
        // A record may be read twice. With the order's id, its second job is a duplicate.
        await this.#receipts.add('receipt', order, {
          jobId: `order-${order.id}`,
          attempts: 3,
          backoff: 1_000,
        })
      },
    })
  }

  /**
   * When a broker comes or goes, kafkajs replaces its fetchers, and a disconnect meanwhile sends it into an endless loop.
   * Right after a fetch has started is a safe moment. The timeout is for a consumer that has crashed, and fetches no more.
   */
  async onModuleDestroy(): Promise<void> {
    const consumer = this.#consumer
    await new Promise(resolve => {
      consumer.on(consumer.events.FETCH_START, resolve)
      setTimeout(resolve, 20_000).unref()
    })
    await consumer.disconnect()
  }
}
