import { hostPort, httpUrl } from 'dmq-wire/base/node-address'
import { type MetadataServer, startMetadataServer } from '../server/metadata/metadata-server.ts'
import { type StorageServer, startStorageServer } from '../server/storage/storage-server.ts'
import { ClusterKey } from '../shared/io/cluster-key.ts'
import { MemoryBucket } from '../shared/io/memory-bucket.ts'
import { nodeRandom } from '../shared/io/node-random.ts'
import type { Service } from '../shared/io/services.ts'
import type { Image } from '../shared/metadata/image.ts'
import type { LocalPartition } from '../storage-node/broker/local-partition.ts'
import type { Registry } from '../storage-node/registry/registry.ts'
import { ClusterNode, type Common } from './cluster-node.ts'
import { ExpiryClock } from './expiry-clock.ts'
import { atFreePorts, HOST } from './free-ports.ts'
import type { Gate } from './gate.ts'
import { LogLines } from './log-lines.ts'
import { Network } from './network.ts'
import type { Reach } from './reach.ts'
import { listenerFlags, reachOf } from './reach.ts'
import { PATIENCE_MS, until } from './until.ts'

const FIRST_BROKER = 1
/** First id of a controller. Brokers are 1, 2, 3. */
const FIRST_CONTROLLER = 1_001

const CONTROLLER_FLAGS = { 'leader-balance-delay-ms': '1000', 'session-timeout-ms': '1000' }
/** Short timeouts for a single controller: nobody else votes, so it need not wait. */
const ALONE = { 'election-timeout-ms': '50', 'election-timeout-jitter-ms': '1' }
const BROKER_FLAGS = {
  'heartbeat-interval-ms': '30',
  'group-initial-rebalance-delay-ms': '0',
  'group-heartbeat-interval-ms': '200',
}

/** Options of the command that a node is started with. */
type Flags = Readonly<Record<string, string>>

/** Numbers of nodes, and more options for all brokers. */
export type Size = {
  readonly brokers: number
  readonly controllers: number
  readonly flags: Flags
  readonly reach?: Reach
}

/** A size, more options for all controllers, the racks of brokers, and whether they lack the bucket. */
type Layout = Size & {
  readonly controllerFlags?: Flags
  readonly rackOf?: (brokerId: number) => string
  readonly lacksBucket?: boolean
}

/** All nodes of a cluster, in this process. */
export class Nodes {
  readonly expiryClock = new ExpiryClock()
  readonly logs = new LogLines()
  readonly bucket = new MemoryBucket()
  readonly key = new ClusterKey(nodeRandom.uuid())
  readonly #network = new Network()
  readonly #metadata: readonly ClusterNode<MetadataServer>[]
  readonly #storage: readonly ClusterNode<StorageServer>[]
  /** Ports at which brokers serve Kafka's clients, from their first start on. */
  readonly #ports = new Map<number, number>()
  readonly #layout: Layout
  #known: Image | null = null

  /** Starts all nodes. Resolves when every broker serves. */
  static start(layout: Layout, gate: Gate): Promise<Nodes> {
    return atFreePorts(layout.controllers + layout.brokers, ports => Nodes.#startAt(ports, layout, gate))
  }

  static async #startAt(ports: readonly number[], layout: Layout, gate: Gate): Promise<Nodes> {
    const { controllers } = layout
    const nodes = new Nodes(ports.slice(0, controllers), ports.slice(controllers), gate, layout)
    try {
      await Promise.all(nodes.#metadata.map(node => nodes.#startController(node)))
      // A broker that finds no controller waits before it looks again.
      await nodes.atController(() => true)
      await Promise.all(nodes.#storage.map(node => nodes.#startBroker(node)))
      return nodes
    } catch (error) {
      for (const node of nodes.#all) node.kill()
      throw error
    }
  }

  private constructor(
    metadataPorts: readonly number[],
    storagePorts: readonly number[],
    gate: Gate,
    layout: Layout,
  ) {
    this.#layout = layout
    const metadata = metadataPorts.map((port, i) => service(FIRST_CONTROLLER + i, port))
    const storage = storagePorts.map((port, i) => ({
      ...service(FIRST_BROKER + i, port),
      rack: layout.rackOf?.(FIRST_BROKER + i) ?? null,
    }))
    const common: Common = {
      services: { metadata, storage, electionTimeoutMs: null },
      key: this.key,
      network: this.#network,
      expiryClock: this.expiryClock,
      log: (node, text) => this.logs.add(`${node}: ${text}`),
    }

    this.#metadata = metadata.map(
      self =>
        new ClusterNode('metadata', self, common, (options, setup, parts) =>
          startMetadataServer(options, setup, { ...parts, foundsAtOnce: true }),
        ),
    )
    this.#storage = storage.map(
      self =>
        new ClusterNode('storage', self, common, (options, setup, parts) =>
          startStorageServer(options, setup, {
            ...parts,
            ...(!layout.lacksBucket && { bucket: this.bucket }),
            gate: gate.at(self.id, topicId => this.image.topicById(topicId)?.name),
          }),
        ),
    )
  }

  /** Runs `work` as a part of a broker that the others can reach. */
  atRegistry<T>(work: (registry: Registry) => T): T {
    const node = this.#storage.find(({ isAway }) => !isAway)
    if (node === undefined) throw new Error('the schema registry needs a broker, and none runs')
    return node.run(({ registry }) => work(registry))
  }

  /** Runs `work` as a part of each broker that is alive. */
  atBrokers(work: (server: StorageServer) => void): void {
    for (const node of this.#storage) if (node.server !== null) node.run(work)
  }

  // Brokers.

  get storageUrls(): string[] {
    return this.#storage.map(({ self }) => self.url)
  }

  /** Those of the brokers that the others can reach. */
  get urls(): string[] {
    return this.#storage.flatMap(({ self, isAway }) => (isAway ? [] : self.url))
  }

  get brokerIds(): readonly number[] {
    return this.#storage.map(({ self }) => self.id)
  }

  /** Addresses for Kafka's clients. */
  get addresses(): readonly string[] {
    return this.brokerIds.map(id => hostPort(this.#reach.advertisedHost, this.#ports.get(id)!))
  }

  get #reach(): Reach {
    return this.#layout.reach ?? reachOf({})
  }

  get #all(): readonly ClusterNode<MetadataServer | StorageServer>[] {
    return [...this.#metadata, ...this.#storage]
  }

  #node(id: number): ClusterNode<MetadataServer | StorageServer> {
    const node = this.#all.find(({ self }) => self.id === id)
    if (node !== undefined) return node
    throw new Error(`there is no broker ${id}; the cluster has ${this.brokerIds.join(', ')}`)
  }

  /** Resolves when it serves. */
  async start(id: number): Promise<void> {
    if (this.#node(id).server !== null) throw new Error(`node ${id} runs already`)
    const broker = this.#storage.find(({ self }) => self.id === id)
    if (broker !== undefined) return this.#startBroker(broker)
    return this.#startController(this.#metadata.find(({ self }) => self.id === id)!)
  }

  #startController(node: ClusterNode<MetadataServer>): Promise<void> {
    const election = this.#metadata.length === 1 ? ALONE : {}
    const flags = { ...CONTROLLER_FLAGS, ...election, ...this.#layout.controllerFlags }
    return node.start({ ...flags, 'node-id': String(node.self.id) })
  }

  async #startBroker(node: ClusterNode<StorageServer>): Promise<void> {
    const { id } = node.self
    await node.start({
      ...BROKER_FLAGS,
      ...this.#layout.flags,
      'node-id': String(id),
      ...listenerFlags(this.#reach, this.#ports.get(id) ?? 0),
    })
    this.#ports.set(id, node.server!.listeners[0]!.port)

    await until(
      () => (node.server!.broker.clusterView.serves ? true : null),
      PATIENCE_MS,
      () => `broker ${id} does not serve yet. ${this.lastLogLines}`,
    )
  }

  kill(id: number): void {
    const node = this.#alive(id)
    const { server } = node
    this.#known = this.image
    node.kill()
    // Resigning wakes callers in this process that wait for a record. Otherwise they would wait for ever.
    if ('broker' in server!) server.broker.resign()
  }

  pause(id: number): void {
    this.#alive(id).pause()
  }

  resume(id: number): void {
    this.#alive(id).resume()
  }

  #alive(id: number): ClusterNode<MetadataServer | StorageServer> {
    const node = this.#node(id)
    if (node.server === null) throw new Error(`node ${id} is killed; start it first`)
    return node
  }

  /** Cuts these brokers off from all others. Returns a function that heals the cut. */
  cut(ids: readonly number[]): () => void {
    if (ids.length === 0) throw new Error('cut needs the brokers that the others are not to reach')
    return this.#network.cut(ids.map(id => this.#alive(id).name))
  }

  /** Resolves when every broker takes part. */
  async allActive(): Promise<void> {
    const absent = (): number[] => this.brokerIds.filter(id => !this.image.isActive(id))
    await until(
      () => absent().length === 0 || null,
      PATIENCE_MS,
      () => `brokers ${absent()} are not back yet. ${this.lastLogLines}`,
    )
  }

  /** Resolves when every broker that runs has this version of the metadata. */
  async reached(version: number): Promise<void> {
    await until(
      () => this.running.every(({ broker }) => broker.clusterView.image.version >= version) || null,
      PATIENCE_MS,
      () => `a broker lacks new metadata. ${this.lastLogLines}`,
    )
  }

  /** Lets all paused nodes go on. */
  resumeAll(): void {
    for (const node of this.#all) node.resume()
  }

  async startKilled(): Promise<void> {
    const killed = this.#all.filter(({ server }) => server === null)
    await Promise.all(killed.map(({ self }) => this.start(self.id)))
  }

  /** Brokers that run, and that the others can reach. */
  get running(): readonly StorageServer[] {
    return this.#storage.flatMap(({ server, isAway }) => (server === null || isAway ? [] : server))
  }

  /** The version of the newest metadata that a controller has. */
  get newestVersion(): number {
    return Math.max(0, ...this.#metadata.flatMap(({ server }) => server?.metadata.image.version ?? []))
  }

  /** The newest metadata that a broker has, or had when it was killed. */
  get image(): Image {
    const images = this.#storage.flatMap(({ server }) => server?.broker.clusterView.image ?? [])
    if (this.#known !== null) images.push(this.#known)
    return images.reduce((newest, image) => (image.version > newest.version ? image : newest))
  }

  /**
   * Returns the partition at its leader. Null: it has none now. A new leader counts when it knows all that was committed before: until then it would show
   * less than producers have been told.
   */
  leaderOf(topic: string, partition: number): LocalPartition | null {
    const { image } = this
    const row = image.topic(topic)?.rows[partition]
    const newest = row === undefined ? null : image.partition(row).leader
    for (const { broker } of this.running) {
      // A former leader may not have heard of its successor yet.
      if (newest !== null && newest !== broker.clusterView.brokerId) continue
      const led = broker.led(broker.clusterView.image.topic(topic), partition)
      if (!('refused' in led) && led.hosted.knowsCommitted) return led.hosted
    }
    return null
  }

  /** Asks the controller, and asks again while there is none, or while the answer is null. */
  atController<T>(ask: (controller: MetadataServer) => T | null | Promise<T | null>): Promise<T> {
    return until(
      () => this.#controller?.run(ask) ?? null,
      PATIENCE_MS,
      () => `there is no controller. ${this.lastLogLines}`,
    )
  }

  /** Returns the controller of the newest term. One that was away may not know yet that it has a successor. */
  get #controller(): ClusterNode<MetadataServer> | undefined {
    const termOf = ({ server }: ClusterNode<MetadataServer>): number => server!.consensus.leadership.term
    return this.#metadata
      .filter(({ server, isAway }) => !isAway && server!.controller.dutiesOrNull !== null)
      .sort((a, b) => termOf(b) - termOf(a))[0]
  }

  /** Address of the REST API. With several controllers it may be one that does not lead. */
  get controllerUrl(): string {
    return this.#metadata[0]!.self.url
  }

  get controllerUrls(): string[] {
    return this.#metadata.map(({ self }) => self.url)
  }

  get lastLogLines(): string {
    return this.logs.last
  }

  /** Stops brokers first: they take leave of the controller. */
  async stop(): Promise<void> {
    await Promise.all(this.#storage.map(node => node.stop()))
    await Promise.all(this.#metadata.map(node => node.stop()))
  }
}

function service(id: number, port: number): Service {
  return { id, host: HOST, port, url: httpUrl(HOST, port), rack: null, pairedId: null }
}
