import type { NewJob as LibraryJob } from '../../../packages/dmq-queue/src/index.ts'
import type { Cluster } from './cluster.ts'
import type { NewJob, System, WorkQueue } from './system.ts'

function libraryJob({ value, id, uniqueId, delayMs, priority, retries, kept }: NewJob): LibraryJob<object> {
  return {
    value,
    id: id ?? uniqueId,
    unique: uniqueId === undefined ? undefined : 'untilDone',
    delayMs,
    priority,
    ...(retries !== undefined && { ...retries, backoff: 'fixed' }),
    ...(kept !== undefined && { keepCompleted: { count: kept } }),
  }
}

export function dmqQueue(name: string, cluster: Cluster): System {
  const open = async (queueName: string, topic?: string): Promise<WorkQueue> => {
    await cluster.createQueue(queueName, topic)
    const queue = cluster.connection.queue<object>(queueName)
    return {
      add: jobs => queue.sendMany(jobs.map(libraryJob)),
      has: async id => (await queue.job(id)) !== null,
      async work(concurrency, handler) {
        const worker = queue.work(handler, { concurrency, onError() {} })
        return () => worker.stop()
      },
      [Symbol.asyncDispose]: async () => void (await queue.purge()),
    }
  }
  return {
    name,
    servers: cluster.servers,
    async newQueue(queueName) {
      const queue = await open(queueName)
      await queue.has('none')
      return queue
    },
    queueOn: async (topic, queueName) => ({
      begin: () => open(queueName, topic),
      [Symbol.asyncDispose]: async () => {},
    }),
  }
}
