// Jobs with steps at real processes: through kills and losses of power, and a million that sleep.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { connect } from '../../../packages/dmq-queue/src/index.ts'
import { patientClient } from '../../harness/kafka/kafkajs.ts'
import { startKafkaCluster } from '../../harness/kafka-cluster.ts'
import { watchMemory } from '../../harness/proc.ts'
import { until } from '../../harness/until.ts'
import { allInSync, leaderOf, PARTITIONS, startWithTopics } from '../partitions.ts'

const EVENTS = Number(process.env.DMQ_TEST_EVENTS ?? 20_000)
const SLEEPERS = Number(process.env.DMQ_TEST_JOBS ?? 1_000_000)
const PATIENCE_MS = 2 * 3_600_000
const MEMORY_MIB = 1_024
const BATCH = 500

const numbers = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i)

test('no stored step runs again, no signal is lost, and each job has one event', {
  timeout: PATIENCE_MS,
}, async t => {
  await using cluster = await startWithTopics({ uploads: {}, documents: {} }, true)
  const urls = cluster.storage.map(({ url }) => url)
  await using dmq = connect({ urls, timeoutMs: PATIENCE_MS })
  const queue = await dmq.createQueue<number>('uploads', { order: 'key', attempts: 100, lockMs: 5_000 })
  const file = join(cluster.home, 'notes')
  writeFileSync(file, '')
  const startWorker = () =>
    spawn(process.execPath, [join(import.meta.dirname, '../steps-worker.ts'), urls.join(), file], {
      stdio: 'inherit',
    })
  const workers = [startWorker(), startWorker()]
  using _ = { [Symbol.dispose]: () => workers.forEach(worker => void worker.kill('SIGKILL')) }

  // Half of the signals come before their events, and half after them.
  const feeding = (async () => {
    for (let from = 0; from < EVENTS; from += BATCH) {
      const some = numbers(Math.min(BATCH, EVENTS - from), from)
      const signal = (half: number) =>
        Promise.all(
          some
            .filter(one => one % 2 === half)
            .map(one => queue.sendSignal({ key: `${one}` }, 'approved', -one - 1)),
        )
      await signal(0)
      await Promise.all(some.map(one => queue.publish(one, { key: `${one}` })))
      await signal(1)
      await until('the workers keep up', async () => (await completed()) >= from - 4 * BATCH, PATIENCE_MS)
    }
  })()
  const completed = async () => (await queue.counts()).completed ?? 0
  const faults = [
    async () => [await leaderOf(cluster, 'uploads.scheduled', 0)],
    async () => [await leaderOf(cluster, 'documents', 0)],
    async () => cluster.storage,
    async () => [await leaderOf(cluster, 'uploads.scheduled', 0)],
  ]
  for (const [i, nodesOf] of faults.entries()) {
    await until(
      'jobs complete',
      async () => (await completed()) >= ((i + 1) * EVENTS) / (faults.length + 3),
      PATIENCE_MS,
    )
    const nodes = await nodesOf()
    workers[i % 2]!.kill('SIGKILL')
    workers[i % 2] = startWorker()
    t.diagnostic(`${nodes.length} of the brokers lose power`)
    await Promise.all(nodes.map(node => node.end('SIGKILL')))
    for (const node of nodes) node.start()
    await allInSync(cluster)
  }
  await feeding
  await until('all have completed', async () => (await completed()) === EVENTS, PATIENCE_MS)
  await until(
    'all events are written',
    async () => (await cluster.read('/queues/uploads')).body.ofStatuses?.outbox === undefined,
  )

  const tokens = new Map<number, string>()
  let begun = 0
  for (const line of readFileSync(file, 'utf8').trimEnd().split('\n')) {
    const [what, number] = line.split(' ') as [string, string]
    if (what === 'begun') begun += 1
    else
      assert.equal(tokens.getOrInsert(Number(number), what), what, `the stored step of ${number} has changed`)
    assert.ok(what !== 'begun' || !tokens.has(Number(number)), `the stored step of ${number} has run again`)
  }
  t.diagnostic(`${begun - EVENTS} steps were repeated, since their results were not stored`)
  const kafka = await patientClient(cluster)
  const events = (await recordsOf(kafka, 'documents')).sort((a, b) => a.number - b.number)
  assert.deepEqual(
    events,
    numbers(EVENTS).map(number => ({
      number,
      token: tokens.get(number)!.slice('stored:'.length),
      approval: -number - 1,
    })),
  )
})

/** Reads up to a last record in each partition, so that a surplus one is read too. */
async function recordsOf(kafka: Awaited<ReturnType<typeof patientClient>>, topic: string): Promise<any[]> {
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: 'judge' })]
  await producer.connect()
  await producer.send({
    topic,
    messages: numbers(PARTITIONS).map(partition => ({ partition, value: 'null' })),
  })
  await producer.disconnect()
  const values: any[] = []
  const open = new Set(numbers(PARTITIONS))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    async eachMessage({ partition, message }) {
      if (`${message.value}` === 'null') open.delete(partition)
      else values.push(JSON.parse(`${message.value}`))
    },
  })
  await until('all is read', async () => open.size === 0, PATIENCE_MS)
  await consumer.disconnect()
  return values
}

test('sleeping jobs fit the memory of their node', { timeout: PATIENCE_MS }, async t => {
  await using cluster = await startKafkaCluster(1, ['--memory', `${MEMORY_MIB}MiB`])
  const [node] = cluster.storage
  const peakMib = watchMemory(() => [node!.pid])
  await using dmq = connect({ urls: node!.url, timeoutMs: PATIENCE_MS })
  const queue = await dmq.createQueue<number>('sleepers')
  const cpuMsPerSecond = async (): Promise<number> => {
    const ns = () => Number(readFileSync(`/proc/${node!.pid}/schedstat`, 'utf8').split(' ')[0])
    const before = ns()
    await pause(10_000)
    return (ns() - before) / 1e7
  }
  queue.work(job => job.sleep('nap', '300d'), { concurrency: 1_000 })
  const idle = await cpuMsPerSecond()
  for (let from = 0; from < SLEEPERS; from += 4 * BATCH)
    await queue.sendMany(numbers(Math.min(4 * BATCH, SLEEPERS - from), from).map(value => ({ value })))
  await until('all sleep', async () => (await queue.counts()).scheduled === SLEEPERS, PATIENCE_MS)
  // A compaction may still be under way at first.
  const sleeping = Math.min(...(await Array.fromAsync(numbers(3), cpuMsPerSecond)))
  t.diagnostic(
    `${peakMib()} MiB; its event loop takes ${sleeping} ms a second, and took ${idle} without jobs`,
  )
  assert.ok(peakMib() <= MEMORY_MIB, `it took ${peakMib()} MiB`)
})
