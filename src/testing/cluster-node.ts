import { type Identity, openIdentity } from '../server/identity.ts'
import type { Log } from '../server/log/logger.ts'
import type { NodeSetup } from '../server/node-setup.ts'
import type { Options } from '../server/options/options.ts'
import { readOptions } from '../server/options/read-options.ts'
import type { Server } from '../server/process.ts'
import type { Clock } from '../shared/io/clock.ts'
import type { ClusterKey } from '../shared/io/cluster-key.ts'
import { nodeClock } from '../shared/io/node-clock.ts'
import { nodeRandom } from '../shared/io/node-random.ts'
import type { Service, Services } from '../shared/io/services.ts'
import { nodeSockets } from '../shared/io/sockets.ts'
import type { World } from '../shared/io/world.ts'
import { Life } from './life.ts'
import { asyncDisk, MemoryDisk } from './memory-disk.ts'
import type { Network } from './network.ts'

const DISK_BYTES = 2 ** 40
const SPACE = { diskBytesTotal: DISK_BYTES, diskBytesFree: DISK_BYTES, diskBytesUsed: 0 }

/** Parts that all nodes of a cluster have in common. */
export type Common = {
  readonly services: Services
  readonly key: ClusterKey
  readonly network: Network
  /** Clock by which records, members and transactions grow old. */
  readonly expiryClock: Clock
  /** Tells what happens, and at which node. */
  readonly log: (node: string, text: string) => void
}

type Parts = World & { readonly expiryClock: Clock; readonly fatal: (error: unknown) => void }
type Start<S> = (options: Options, setup: NodeSetup, parts: Parts) => Promise<S>

/** A node that runs in this process, on a disk in memory. It can be killed, and started again on what it had written. */
export class ClusterNode<S extends Server> {
  readonly self: Service
  readonly #kind: Identity['kind']
  readonly #common: Common
  readonly #start: Start<S>
  #disk = new MemoryDisk()
  #running: { readonly life: Life; readonly server: S } | null = null

  constructor(kind: Identity['kind'], self: Service, common: Common, start: Start<S>) {
    this.#kind = kind
    this.self = self
    this.#common = common
    this.#start = start
  }

  /** Null: it was killed. */
  get server(): S | null {
    return this.#running?.server ?? null
  }

  /** Runs `work` as a part of this node, as if a request from outside had started it. */
  run<T>(work: (server: S) => T): T {
    const { life, server } = this.#running!
    return life.run(() => work(server))
  }

  /** `flags`: options of its command, by their names. */
  async start(flags: Readonly<Record<string, string>>): Promise<void> {
    const { name } = this
    const { log, network, expiryClock } = this.#common
    const life = new Life(name, network)
    const { options } = readOptions({ flags, env: {}, file: null })
    const parts: Parts = {
      disk: this.#disk,
      asyncDisk: asyncDisk(this.#disk),
      random: nodeRandom,
      sockets: nodeSockets,
      clock: life.bound(nodeClock),
      expiryClock: life.bound(expiryClock),
      fatal: error => {
        if (!life.isOver) log(name, `has ended: ${error}`)
      },
    }

    try {
      this.#running = { life, server: await life.run(() => this.#start(options, this.#setup(), parts)) }
    } catch (error) {
      life.end()
      throw error
    }
  }

  get name(): string {
    return `${this.#kind} node ${this.self.id}`
  }

  #setup(): NodeSetup {
    const { services, key } = this.#common
    const log: Log = (level, _event, text) => {
      if (level !== 'debug') this.#common.log(this.name, text)
    }
    const folder = `/${this.#kind}-${this.self.id}`
    const identity = openIdentity(this.#disk, nodeRandom, folder, this.#kind, this.self.id)
    const lock = { release: () => {} }
    return { services, self: this.self, key, log, folder, lock, identity, diskSpace: () => SPACE }
  }

  /** Pauses the node, as a signal stops a process. Its connections are silent. */
  pause(): void {
    this.#common.network.pause(this.name)
    this.#running?.life.pause()
  }

  resume(): void {
    this.#common.network.resume(this.name)
    this.#running?.life.resume()
  }

  /** True if the others cannot reach it. */
  get isAway(): boolean {
    return this.server === null || this.#common.network.isAway(this.name)
  }

  /** Kills the node as the kernel kills a process: only what it had written to its disk is left. */
  kill(): void {
    this.#running?.life.end()
    this.#running = null
    this.#common.network.resume(this.name)
    // Later writes of the killed node reach the old disk alone.
    this.#disk = this.#disk.copy()
  }

  async stop(): Promise<void> {
    const running = this.#running
    this.#running = null
    await running?.life.run(() => running.server.stop())
    running?.life.end()
  }
}
