import { join } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import type { Connection } from '../../../packages/dmq-queue/src/index.ts'
import type { NodeProcess } from '../../../test/harness/node-process.ts'
import { DmqQueues } from '../queues/dmq.ts'
import { AS_TODAY } from '../releases.ts'

const PARTITIONS = 6
const BULK = 500

/** A cluster of a built checkout, with the libraries of that checkout. Each of its storage nodes has a replica of everything. */
export class Cluster {
  readonly #dmq: DmqQueues
  readonly #checkout: string

  static async start(folder: string, replicas: number, checkout: string): Promise<Cluster> {
    return new Cluster(await DmqQueues.start(folder, replicas, checkout), checkout)
  }

  private constructor(dmq: DmqQueues, checkout: string) {
    this.#dmq = dmq
    this.#checkout = checkout
  }

  get servers(): readonly NodeProcess[] {
    return this.#dmq.storage
  }

  get brokers(): readonly string[] {
    return this.#dmq.brokers
  }

  get connection(): Connection {
    return this.#dmq.connection
  }

  async bullMqBackend(): Promise<unknown> {
    const { dmqBackend } = await import(join(this.#checkout, 'packages/dmq-bullmq/dist/index.js'))
    return dmqBackend({ urls: this.servers.map(({ url }) => url), newQueues: AS_TODAY })
  }

  /** It keeps no completed jobs, as the workloads ask of BullMQ. */
  async createQueue(name: string, topic?: string): Promise<void> {
    const source = topic === undefined ? {} : { topic, from: 'earliest' }
    await this.connection.createQueue(name, { ...AS_TODAY, historyMax: 0, ...source })
  }

  async createTopic(topic: string, events: number, value: object): Promise<void> {
    const kafka = new Kafka({ brokers: [...this.brokers], logLevel: logLevel.NOTHING })
    const [admin, producer] = [
      kafka.admin(),
      kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }),
    ]
    await admin.createTopics({
      topics: [{ topic, numPartitions: PARTITIONS, replicationFactor: this.servers.length }],
    })
    await producer.connect()
    for (let first = 0; first < events; first += BULK) {
      const length = Math.min(BULK, events - first)
      const messages = Array.from({ length }, (_, i) => ({
        key: `order-${first + i}`,
        value: JSON.stringify(value),
      }))
      await producer.send({ topic, messages })
    }
    await Promise.all([admin.disconnect(), producer.disconnect()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#dmq[Symbol.asyncDispose]()
  }
}
