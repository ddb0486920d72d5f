import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { dmq } from './cli.ts'
import type { Hosts } from './hosts.ts'
import { type Answer, ask } from './http.ts'
import { Links } from './links.ts'
import { answers, type NodeKind, NodeProcess, type ServiceEntry } from './node-process.ts'
import { freePorts } from './ports.ts'
import { TIMEOUT_FACTOR } from './timeouts.ts'
import { until } from './until.ts'

/**
 * A node that gets no core for seconds has not failed, and must not be taken for dead. Tests of failures that only silence shows pass
 * shorter timeouts: the last flag counts. Closed connections are noticed as quickly as ever.
 */
const PATIENT = ['--election-timeout-ms', '5000', '--session-timeout-ms', '60000']

export type ClusterOptions = {
  metadata: number
  storage: number
  /** Racks of the storage nodes, in turn; after the last one the first comes again. */
  racks?: readonly string[]
  /** The metadata node that all storage nodes are paired with. */
  pair?: number
  args?: readonly string[]
  /** True: nodes take silence for a failure as soon as they do for users, and commits time out as soon. */
  hasDefaultTimeouts?: boolean
  /** True: each metadata node reaches the others over {@link Cluster.links}. Clients reach them directly. */
  hasLinks?: boolean
  /** A network with a host for each metadata node. */
  hosts?: Hosts | null
  /** Variables of all nodes, such as secrets. */
  env?: NodeJS.ProcessEnv
  /** Name of this machine. */
  host?: string
  /** Folder for all data; by default a temporary one. */
  home?: string
}

/** A cluster of real processes on free ports. Dispose of it to end all processes and delete the data. */
export class Cluster {
  readonly home: string
  readonly metadata: NodeProcess[] = []
  readonly storage: NodeProcess[] = []
  readonly links = new Links()
  readonly #args: readonly string[]
  readonly #timeoutFactor: string

  static async start(options: ClusterOptions): Promise<Cluster> {
    return (await Cluster.prepare(options)).startAll()
  }

  /** `release`: as for {@link NodeProcess.start}. */
  async startAll(release?: string): Promise<this> {
    try {
      for (const node of this.all) node.start(release)
      await this.ready()
      return this
    } catch (error) {
      await this[Symbol.asyncDispose]()
      throw error
    }
  }

  /** Prepares everything except the processes. */
  static async prepare(options: ClusterOptions): Promise<Cluster> {
    const { home = mkdtempSync(join(tmpdir(), 'dmq-')), args = [], hosts } = options
    mkdirSync(home, { recursive: true })
    const cluster = options.hasDefaultTimeouts
      ? new Cluster(home, args, '1')
      : new Cluster(home, [...PATIENT, ...args], TIMEOUT_FACTOR)
    const { metadata, storage } = await entriesOf(options)
    const services = cluster.#writeServices('services', metadata, storage)

    for (const [i, entry] of metadata.entries()) {
      const known = options.hasLinks
        ? cluster.#writeServices(
            `services-${entry.id}`,
            await cluster.links.from(entry.id, metadata),
            storage,
          )
        : services
      const node = cluster.#add('metadata', entry, [...known, ...cluster.#args])
      if (hosts) node.runtime = hosts.on(i, node.runtime)
    }
    for (const entry of storage) cluster.#add('storage', entry, [...services, ...cluster.#args])
    for (const node of cluster.all) node.env = { ...(hosts && { DMQ_INSECURE: 'true' }), ...options.env }
    return cluster
  }

  private constructor(home: string, args: readonly string[], timeoutFactor: string) {
    this.home = home
    this.#args = args
    this.#timeoutFactor = timeoutFactor
  }

  /** Writes a file that lists nodes. Returns the arguments that name it. `storage` left out: the file has no such list. */
  #writeServices(
    name: string,
    metadata: readonly ServiceEntry[],
    storage?: readonly ServiceEntry[],
  ): string[] {
    const file = join(this.home, `${name}.json`)
    const services = { 'metadata-services': metadata, 'storage-services': storage }
    writeFileSync(file, JSON.stringify({ services }))
    return ['--services', file]
  }

  #add(kind: NodeKind, entry: ServiceEntry, args: readonly string[]): NodeProcess {
    const node = new NodeProcess(kind, entry, this.home, args)
    node.timeoutFactor = this.#timeoutFactor
    this[kind].push(node)
    return node
  }

  get all(): NodeProcess[] {
    return [...this.metadata, ...this.storage]
  }

  /** Waits until every running node says that it is ready. */
  async ready(): Promise<void> {
    for (const node of this.all.filter(({ running }) => running)) await answers(node, '/health/ready')
  }

  /** Returns the current controller, according to a majority of the running nodes. */
  async controller(): Promise<NodeProcess> {
    return until('a controller that answers as one', async () => {
      for (const node of this.metadata.filter(({ running }) => running)) {
        const { status, body } = await ask('GET', `${node.url}/api/v1/metadata/controller`)
        if (status !== 200 || body.nodeState !== 'LEADER') continue
        if ((await ask('GET', `${node.url}/health/ready`)).status === 200) return node
      }
      return null
    })
  }

  /** Sends a write to the controller. Tries again only while the write was certainly not done (503, or no connection). */
  async write(method: string, path: string, body?: unknown): Promise<Answer> {
    return until(`${method} ${path} is answered`, async () => {
      for (const node of this.metadata) {
        const answer = await ask(method, `${node.url}/api/v1/metadata${path}`, body)
        if (answer.status !== 0 && answer.status !== 503) return answer
      }
      return null
    })
  }

  readAt(node: NodeProcess, path: string): Promise<Answer> {
    return ask('GET', `${node.url}/api/v1/metadata${path}`)
  }

  /** Sends a read to any node that answers it. */
  async read(path: string): Promise<Answer> {
    return until(`GET ${path} is answered`, async () => {
      for (const node of this.metadata.filter(({ running }) => running)) {
        const answer = await this.readAt(node, path)
        if (answer.status === 200) return answer
      }
      return null
    })
  }

  /** Starts one more metadata node, empty, that knows of the others from a file of its own. It is no member yet. */
  async addMetadataNode(id: number, args: readonly string[] = []): Promise<NodeProcess> {
    const [port] = await freePorts(1)
    const entry = { id, host: 'localhost', port: port! }
    const services = this.#writeServices(`services-${id}`, [...this.metadata.map(node => node.entry), entry])
    const node = this.#add('metadata', entry, [...services, ...PATIENT, ...args])
    node.start()
    await answers(node, '/health/live')
    return node
  }

  /** Starts one more storage node, empty, from a file of its own, with the options of the others. */
  async addStorageNode(id: number, rack?: string): Promise<NodeProcess> {
    const [port] = await freePorts(1)
    const entry = { id, host: 'localhost', port: port!, ...(rack === undefined ? {} : { rack }) }
    const metadata = this.metadata.map(node => node.entry)
    const services = this.#writeServices(`services-${id}`, metadata, [entry])
    const node = this.#add('storage', entry, [...services, ...this.#args])
    node.start()
    await this.ready()
    return node
  }

  /** Runs a command of the CLI against the running metadata nodes; returns what it prints. */
  dmq(...args: string[]): Promise<string> {
    const running = this.metadata.filter(node => node.running)
    return dmq(
      running.map(({ url }) => url),
      ...args,
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.all) if (node.running) node.wake()
    await Promise.all(this.all.map(node => node.end('SIGKILL')))
    this.links.close()
    rmSync(this.home, { recursive: true, force: true })
  }
}

/** Gives each node its id and its address. */
async function entriesOf(options: ClusterOptions): Promise<Record<NodeKind, ServiceEntry[]>> {
  const { racks = [], pair, hosts, host = 'localhost' } = options
  const [metadata, storage] = [await freePorts(options.metadata), await freePorts(options.storage)]
  return {
    metadata: metadata.map((port, i) => ({ id: 1 + i, host: hosts?.addresses[i] ?? host, port })),
    storage: storage.map((port, i) => ({
      id: 101 + i,
      host,
      port,
      ...(racks.length === 0 ? {} : { rack: racks[i % racks.length]! }),
      ...(pair === undefined ? {} : { pairedMetadataServiceId: pair }),
    })),
  }
}
