import { once } from 'node:events'
import { createServer, request, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import {
  type Connection,
  type ConnectOptions,
  connect,
  type QueueError,
} from '../../packages/dmq-queue/src/index.ts'
import {
  type Cluster,
  type ClusterOptions,
  type QueueOptions,
  startCluster,
} from '../../src/testing/index.ts'

export const HOUR_MS = 3_600_000
export const PATIENTLY = { withinMs: 150_000 }

/** `plain-requests.cluster.test.ts` runs the tests of the library once more without streams. */
const stream = process.env.DMQ_TEST_STREAM !== 'off'

/** `other-node.cluster.test.ts` runs them with a client that knows only a node which does not lead its queues. */
const isFarAway = process.env.DMQ_TEST_NODE === 'other'

/** A cluster with the connections and relays of its tests. */
export class Scene {
  readonly cluster: Cluster
  readonly #connections: Connection[] = []
  readonly #relays: Relay[] = []
  #queues = 0

  static async start(options?: ClusterOptions): Promise<Scene> {
    return new Scene(await startCluster({ ...(isFarAway && { brokers: 2 }), ...options }))
  }

  private constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  connect(options: Partial<ConnectOptions> = {}): Connection {
    const urls = isFarAway ? this.cluster.urls.slice(0, 1) : this.cluster.urls
    const connection = connect({ urls, timeoutMs: PATIENTLY.withinMs, stream, ...options })
    this.#connections.push(connection)
    return connection
  }

  /** Creates a queue in which no lock ends by itself, and a failed job comes again at once. */
  async createQueue(name: string, options: QueueOptions = {}): Promise<void> {
    await this.cluster.createQueue(name, { lockMs: HOUR_MS, backoff: 'off', ...options })
  }

  /** Does the same under a new name, and resolves with that. */
  async newQueue(options: QueueOptions = {}): Promise<string> {
    const name = `queue-${++this.#queues}`
    await this.createQueue(name, options)
    if (!isFarAway || (options.partitions ?? 1) > 1 || 'topic' in options) return name
    const { headers } = await fetch(
      `${this.cluster.urls[0]}/api/v1/storage/records/${name}.scheduled?ticket=new`,
      {
        method: 'POST',
        headers: { 'content-type': 'application/x-ndjson' },
        body: '',
      },
    )
    return headers.has('x-leader-id') ? name : this.newQueue(options)
  }

  /** Resolves with the values of the unfinished jobs, in their order. */
  async valuesIn(queue: string): Promise<any[]> {
    return (await this.cluster.jobs(queue)).map(({ value }) => value)
  }

  async relay(): Promise<Relay> {
    const relay = await Relay.to(this.cluster.urls[0]!)
    this.#relays.push(relay)
    return relay
  }

  /** Ends what a test has begun. */
  async clear(): Promise<void> {
    for (const relay of this.#relays) relay.fate = () => 'pass'
    await Promise.all(this.#connections.splice(0).map(connection => connection.close({ graceMs: 0 })))
    for (const relay of this.#relays.splice(0)) relay.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.clear()
    await this.cluster.stop()
  }
}

export type Exchange = { readonly path: string; readonly body: string; answer?: string }

/** True if its answer says that a job or an event is stored. */
export function isWritten({ answer = '' }: Exchange): boolean {
  return /"offset"|"results":\[\{"id"/.test(answer)
}

/** Stands before a node, and sees all requests: it upgrades no connection. It may drop them, or their answers, or keep an answer back for ever. */
export class Relay {
  readonly seen: Exchange[] = []
  /** Asked before a request is passed on, and again when its answer is there. */
  fate: (exchange: Exchange) => 'pass' | 'drop' | 'hold' = () => 'pass'
  /** The node that requests go to. */
  target: string
  readonly #server: Server

  static async to(target: string): Promise<Relay> {
    const relay = new Relay(target)
    await once(relay.#server.listen(0, '127.0.0.1'), 'listening')
    return relay
  }

  private constructor(target: string) {
    this.target = target
    this.#server = createServer(async (asked, reply) => {
      const exchange: Exchange = { path: asked.url!, body: await text(asked).catch(() => '') }
      const passes = (): boolean => {
        const fate = this.fate(exchange)
        if (fate === 'drop') reply.destroy()
        return fate === 'pass'
      }
      this.seen.push(exchange)
      if (reply.destroyed || !passes()) return
      const { method, headers } = asked
      const passed = request(
        `${this.target}${asked.url}`,
        { method, headers, agent: false },
        async answer => {
          exchange.answer = await text(answer).catch(() => '')
          if (passes()) reply.writeHead(answer.statusCode!, answer.headers).end(exchange.answer)
        },
      )
      passed.on('error', () => reply.destroy()).end(exchange.body)
      reply.on('close', () => passed.destroy())
    })
    this.#server.on('upgrade', (_, socket) => socket.on('error', () => {}).end('HTTP/1.1 400 No\r\n\r\n'))
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Returns the bodies of the requests whose path ends so. */
  bodiesOf(end: string): any[] {
    return this.seen.filter(({ path }) => path.endsWith(end)).map(({ body }) => JSON.parse(body))
  }

  /** Does this once, to the first exchange that is meant. */
  once(fate: 'drop' | 'hold', isMeant: (exchange: Exchange) => boolean): void {
    this.fate = exchange => {
      if (!isMeant(exchange)) return 'pass'
      this.fate = () => 'pass'
      return fate
    }
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }
}

export function failureOf(promise: Promise<unknown>): Promise<QueueError> {
  return promise.then(
    () => Promise.reject(new Error('it has not failed')),
    error => error,
  )
}

/** Never resolves. Rejects with the reason of the signal. */
export function untilAborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
}

export const QUIETLY = { onError: () => {} }
