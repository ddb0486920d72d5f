// How much do 10,000 partitions cost a broker, beside Apache Kafka? npm run bench -- partitions [--topics N]
//
// One broker, one copy, a record in each partition. The same broker is measured before it has them. Kafka's process is its controller, too.
// Needs Java 25 and Maven, and a descriptor for each of Kafka's partitions (`ulimit -n`).

import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import type { Listening } from '../test/harness/server-process.ts'
import { untilSteadily } from '../test/harness/until.ts'
import { createTopic, type Target, withTargets } from './lib/kafka-targets.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { isWritten } from './lib/one-by-one.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { LAST_SIGNAL } from './lib/servers.ts'

/** Kafka refuses a topic of 10,000 partitions. */
const PARTITIONS = 2_500

const values = benchOptions('partitions', 'What do many partitions cost a broker, beside Apache Kafka?', {
  topics: [4, `of ${PARTITIONS} partitions each`],
  seconds: [10, 'in which the broker is watched while nobody uses it'],
})

/** Measures memory, descriptors and processor time of a broker that nobody uses. It gets as long again to finish what it has begun. */
async function costOf({ pid }: Listening): Promise<Figures> {
  await pause(values.seconds * 1_000)
  const before = cpuSeconds(pid)
  await pause(values.seconds * 1_000)

  const [, kib] = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))!
  return {
    'memory MiB': Number(kib) / 1024,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    'idle CPU %': (100 * (cpuSeconds(pid) - before)) / values.seconds,
  }
}

async function fill(port: number, topic: string): Promise<void> {
  await createTopic({ port, topic }, { brokers: 1, partitions: PARTITIONS })

  const patience = { requestTimeout: 300_000, retry: { retries: 300, maxRetryTime: 1_000 } }
  const producer = new Kafka({
    brokers: [`127.0.0.1:${port}`],
    logLevel: logLevel.NOTHING,
    ...patience,
  }).producer()
  await producer.connect()
  const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: 'x' }))
  await producer.send({ topic, messages, timeout: 60_000 })
  await producer.disconnect()
}

/** Kills the broker. Returns the milliseconds from its start until it acknowledges a record. */
async function restartMs({ servers: [server], ports, topic }: Target): Promise<number> {
  await server!.end('SIGKILL')
  const began = performance.now()
  server!.start()
  await untilSteadily('the broker takes a record', async () => (await isWritten(ports, topic)) || null)
  return performance.now() - began
}

async function whenFull(target: Target): Promise<Figures> {
  const server = target.servers[0]!
  for (let i = 0; i < values.topics; i++) await fill(target.port, `many-${i}`)
  const figures = { ...(await costOf(server)), 'start after kill -9, ms': await restartMs(target) }
  // Its work in the background would hold up the next one.
  await server.end(LAST_SIGNAL)
  return figures
}

console.log(machineLine())
await withTargets({ brokers: 1, partitions: 1 }, async all => {
  const targets = all.slice(0, 2)
  const empty = await Promise.all(targets.map(async ({ servers }) => [await costOf(servers[0]!)]))
  printRuns('before', targets, empty)

  const full: Figures[][] = []
  for (const target of targets) full.push([await whenFull(target)])
  printRuns(`${values.topics * PARTITIONS} partitions`, targets, full)
})
