// What the chart's readiness probe and its limit of memory rely on, with more data than the Kubernetes of the tests has time for.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { numberIn } from '../harness/proc.ts'
import { CLUSTER_KEY, main } from '../harness/program.ts'
import { until } from '../harness/until.ts'
import { Network, type Running, read, write } from './network.ts'
import { statefulSet } from './tools.ts'

const ALL = [0, 1, 2]
const READINESS = [8080, '/health/in-sync'] as const

/** Three servers, each on its machine. */
class Servers {
  readonly network = new Network(ALL.length)
  readonly running: Running[] = []

  /** Returns when they are ready. */
  async start(...machines: number[]): Promise<void> {
    for (const i of machines) {
      this.network.name([`dmq-${i}`, i])
      const flags = ['--insecure', '--voters=dmq-0,dmq-1,dmq-2', `--health-port=${READINESS[0]}`]
      this.running[i] = this.#run(i, ['server', ...flags, `--data-dir=${this.network.folder}/${i}`])
    }
    for (const i of machines) await this.network.answers(i, ...READINESS, this.running[i]!)
  }

  async dmq(...args: string[]): Promise<void> {
    const command = this.#run(0, [...args, '-b', 'dmq-0:9091'])
    assert.equal(await command.ended(), 0, command.output)
  }

  #run(i: number, args: readonly string[]): Running {
    const env = { DMQ_COMPILED: '1', DMQ_CLUSTER_KEY: CLUSTER_KEY }
    return this.network.run(i, `dmq-${i}`, [process.execPath, main, ...args], env)
  }

  client() {
    return this.network.client(ALL.map(i => `dmq-${i}:9092`))
  }

  async metadata(i: number, path: string): Promise<any> {
    return (await fetch(`http://${this.network.address(i)}:9091/api/v1/metadata${path}`)).json()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.network[Symbol.asyncDispose]()
  }
}

test('a rolling restart that obeys only the probe takes no partition below its minimum, and loses nothing', async () => {
  await using servers = new Servers()
  await servers.start(...ALL)
  await servers.dmq('topic', 'create', 't', '-p', '6', '-r', '3')
  const producer = servers.client().producer()
  await producer.connect()
  const value = randomBytes(500_000)
  let [written, isOver, isSlow] = [0, false, false]
  const writing = (async () => {
    for (; !isOver; written++) {
      const messages = [
        { key: `${written}`, value: isSlow ? value.subarray(0, 100) : value, partition: written % 6 },
      ]
      await producer.send({ topic: 't', acks: -1, messages })
    }
  })()

  const fewest: number[] = []
  let watched = 0
  const watching = (async () => {
    while (!isOver) {
      const { partitions = [] } = await servers.metadata(watched, '/topics/t').catch(() => ({}))
      fewest.push(...partitions.map(({ isr }: any) => isr.length))
    }
  })()
  for (const i of ALL.toReversed()) {
    watched = (i + 1) % 3
    assert.equal(await servers.running[i]!.end('SIGTERM'), 0)
    isSlow = false
    const goal = written + 1_000
    await until('it lacks 500 MB', async () => written >= goal, 900_000)
    isSlow = true
    await servers.start(i)
  }
  isOver = true
  await Promise.all([writing, watching])
  await producer.disconnect()

  assert.equal(
    fewest.reduce((a, b) => Math.min(a, b)),
    2,
  )
  assert.equal((await read(servers.client(), 't', written)).length, written)
})

test('both ends of a move that runs are ready, and become ready after a restart', async () => {
  await using servers = new Servers()
  await servers.start(...ALL)
  await servers.dmq('topic', 'create', 't', '-a', '101')
  for (let i = 0; i < 20; i++) await write(servers.client(), 't', randomBytes(400_000).toString('hex'))
  await servers.dmq('reassign', 'throttle', '--bytes-per-second', '1024')
  await servers.dmq('reassign', 'start', 't-0=102')
  const partition = async () => (await servers.metadata(2, '/topics/t')).partitions[0]
  await until('the move runs', async () => (await partition()).replicas.includes(102))

  for (const i of [1, 0]) {
    assert.equal(await servers.network.status(i, ...READINESS), 200)
    assert.equal(await servers.running[i]!.end('SIGTERM'), 0)
    await servers.start(i)
  }
  const { replicas, isr } = await partition()
  assert.deepEqual([replicas.toSorted(), isr.includes(102)], [[101, 102], false])

  await servers.dmq('reassign', 'throttle', '--bytes-per-second', 'none')
  await until('the move ends', async () => `${(await partition()).replicas}` === '102')
  assert.equal((await read(servers.client(), 't', 20)).length, 20)
})

test("with a producer and 100 slow consumers, a server stays below the chart's limit of memory", async () => {
  await using servers = new Servers()
  await servers.start(...ALL)
  await servers.dmq('topic', 'create', 't', '-a', '101:102:103')
  const kafka = servers.client()
  const producer = kafka.producer()
  await producer.connect()
  const send = () => producer.send({ topic: 't', messages: [{ value: randomBytes(900_000) }] })
  for (let i = 0; i < 200; i++) await send()
  const reads = Array.from({ length: 100 }, () => 0)
  const consumers = await Promise.all(
    reads.map(async (_, i) => {
      const consumer = kafka.consumer({
        groupId: `slow-${i}`,
        maxBytesPerPartition: 5_000_000,
        sessionTimeout: 300_000,
        rebalanceTimeout: 300_000,
      })
      await consumer.connect()
      await consumer.subscribe({ topic: 't', fromBeginning: true })
      await consumer.run({
        // Being slow is what these consumers are for.
        eachMessage: () => new Promise(resolve => setTimeout(resolve, 200, void reads[i]!++)),
      })
      return consumer
    }),
  )
  while (reads.some(count => count < 12)) await send()
  await Promise.all([producer, ...consumers].map(client => client.disconnect()))

  const { pid } = servers.running[0]!
  const pids = [
    pid!,
    ...readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number),
  ]
  const peakKiB = pids.reduce((sum, one) => sum + numberIn(one, 'status', 'VmHWM'), 0)
  assert.deepEqual(
    [pids.length, statefulSet().spec.template.spec.containers[0].resources.limits.memory],
    [3, '1Gi'],
  )
  assert.ok(peakKiB < 2 ** 20, `${peakKiB} KiB`)
})
