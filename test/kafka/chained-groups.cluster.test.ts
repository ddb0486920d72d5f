import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Consumer,
  type EachMessageHandler,
  Kafka,
  type LogEntry,
  logLevel,
  type Producer,
} from 'kafkajs'
import { type Cluster, startCluster } from '../../src/testing/index.ts'

const COUNT = 200
const CHAIN = [
  ['orders', 'bills'],
  ['bills', 'letters'],
  ['letters', 'receipts'],
] as const

/** Copies one topic to another, as the only member of a new group. */
async function copier(kafka: Kafka, producer: Producer, from: string, to: string): Promise<Consumer> {
  const consumer = kafka.consumer({
    groupId: `readers of ${from}`,
    maxWaitTimeInMs: 20,
    heartbeatInterval: 20,
  })

  await consumer.connect()
  await consumer.subscribe({ topics: [from], fromBeginning: true })
  const eachMessage: EachMessageHandler = async ({ message: { key, value } }) => {
    await producer.send({ topic: to, messages: [{ key, value }] })
  }
  await consumer.run({ eachMessage })
  return consumer
}

async function write(cluster: Cluster): Promise<void> {
  for (let i = 0; i < COUNT; i++) await cluster.produce('orders', { key: `${i}`, value: `${i}` })
}

test('groups hand records on to each other while members come and go: all arrive once, and no member is forgotten', async () => {
  await using cluster = await startCluster({
    brokers: 3,
    topics: { orders: 4, bills: 4, letters: 4, receipts: 4 },
  })
  const loggedErrors: string[] = []
  const logCreator =
    () =>
    ({ log }: LogEntry) =>
      void loggedErrors.push(`${log.error}`)
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 100 }
  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.ERROR, logCreator, retry })
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const writing = write(cluster)
  const join = () => Promise.all(CHAIN.map(([from, to]) => copier(kafka, producer, from, to)))
  const staying = await join()
  const leaving = await join()
  staying.push(...(await join()))
  await Promise.all(leaving.map(member => member.disconnect()))
  await writing

  for (const [from] of CHAIN) await cluster.consumed(`readers of ${from}`, { withinMs: 60_000 })
  const arrived = (await cluster.records('receipts')).map(({ value }) => Number(value))
  assert.deepEqual(
    arrived.toSorted((a, b) => a - b),
    Array.from({ length: COUNT }, (_, i) => i),
  )
  assert.ok(loggedErrors.some(error => error.includes('rebalancing')))
  assert.deepEqual(
    loggedErrors.filter(error => error.includes('not aware of this member')),
    [],
  )
  await Promise.all([producer, ...staying].map(client => client.disconnect()))
})
