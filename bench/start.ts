// How long does a test wait for a cluster? npm run bench -- start [--rounds N]
//
// Measures the time from `startCluster()` to the first acknowledged record, in a new process and in one that has had a cluster before; and a
// `reset()` with 50 topics. For comparison: a broker of Apache Kafka with a prepared folder, from the start of its process on. Needs Java 25 and
// Maven.

import { execFile, spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import { installKafka, startKafka } from '../test/harness/apache-kafka/kafka.ts'
import type { ForeignServer } from '../test/harness/server-process.ts'
import { untilSteadily } from '../test/harness/until.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { median } from './lib/stats.ts'

const { rounds } = benchOptions('start', 'How long does a test wait for a cluster?', {
  rounds: [5, 'starts of each; the median counts'],
})

/** Program that uses DMQ as other projects do: compiled, from the package's exports. */
const PROCESS = `
import { startCluster } from 'dmq/testing'
for (const brokers of [Number(process.argv[1]), Number(process.argv[1])]) {
  const began = performance.now()
  const cluster = await startCluster({ brokers, topics: { orders: 1 } })
  await cluster.produce('orders', { value: 'first' })
  console.log(performance.now() - began)
  await Promise.all(Array.from({ length: 49 }, (_, i) => cluster.createTopic('t' + i)))
  const full = performance.now()
  await cluster.reset()
  console.log(performance.now() - full)
  await cluster.stop()
}`

async function ours(brokers: number): Promise<{ cold: number; warm: number; reset: number }> {
  const args = ['--input-type=module', '-e', PROCESS, String(brokers)]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  const [cold, , warm, reset] = stdout.trim().split('\n').map(Number) as [number, number, number, number]
  return { cold, warm, reset }
}

async function theirs(folder: string): Promise<number> {
  const [server] = (await startKafka(folder)) as [ForeignServer]
  await server.end('SIGKILL')
  const began = performance.now()
  server.start()

  const kafka = new Kafka({
    brokers: [`127.0.0.1:${server.port}`],
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
  })

  const producer = kafka.producer()
  await untilSteadily('Kafka takes a record', async () => {
    try {
      await producer.connect()
      await producer.send({ topic: 'orders', messages: [{ value: 'first' }] })
      return true
    } catch {
      return null
    }
  })

  const took = performance.now() - began
  await producer.disconnect()
  await server.end('SIGKILL')
  return took
}

console.log(machineLine())
if (spawnSync('npm', ['run', '--silent', 'build'], { stdio: 'inherit' }).status !== 0) process.exit(1)
installKafka()
const folder = join('.dmq', `bench-${process.pid}`)
const rows = new Map<string, number[]>()
const note = (name: string, ms: number): void => void rows.set(name, [...(rows.get(name) ?? []), ms])
try {
  for (let round = 0; round < rounds; round++) {
    for (const brokers of [1, 3]) {
      const { cold, warm, reset } = await ours(brokers)
      const size = brokers === 1 ? 'one broker' : 'three brokers'
      note(`dmq/testing, ${size}, first start`, cold)
      note(`dmq/testing, ${size}, later ones`, warm)
      note(`dmq/testing, ${size}, reset`, reset)
    }
    note('Apache Kafka, one broker', await theirs(join(folder, String(round))))
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
const kafka = median(rows.get('Apache Kafka, one broker')!)
console.log('\n                                              ms   of Kafka')
for (const [name, times] of rows)
  console.log(
    `${name.padEnd(40)} ${median(times).toFixed(0).padStart(7)} ${(median(times) / kafka).toFixed(2).padStart(10)}`,
  )
