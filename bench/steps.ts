// What do steps, published events and batches cost? npm run bench -- steps
//
// Jobs are added in bulks, and then run by 64 handlers. A job with an event counts when that is in its topic. Systems are warmed up, and
// then measured in turns. Redis syncs each write. It comes from conda-forge, by micromamba.

import { randomUUID } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import type { Queue, Worker } from '../packages/dmq-queue/src/index.ts'
import { root } from '../test/harness/program.ts'
import { peerClient } from '../test/harness/queue-peers.ts'
import { startRedis } from '../test/harness/redis.ts'
import { until } from '../test/harness/until.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { costOf } from './lib/queues/jobs.ts'
import { built } from './lib/releases.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { Cluster } from './lib/workloads/cluster.ts'

const values = benchOptions('steps', 'What do steps, published events and batches cost?', {
  jobs: [10_000, 'in a round'],
  rounds: [5, 'measurements of each system'],
})

const HANDLERS = 64
const BULK = 400
const STEPS = ['first', 'second', 'third']
const VALUE = { text: 'x'.repeat(120) }
const TOPIC = 'results'

type Contender = { readonly name: string; measure(): Promise<Figures> }

/** `start` gets what its handler has to call for each job, and returns how to stop. */
async function run(
  add: (count: number) => Promise<unknown>,
  start: (done: () => void) => () => Promise<unknown>,
): Promise<number> {
  for (let first = 0; first < values.jobs; first += BULK) await add(Math.min(BULK, values.jobs - first))
  const { promise, resolve } = Promise.withResolvers<void>()
  let left = values.jobs
  const stop = start(() => void (--left === 0 && resolve()))
  await promise
  await stop()
  return values.jobs
}

function onDmq(
  name: string,
  cluster: Cluster,
  work: (queue: Queue<object>, done: () => void) => Worker,
): Contender {
  async function measure(): Promise<Figures> {
    const queue = cluster.connection.queue<object>(`bench-${randomUUID().slice(0, 8)}`)
    await cluster.createQueue(queue.name)
    const isWritten = async (): Promise<boolean> => {
      const view: any = await (
        await fetch(`${cluster.servers[0]!.url}/api/v1/storage/queues/${queue.name}`)
      ).json()
      return view.ofStatuses.outbox === undefined
    }
    return costOf(cluster.servers, () =>
      run(
        count => queue.sendMany(Array(count).fill({ value: VALUE, keepCompleted: { count: 0 } })),
        done => {
          const worker = work(queue, done)
          return () => worker.stop().then(() => until('its events are written', isWritten))
        },
      ),
    )
  }
  return { name, measure }
}

const folder = join('.dmq', `bench-steps-${process.pid}`)
await using stack = new AsyncDisposableStack()
stack.defer(() => rmSync(folder, { recursive: true, force: true }))
const cluster = stack.use(await Cluster.start(join(folder, 'dmq'), 1, built(root)))
await cluster.createTopic(TOPIC, 0, VALUE)
const redis = await startRedis(join(folder, 'redis'))
stack.defer(async () => void (await redis.server.end('SIGKILL')))
const producer = new Kafka({ brokers: [...cluster.brokers], logLevel: logLevel.NOTHING }).producer({
  createPartitioner: Partitioners.DefaultPartitioner,
})
await producer.connect()
stack.defer(() => producer.disconnect())

async function onRedis(): Promise<Figures> {
  const bullmq = peerClient('bullmq')
  const { connection } = redis
  const queue = new bullmq.Queue(randomUUID(), { connection })
  const figures = await costOf([redis.server, ...cluster.servers], () =>
    run(
      count =>
        queue.addBulk(Array(count).fill({ name: 'job', data: VALUE, opts: { removeOnComplete: true } })),
      done => {
        const handle = async (job: any): Promise<void> => {
          for (const step of STEPS) await job.updateData({ ...job.data, [step]: step })
          await producer.send({ topic: TOPIC, messages: [{ key: job.id, value: JSON.stringify(VALUE) }] })
          done()
        }
        const worker = new bullmq.Worker(queue.name, handle, { connection, concurrency: HANDLERS })
        return () => worker.close()
      },
    ),
  )
  await queue.close()
  return figures
}

const all: Contender[] = [
  onDmq('three steps and an event', cluster, (queue, done) =>
    queue.work(
      async job => {
        for (const step of STEPS) await job.step(step, () => step)
        job.publish(TOPIC, { key: job.id, value: VALUE })
        done()
      },
      { concurrency: HANDLERS },
    ),
  ),
  { name: 'BullMQ on Redis, with updateData and kafkajs', measure: onRedis },
  onDmq('a bare job', cluster, (queue, done) => queue.work(done, { concurrency: HANDLERS })),
  onDmq('bare jobs in batches', cluster, (queue, done) =>
    queue.workBatch(jobs => jobs.forEach(done), { size: HANDLERS }),
  ),
]
console.log(machineLine())
const runs = all.map((): Figures[] => [])
for (let round = -1; round < values.rounds; round++)
  for (const [i, { measure }] of all.entries()) {
    const figures = await measure()
    if (round >= 0) runs[i]!.push(figures)
  }
printRuns('jobs of 120 bytes', all, runs)
