// A cluster of `dmq/testing` with the clients of one seed, and the history that they write.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../../packages/dmq-bullmq/src/index.ts'
import { type Connection, connect, type Queue } from '../../../packages/dmq-queue/src/index.ts'
import { type Cluster, startCluster } from '../../../src/testing/index.ts'
import { runCommand } from '../../harness/cli.ts'
import type { Event, Job, Refusal, Tick } from '../history.ts'
import { HOUR_MS, QUEUES, type World } from '../world.ts'

/** The queue of a second team, which sends little and has no worker. */
export const NEIGHBOUR = 'other'
export const TIMEOUT_MS = 150_000

/** The laws know what commands print only as a user's script does. */
export type Json = any

/** What a job carries. */
export type Value = { readonly job: string; readonly lot: string }

const USERS = {
  /** It manages one queue of the flows, and not the other. */
  clerk: { manage: ['main'] },
  /** It may only write events. */
  producer: { produce: ['main'] },
}
export type User = keyof typeof USERS | 'admin'

const BALLAST_AT_ONCE = 10_000

export class Scene {
  readonly world: World
  readonly cluster: Cluster
  readonly events: Event[] = []
  /** All that were sent, by their names. */
  readonly jobs = new Map<string, Job>()
  /** What the counts of `main` have of the records that only fill the node. Those are in no history. */
  ballast = 0
  /** `at`: the standstill that it has. */
  backup: { readonly folder: string; readonly at: Tick } | null = null
  /** False once a position has been used before: the queue then gives the job of an event another id. */
  areEventIdsKnown = true
  readonly #folders = new DisposableStack()
  readonly #connections = new Map<string, Connection>()
  readonly #ofBullmq = new Map<string, bullmq.Queue | bullmq.FlowProducer>()
  /** BullMQ's types take each object for one on Redis, unless they are told at each use. */
  readonly #backend: bullmq.BackendFactory<bullmq.RedisQueueBackend>
  #tick = 0
  #leaptMs = 0

  static async start(world: World): Promise<Scene> {
    const cluster = await startCluster({
      brokers: world.brokers,
      ...(world.has.permissions && { security: { users: USERS } }),
      config: {
        'storage.check-job-store': 'true',
        'storage.small-job-steps': `${world.has.smallSteps}`,
        ...(world.room !== null && { 'storage.memory-bytes': '256MiB' }),
      },
    })
    const scene = new Scene(world, cluster)
    try {
      await scene.createQueues()
      await scene.connection().createQueue(NEIGHBOUR)
      if (world.room !== null) await scene.#fill(world.room)
    } catch (error) {
      await scene[Symbol.asyncDispose]()
      throw error
    }
    return scene
  }

  private constructor(world: World, cluster: Cluster) {
    this.world = world
    this.cluster = cluster
    this.#backend = dmqBackend(this.#optionsOf('admin')) as never
  }

  tick(): Tick {
    return ++this.#tick
  }

  /** By the cluster's clock. */
  get now(): number {
    return Date.now() + this.#leaptMs
  }

  async leap(ms: number, endsLocks = false): Promise<void> {
    this.events.push({ type: 'leap', at: this.tick(), ms, endsLocks })
    this.#leaptMs += ms
    await this.cluster.advance(ms, { endLocks: endsLocks })
  }

  /** The jobs that were sent since are forgotten. The new queues need a new folder for their backups. */
  rewound(call: string, to: Tick): void {
    for (const event of this.events)
      if (event.type === 'sent' && event.asked > to) this.jobs.delete(event.job.name)
    this.events.push({ type: 'rewound', at: this.tick(), call, to })
    this.backup = null
  }

  newFolder(): string {
    const folder = mkdtempSync(join(tmpdir(), 'dmq-laws-'))
    return this.#folders.adopt(folder, () => rmSync(folder, { recursive: true }))
  }

  // Clients.

  #optionsOf(user: User) {
    const login = this.world.has.permissions && this.cluster.login(user)
    return { urls: this.cluster.urls, timeoutMs: TIMEOUT_MS, ...login }
  }

  /** `name`: a new one gives a connection that knows nothing yet. */
  connection(user: User = 'admin', name = ''): Connection {
    const connection = this.#connections.get(user + name) ?? connect(this.#optionsOf(user))
    this.#connections.set(user + name, connection)
    return connection
  }

  queue(name: string, user: User = 'admin'): Queue<Value> {
    return this.connection(user).queue(name)
  }

  bullQueue(name: string): bullmq.Queue<Value> {
    return this.#kept(
      name,
      () => new bullmq.Queue(name, { connection: {} }, this.#backend),
    ) as bullmq.Queue<Value>
  }

  get flowProducer(): bullmq.FlowProducer {
    return this.#kept(
      '',
      () => new bullmq.FlowProducer({ connection: {} }, this.#backend),
    ) as bullmq.FlowProducer
  }

  bullWorker(name: string, handler: bullmq.Processor<Value>, concurrency: number): bullmq.Worker<Value> {
    const options = { connection: {}, concurrency, lockDuration: HOUR_MS, maxStalledCount: 100 }
    return new bullmq.Worker(name, handler, options, this.#backend).on('error', () => {})
  }

  #kept(name: string, make: () => bullmq.Queue | bullmq.FlowProducer): bullmq.Queue | bullmq.FlowProducer {
    const one = this.#ofBullmq.get(name) ?? make()
    this.#ofBullmq.set(name, one)
    return one
  }

  /** Runs a command, and resolves with its JSON. Throws its error. */
  async dmq(...args: string[]): Promise<Json> {
    const login = this.world.has.permissions ? this.cluster.login('admin') : null
    const env = {
      DMQ_BOOTSTRAP: this.cluster.restUrl,
      ...(login && { DMQ_USER: login.user, DMQ_PASSWORD: login.password }),
    }
    const { code, out, err } = await runCommand([...args, '--json', '--timeout', `${TIMEOUT_MS}ms`], { env })
    const told = /^\{"error":.*/m.exec(err)?.[0]
    if (told !== undefined) throw Object.assign(new Error(), JSON.parse(told).error)
    if (code !== 0 && out === '') throw Object.assign(new Error(err), { code: `EXIT_${code}` })
    try {
      return JSON.parse(out)
    } catch {
      return out
    }
  }

  /** Reads what the console or Prometheus would. */
  async get(url: string): Promise<Response> {
    const { user, password } = this.world.has.permissions
      ? this.cluster.login('admin')
      : { user: '', password: '' }
    const response = await fetch(
      url,
      user ? { headers: { authorization: `Basic ${btoa(`${user}:${password}`)}` } } : {},
    )
    if (!response.ok) throw new Error(`GET ${url}: ${response.status} ${await response.text()}`)
    return response
  }

  /** A topic that other teams read outlasts its queue, and the next one passes over its events. */
  async createQueues(): Promise<void> {
    const { owner, settings } = this.world
    const { attempts, backoff } = settings
    const usual = { from: 'latest', lockMs: HOUR_MS, backoffMs: HOUR_MS, backoff }
    for (const name of QUEUES) {
      if (owner === 'bullmq') await this.#startApplication(name)
      const own = name === 'main' ? settings : { attempts, partitions: 1 }
      // An operator gives a queue of BullMQ its limits later, and leaves its attempts alone.
      await this.#configure(name, { ...usual, ...own, ...(owner === 'bullmq' && { attempts: undefined }) })
    }
    if (this.world.weight > 1)
      await this.queue('main').setKey(this.world.keys[0]!, { weight: this.world.weight })
  }

  /** A backend creates each queue only once, so this has a new one. */
  async #startApplication(name: string): Promise<void> {
    const queue = new bullmq.Queue(name, { connection: {} }, dmqBackend(this.#optionsOf('admin')) as never)
    await queue.waitUntilReady()
    await queue.close()
  }

  /** Its connection is not the senders', which know nothing of their queue yet. */
  async #configure(name: string, settings: object): Promise<void> {
    await this.connection('admin', 'setup').createQueue(name, settings)
  }

  /** Gives the schedule of `main` delayed records that are due in months. They take the same room as jobs, and are stored far faster. */
  async #fill(room: number): Promise<void> {
    const metrics = await (await this.get(`${this.cluster.urls[0]}/metrics`)).text()
    const count = Number(/^dmq_schedule_room (\d+)/m.exec(metrics)![1]) - room
    const headers = [{ name: 'dmq-delay-ms', value: `${300 * 24 * HOUR_MS}` }]
    for (let stored = 0; stored < count;) {
      const length = Math.min(BALLAST_AT_ONCE, count - stored)
      const lines = Array.from({ length }, (_, i) =>
        JSON.stringify({ key: `b${stored + i}`, value: '0', headers }),
      )
      const request = {
        method: 'POST',
        headers: { 'content-type': 'application/x-ndjson' },
        body: lines.join('\n'),
      }
      const response = await fetch(`${this.cluster.urls[0]}/api/v1/storage/records/main.scheduled`, request)
      const results = (await response.text()).trimEnd().split('\n')
      const refused = results.find(line => line.includes('"error"'))
      if (refused !== undefined) throw new Error(`the node cannot be filled: ${refused}`)
      stored += results.length
    }
    this.ballast = (await this.queue('main').counts()).scheduled!
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(Array.from(this.#ofBullmq.values(), one => one.close()))
    await Promise.all(Array.from(this.#connections.values(), one => one.close({ graceMs: 0 })))
    await this.cluster.stop()
    this.#folders.dispose()
  }
}

export function refusalOf(error: unknown): Refusal {
  const { code, cause, message } = error as { code?: unknown; cause?: { code?: unknown }; message: string }
  return { code: `${code ?? cause?.code ?? 'ERROR'}`, message }
}
