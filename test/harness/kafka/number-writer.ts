import { setTimeout as pause } from 'node:timers/promises'
import type { Kafka, Producer, ProducerRecord } from 'kafkajs'
import { until } from '../until.ts'

export type Numbers = {
  readonly topic: string
  /** Partition for all numbers. Without it, each number goes to the partition of its key. */
  readonly partition?: number
  readonly first?: number
  /** The difference between one number and the next. */
  readonly step?: number
  /** Pause between two numbers. Restarting nodes need the cores as well. */
  readonly pauseMs?: number
}

/** Writes numbers until it is stopped. Sends each one only after the one before was acknowledged. */
export class NumberWriter {
  readonly acknowledged: number[] = []
  readonly #producer: Producer
  readonly #numbers: Numbers
  #isOver = false
  #writing: Promise<void> | null = null

  constructor(kafka: Kafka, numbers: Numbers) {
    this.#producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
    this.#numbers = numbers
  }

  async start(): Promise<void> {
    await this.#producer.connect()
    this.#writing = this.#write()
  }

  async #write(): Promise<void> {
    const { topic, partition, first = 0, step = 1, pauseMs = 0 } = this.#numbers
    const where = partition === undefined ? {} : { partition }
    for (let next = first; !this.#isOver; next += step) {
      await sendThroughRestarts(this.#producer, {
        topic,
        messages: [{ key: `${next}`, value: `${next}`, ...where }],
      })
      this.acknowledged.push(next)
      if (pauseMs > 0) await pause(pauseMs)
    }
  }

  /** Returns the acknowledged numbers of a partition, if the writer has one partition. */
  acknowledgedIn(partition: number): number[] {
    return partition === this.#numbers.partition ? this.acknowledged : []
  }

  more(count: number): Promise<unknown> {
    const least = this.acknowledged.length + count
    return until(`${count} more are acknowledged`, async () => this.acknowledged.length >= least)
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#writing
    await this.#producer.disconnect()
  }
}

/** Sends a record while brokers restart. */
export async function sendThroughRestarts(producer: Producer, record: ProducerRecord): Promise<void> {
  try {
    await producer.send(record)
  } catch (error) {
    // kafkajs takes an open socket for a connected broker, even if its handshake did not end, and does not retry.
    if ((error as Error).message !== 'Broker not connected') throw error
    // The producer keeps its id and sequence, so the record must still be stored once.
    await producer.disconnect()
    await producer.connect()
    await sendThroughRestarts(producer, record)
  }
}
