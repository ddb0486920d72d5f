// One tenant imports two million events into a fair queue with order by key, and others go on. Each node has 256 MiB.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { connect, type Job } from '../../../packages/dmq-queue/src/index.ts'
import { sampleOf, scrape } from '../../harness/exposition-format.ts'
import { clientOf } from '../../harness/kafka/kafkajs.ts'
import { fence, kafkaPort, startKafkaCluster } from '../../harness/kafka-cluster.ts'
import type { NodeProcess } from '../../harness/node-process.ts'
import { watchMemory } from '../../harness/proc.ts'
import { until } from '../../harness/until.ts'

const EVENTS = Number(process.env.DMQ_TEST_EVENTS ?? 2_000_000)
/** Under order by key each job waits for the commit of the one before, so all of an import take hours. The rest then begins in order, and runs side by side. */
const IN_ORDER = Number(process.env.DMQ_TEST_IN_ORDER ?? 20_000)
const KEYS = Number(process.env.DMQ_TEST_KEYS ?? 50_000)
const BROKERS = Number(process.env.DMQ_TEST_BROKERS ?? 3)
const MEMORY_MIB = 256
const BATCH = 1_000
const PATIENCE_MS = 4 * 3_600_000
const QUIETLY = { onError: () => {} }

const numbers = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i)

async function start(t: TestContext, storage: number) {
  const cluster = await startKafkaCluster(storage, ['--memory', `${MEMORY_MIB}MiB`])
  // The clients end first, or they would wait for the cluster to come back.
  const parts = new AsyncDisposableStack()
  parts.use(cluster)
  t.after(() => parts.disposeAsync())
  const brokers = await Array.fromAsync(
    cluster.storage,
    async node => `localhost:${await kafkaPort(cluster, node)}`,
  )
  const dmq = connect({ urls: cluster.storage.map(({ url }) => url), timeoutMs: PATIENCE_MS })
  parts.defer(() => dmq.close({ graceMs: 0 }))
  const peakMib = watchMemory(() => cluster.storage.map(({ pid }) => pid))
  async function writerTo(topic: string) {
    const producer = clientOf(brokers).producer({ idempotent: true })
    await producer.connect()
    parts.defer(() => producer.disconnect())
    return (events: (readonly [key: string, value: unknown])[]) =>
      producer.send({
        topic,
        messages: events.map(([key, value]) => ({ key, value: JSON.stringify(value) })),
      })
  }
  function end(): void {
    t.diagnostic(`the largest node took ${peakMib()} MiB`)
    assert.ok(peakMib() <= MEMORY_MIB, `a node took ${peakMib()} MiB`)
  }
  return { cluster, dmq, writerTo, end }
}

test('an import stops no other tenant, also across a kill of the leader', {
  timeout: PATIENCE_MS,
}, async t => {
  const { cluster, dmq, writerTo, end } = await start(t, BROKERS)
  const queue = await dmq.createQueue<any>('uploads', { fair: true, order: 'key', lockMs: 5_000 })
  const next = new Map<string, number>()
  const imported = new Uint8Array(EVENTS)
  const waits: number[] = []
  const faults: string[] = []
  let isOrdered = true
  let done = 0
  function handle({ key, value }: Job<any>): void {
    const [number, at] = key === 'acme' ? [value] : value
    const expected = next.get(key!) ?? 0
    // A job may run again if its worker's word was lost with the leader. Side by side, that need not be the last one.
    if (number > expected || (isOrdered && number < expected - 1))
      faults.push(`${key} ran ${number} for ${expected}`)
    next.set(key!, Math.max(expected, number + 1))
    if (key !== 'acme') return void (number === expected && waits.push(Date.now() - at))
    done += 1 - imported[number]!
    imported[number] = 1
  }
  queue.work(handle, { concurrency: 500, ...QUIETLY })

  const [write, writeOwn] = [await writerTo('uploads'), await writerTo('uploads')]
  let written = 0
  let goesOn = true
  const others = (async () => {
    for (; goesOn; await pause(20), written++)
      await writeOwn([[`tenant-${written % 100}`, [Math.floor(written / 100), Date.now()]]])
  })()
  const fetchedFrom = async (node: NodeProcess) =>
    sampleOf(await scrape(node), 'dmq_queue_fetched_bytes_total')!
  let fetched = 0
  const began = Date.now()
  for (let from = 0; from < EVENTS; from += BATCH) {
    await write(numbers(BATCH, from).map(number => ['acme', number]))
    if (from !== EVENTS / 2) continue
    const { leader } = (await cluster.read('/topics/uploads.scheduled')).body.partitions[0]
    const node = cluster.storage.find(({ entry }) => entry.id === leader)!
    fetched += await fetchedFrom(node)
    await node.end('SIGKILL')
    await fence(cluster, leader)
    node.start()
  }
  t.diagnostic(`the import was written in ${Date.now() - began} ms`)
  await until('a part has run in order', async () => done >= IN_ORDER, PATIENCE_MS)
  goesOn = false
  await others
  await until('the others have run', async () => waits.length === written, PATIENCE_MS)
  waits.sort((a, b) => a - b)
  const [p50, p99] = [0.5, 0.99].map(part => waits[Math.floor(part * waits.length)])
  t.diagnostic(`${written} events of the others began after ${p50} ms, and at p99 after ${p99} ms`)
  assert.deepEqual(faults, [])

  isOrdered = false
  await dmq.createQueue('uploads', { order: 'none' })
  await until('all have run', async () => done === EVENTS, PATIENCE_MS)
  t.diagnostic(`all have run after ${Date.now() - began} ms`)
  assert.deepEqual(faults.slice(0, 10), [])
  let size = 0
  for (const node of cluster.storage) {
    fetched += await fetchedFrom(node)
    for (const { labels, value } of (await scrape(node)).get('dmq_partition_size_bytes')?.samples ?? [])
      if (labels.topic === 'uploads') size += value
  }
  const times = fetched / size
  t.diagnostic(`the topic was read ${times} times`)
  assert.ok(times > 1 && times <= 3, `the topic was read ${times} times`)
  end()
})

test('many keys are parked, one is purged, and a replay comes meanwhile', {
  timeout: PATIENCE_MS,
}, async t => {
  const { cluster, dmq, writerTo, end } = await start(t, 1)
  const EACH = 5
  const queue = await dmq.createQueue<number>('held', { order: 'key', attempts: 1 })
  const write = await writerTo('held')
  const ran = new Map<string, number[]>()
  let isBroken = true
  queue.work(
    ({ key, value }) => {
      if (isBroken) throw new Error('the database is down')
      ran.getOrInsert(key!, []).push(value)
    },
    { concurrency: 200, ...QUIETLY },
  )
  const began = Date.now()
  for (const value of numbers(EACH))
    for (let from = 0; from < KEYS; from += BATCH)
      await write(numbers(Math.min(BATCH, KEYS - from), from).map(key => [`${key}`, value]))
  const isHeld = async () => {
    const { blocked, unread = 0 } = await queue.key(`${KEYS - 1}`)
    return (await queue.counts()).dead === KEYS && blocked + unread === EACH - 1
  }
  await until('a dead job holds each key', isHeld, PATIENCE_MS)
  t.diagnostic(`all were parked after ${Date.now() - began} ms: ${JSON.stringify(await queue.counts())}`)
  await queue.purge({ key: '7' })
  await queue.purge({ key: '7', state: 'dead' })
  await queue.replay({ from: { 0: 100 }, to: { 0: 200 } })
  isBroken = false
  await cluster.dmq('queue', 'redrive', 'held')
  const isDrained = async () => {
    const { available, running, blocked, unread } = await queue.counts()
    return available + running + blocked + unread! === 0
  }
  await until('all have run', isDrained, PATIENCE_MS)
  t.diagnostic(`all have run after ${Date.now() - began} ms`)
  for (const key of numbers(KEYS)) {
    const expected = key === 7 ? undefined : [...numbers(EACH), ...(key >= 100 && key < 200 ? [0] : [])]
    assert.deepEqual(ran.get(`${key}`), expected, `the key ${key}`)
  }
  end()
})
