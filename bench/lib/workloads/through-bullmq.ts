import { Kafka, logLevel } from 'kafkajs'
import { peerClient } from '../../../test/harness/queue-peers.ts'
import type { Cluster } from './cluster.ts'
import type { NewJob, System, WorkQueue } from './system.ts'

type BullJob = {
  readonly attemptsMade: number
  updateProgress(percent: number): Promise<void>
  log(line: string): Promise<number>
}

function optionsOf({ id, uniqueId, delayMs, priority, retries, kept }: NewJob): object {
  return {
    removeOnComplete: kept ?? true,
    ...(id !== undefined && { jobId: id }),
    ...(uniqueId !== undefined && { deduplication: { id: uniqueId } }),
    ...(delayMs !== undefined && { delay: delayMs }),
    ...(priority !== undefined && { priority }),
    ...(retries !== undefined && { attempts: retries.attempts, backoff: retries.backoffMs }),
  }
}

/** `backend` left out: Redis. */
async function bullQueue(name: string, connection: object, backend?: unknown): Promise<WorkQueue> {
  const { Queue, Worker } = peerClient('bullmq')
  const queue = new Queue(name, { connection }, backend)
  await queue.count()
  return {
    add: jobs => queue.addBulk(jobs.map(job => ({ name: 'job', data: job.value, opts: optionsOf(job) }))),
    has: async id => (await queue.getJob(id)) !== undefined,
    async work(concurrency, handler) {
      const worker = new Worker(
        name,
        async (job: BullJob) =>
          handler({
            attempt: job.attemptsMade + 1,
            progress: percent => job.updateProgress(percent),
            log: line => job.log(line),
          }),
        { connection, concurrency, removeOnComplete: { count: 0 } },
        backend,
      )
      await worker.waitUntilReady()
      return () => worker.close()
    },
    async [Symbol.asyncDispose]() {
      await queue.drain(true)
      await queue.close()
    },
  }
}

export async function bullMqOnDmq(name: string, cluster: Cluster): Promise<System> {
  const backend = await cluster.bullMqBackend()
  return {
    name,
    servers: cluster.servers,
    newQueue: queue => bullQueue(queue, {}, backend),
    queueOn: async (topic, queue) => {
      let made: WorkQueue | undefined
      return {
        async begin() {
          await cluster.createQueue(queue, topic)
          made = await bullQueue(queue, {}, backend)
          return made
        },
        [Symbol.asyncDispose]: async () => made?.[Symbol.asyncDispose](),
      }
    },
  }
}

/** Its events are in a topic of `cluster`, and a consumer of kafkajs copies them. So the servers of both count. */
export function bullMqOnRedis(
  { server, connection }: { readonly server: System['servers'][number]; readonly connection: object },
  cluster: Cluster,
): System {
  return {
    name: 'BullMQ on Redis',
    servers: [server],
    newQueue: name => bullQueue(name, connection),
    async queueOn(topic, name) {
      const queue = await bullQueue(name, connection)
      const kafka = new Kafka({ brokers: [...cluster.brokers], logLevel: logLevel.NOTHING })
      const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 100 })
      await consumer.subscribe({ topic, fromBeginning: true })
      const [joined, begun] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()]
      consumer.on(consumer.events.GROUP_JOIN, joined.resolve)
      await consumer.run({
        async eachBatch({ batch: { partition, messages } }) {
          await begun.promise
          await queue.add(
            messages.map(({ offset, value }) => ({
              id: `${partition}-${offset}`,
              value: JSON.parse(`${value}`),
            })),
          )
        },
      })
      await joined.promise
      return {
        async begin() {
          begun.resolve()
          return queue
        },
        async [Symbol.asyncDispose]() {
          await consumer.disconnect()
          await queue[Symbol.asyncDispose]()
        },
      }
    },
  }
}
