import { join } from 'node:path'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { type Connection, connect, type Queue } from '../../../packages/dmq-queue/src/index.ts'
import type { NodeProcess } from '../../../test/harness/node-process.ts'
import { freePorts } from '../../../test/harness/ports.ts'
import { root } from '../../../test/harness/program.ts'
import { until } from '../../../test/harness/until.ts'
import { AS_TODAY, releaseOf } from '../releases.ts'
import { type Group, LAST_SIGNAL, request, startDmq } from '../servers.ts'
import type { BenchQueue, Value } from './jobs.ts'

export type DmqQueue = BenchQueue & { readonly queue: Queue<Value> }
type Settings = Omit<CreateQueueBody, 'name'> & {
  /** Jobs get so many keys, in turn. Left out: none. */
  readonly keys?: number
  readonly prefetch?: number
}

/** DMQ with its defaults. Every storage node has a copy of each job. */
export class DmqQueues {
  readonly storage: readonly NodeProcess[]
  /** The addresses of their Kafka listeners. */
  readonly brokers: readonly string[]
  readonly connection: Connection
  readonly #group: Group
  /** The built library, for other processes. */
  readonly #library: string
  #queues = 0

  /** `checkout`: another version of DMQ, which is built. Its own library is the client. `timeoutMs`: the longer it is, the longer the library waits for a silent node. */
  static async start(
    folder: string,
    storage: number,
    checkout?: string,
    timeoutMs = 300_000,
  ): Promise<DmqQueues> {
    const ports = await freePorts(storage)
    const release = checkout && releaseOf(checkout)
    const nodes = await startDmq(folder, { storage, release, argsOf: i => ['--kafka-port', `${ports[i]}`] })
    const library = join(checkout ?? root, 'dist/queue/index.js')
    const urls = nodes.storage.map(({ url }) => url)
    const client = checkout === undefined ? { connect } : await import(library)
    const brokers = urls.map((url, i) => `${new URL(url).hostname}:${ports[i]}`)
    return new DmqQueues(nodes.group, nodes.storage, brokers, client.connect({ urls, timeoutMs }), library)
  }

  private constructor(
    group: Group,
    storage: readonly NodeProcess[],
    brokers: readonly string[],
    connection: Connection,
    library: string,
  ) {
    this.#library = library
    this.#group = group
    this.storage = storage
    this.brokers = brokers
    this.connection = connection
  }

  /** `name`: that of its row. It has one partition, as the queues of BullMQ and RabbitMQ are one list. */
  async newQueue(name: string, { keys, prefetch, ...settings }: Settings = {}): Promise<DmqQueue> {
    const body = {
      name: `bench-${this.#queues++}`,
      partitions: 1,
      replicationFactor: this.storage.length,
      ...AS_TODAY,
      ...settings,
    }
    const url = `${await this.#metadataUrl()}/queues`
    await until('a queue', async () => [200, 201].includes((await request('POST', url, body)).status))
    const queue = this.connection.queue<Value>(body.name)
    let sent = 0
    return {
      name,
      queue,
      servers: this.storage,
      address: { name: body.name, library: this.#library, urls: this.storage.map(({ url }) => url) },
      send: value =>
        queue.send(value, { at: value.dueAt, key: keys === undefined ? value.tenant : `${sent++ % keys}` }),
      async work(concurrency, handle) {
        const worker = queue.work(({ value }) => handle(value), { concurrency, prefetch })
        return () => worker.stop()
      },
    }
  }

  async #metadataUrl(): Promise<string> {
    return `${(await this.#group.leader()).url}/api/v1/metadata`
  }

  /** Resolves with the leader of a topic's first partition, when all partitions of the cluster are in sync. */
  async leaderOf(topic: string): Promise<NodeProcess> {
    const base = await this.#metadataUrl()
    return until('all replicas are in sync', async () => {
      for (const { url } of this.storage)
        if ((await request('GET', `${url}/health/ready`)).status !== 200) return null
      const { underReplicated, leaderless } = (await request('GET', `${base}/cluster/summary`)).body
        .partitions
      const { leader } = (await request('GET', `${base}/topics/${topic}`)).body.partitions[0]
      return underReplicated + leaderless === 0 && this.storage.find(({ entry }) => entry.id === leader)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.connection.close({ graceMs: 0 })
    await Promise.all(this.storage.map(node => node.end(LAST_SIGNAL)))
    await this.#group.stop()
  }
}
