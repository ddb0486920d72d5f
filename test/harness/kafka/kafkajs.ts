import { type EachMessagePayload, Kafka, logLevel } from 'kafkajs'
import type { Cluster } from '../cluster.ts'
import { kafkaPort } from '../kafka-cluster.ts'
import { until } from '../until.ts'

/** Returns a client that keeps trying while nodes come and go. */
export async function patientClient(cluster: Cluster): Promise<Kafka> {
  const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
  return clientOf(ports.map(port => `localhost:${port}`))
}

export function clientOf(brokers: readonly string[]): Kafka {
  return new Kafka({
    brokers: [...brokers],
    logLevel: logLevel.NOTHING,
    retry: { retries: 1_000, initialRetryTime: 50, maxRetryTime: 300 },
  })
}

/** Reads so many committed records, from where the group is or from the start. Returns them by partition and offset. */
export async function consumed(
  kafka: Kafka,
  topic: string,
  count: number,
  groupId = `reader-${Math.random()}`,
) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  // When a leader changes, kafkajs joins again and reads the same offsets once more.
  const records = new Map<string, EachMessagePayload['message'] & { partition: number }>()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ partition, message }) =>
      void records.set(`${partition}:${message.offset}`, { ...message, partition }),
  })
  await until(
    () => `${count} records of ${topic}, and not ${records.size}`,
    async () => records.size >= count,
  )
  await consumer.disconnect()
  return [...records.values()]
    .map(({ partition, offset, timestamp, key, value, headers }) => ({
      partition,
      offset: Number(offset),
      timestamp,
      key: key?.toString(),
      value: value?.toString(),
      headers,
    }))
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset)
}
