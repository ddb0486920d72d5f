import { peerClient } from '../../../harness/queue-peers.ts'
import { startRedis } from '../../../harness/redis.ts'
import type { BenchQueue, Value } from './jobs.ts'

export type BullQueue = BenchQueue &
  AsyncDisposable & { sendLater(values: readonly Value[], delayMs: number): Promise<unknown> }

/** Finished jobs are removed, which is BullMQ's cheapest way. */
export async function startBullMq(folder: string, { syncs = true } = {}): Promise<BullQueue> {
  const { Queue, Worker } = peerClient('bullmq')
  const { server: redis, connection } = await startRedis(folder, { syncs })
  const queue = new Queue('bench', { connection, defaultJobOptions: { removeOnComplete: true } })
  return {
    name: syncs ? 'BullMQ' : 'BullMQ without fsync',
    servers: [redis],
    address: { name: 'bench', redis: connection },
    send: value =>
      queue.add(
        'job',
        value,
        value.dueAt === undefined ? {} : { delay: Math.max(0, value.dueAt - Date.now()) },
      ),
    sendLater: (values, delay) => queue.addBulk(values.map(data => ({ name: 'job', data, opts: { delay } }))),
    async work(concurrency, handle) {
      const worker = new Worker('bench', async ({ data }: { data: Value }) => void handle(data), {
        connection,
        concurrency,
      })
      await worker.waitUntilReady()
      return () => worker.close()
    },
    async [Symbol.asyncDispose]() {
      await queue.close()
      await redis.end('SIGKILL')
    },
  }
}
