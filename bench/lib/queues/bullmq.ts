import { peerClient } from '../../../test/harness/queue-peers.ts'
import { startRedis } from '../../../test/harness/redis.ts'
import type { BenchQueue, Value } from './jobs.ts'

export type BullQueue = BenchQueue &
  AsyncDisposable & { sendLater(values: readonly Value[], delayMs: number): Promise<unknown> }

/** Finished jobs are removed, which is BullMQ's cheapest way. */
export async function startBullMq(folder: string, { syncs = true } = {}): Promise<BullQueue> {
  const { server, connection } = await startRedis(folder, { syncs })
  const queue = bullMqOn(syncs ? 'BullMQ' : 'BullMQ without fsync', [server], connection)
  return {
    ...queue,
    address: { name: 'bench', redis: connection },
    async [Symbol.asyncDispose]() {
      await queue[Symbol.asyncDispose]()
      await server.end('SIGKILL')
    },
  }
}

/** One program for every backend. `backend` left out: Redis. */
export function bullMqOn(
  name: string,
  servers: BenchQueue['servers'],
  connection: object,
  backend?: unknown,
): BullQueue {
  const { FlowProducer, Queue, Worker } = peerClient('bullmq')
  const queue = new Queue('bench', { connection, defaultJobOptions: { removeOnComplete: true } }, backend)
  let flows: { add(flow: object): Promise<unknown>; close(): Promise<void> } | undefined
  return {
    name,
    servers,
    send: value =>
      queue.add(
        'job',
        value,
        value.dueAt === undefined ? {} : { delay: Math.max(0, value.dueAt - Date.now()) },
      ),
    sendFlow(data, children) {
      const job = { name: 'job', queueName: 'bench', data, opts: { removeOnComplete: true } }
      flows ??= new FlowProducer({ connection }, backend)
      return flows!.add({ ...job, children: Array(children).fill(job) })
    },
    sendLater: (values, delay) => queue.addBulk(values.map(data => ({ name: 'job', data, opts: { delay } }))),
    async work(concurrency, handle) {
      const worker = new Worker(
        'bench',
        async ({ data }: { data: Value }) => void handle(data),
        { connection, concurrency },
        backend,
      )
      await worker.waitUntilReady()
      return () => worker.close()
    },
    [Symbol.asyncDispose]: async () => void (await Promise.all([queue.close(), flows?.close()])),
  }
}
