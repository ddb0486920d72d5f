import type { Consumer, Kafka } from 'kafkajs'
import { until } from '../harness/until.ts'

/** Writes `count` numbers, each as the key and the value of a record. */
export async function writeNumbers(kafka: Kafka, topic: string, from: number, count: number): Promise<void> {
  const producer = kafka.producer()
  await producer.connect()
  const messages = Array.from({ length: count }, (_, i) => ({ key: `${from + i}`, value: `${from + i}` }))
  await producer.send({ topic, messages })
  await producer.disconnect()
}

/** Starts a group member that notes the numbers that it reads. */
export async function member(
  kafka: Kafka,
  groupId: string,
  topic: string,
  read: number[],
): Promise<Consumer> {
  // Short session: a client that gives up joins as a new member, which has to wait for the end of its old session.
  const times = { sessionTimeout: 6_000, heartbeatInterval: 200, maxWaitTimeInMs: 200 }
  const consumer = kafka.consumer({ groupId, ...times })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => void read.push(Number(message.value!.toString())),
  })
  return consumer
}

export function allRead(read: readonly number[], count: number): Promise<unknown> {
  return until(`${count} are read`, async () => new Set(read).size >= count)
}

export function sorted(numbers: readonly number[]): number[] {
  return [...numbers].sort((a, b) => a - b)
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i)
}
