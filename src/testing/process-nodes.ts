import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { hostPort } from 'dmq-wire/base/node-address'
import { HOST } from './free-ports.ts'
import { LogLines } from './log-lines.ts'
import type { Size } from './nodes.ts'
import type { Reach } from './reach.ts'
import { listenerFlags, reachOf } from './reach.ts'

const PROGRAM = join(import.meta.dirname, '..', '..', 'bin', 'dmq.mjs')
export const KEY = 'the key of a cluster inside a test'
const FIRST_CONTROLLER = 1_001
const CONTROLLER_FLAGS = ['--session-timeout-ms', '1000', '--leader-balance-delay-ms', '1000']
const BROKER_FLAGS = [
  ...['--heartbeat-interval-ms', '100', '--group-initial-rebalance-delay-ms', '0'],
  ...['--group-heartbeat-interval-ms', '200'],
]

/** Environment variables that nodes inherit. Other variables could set options of the nodes, which the test has not asked for. */
const INHERITED = ['PATH', 'HOME', 'TMPDIR', 'TEMP', 'SystemRoot', 'DMQ_COMPILED', 'NODE_COMPILE_CACHE']

type Node = {
  readonly id: number
  readonly port: number
  readonly args: readonly string[]
  process: ChildProcess | null
  isPaused: boolean
}

/** A controller and brokers, each a process of its own with a folder on the disk. They end with the process that has them. */
export class ProcessNodes {
  readonly #folder: string
  readonly #controllers: readonly Node[]
  readonly #brokers: readonly Node[]
  /** Ports of brokers for Kafka's clients. */
  readonly #kafkaPorts: readonly number[]
  readonly #reach: Reach
  readonly logs = new LogLines()

  /** Starts all nodes. `ports`: one for each controller, and two for each broker. */
  static start(ports: readonly number[], size: Size): ProcessNodes {
    const nodes = new ProcessNodes(ports, size)
    for (const node of nodes.#all) nodes.#run(node)
    return nodes
  }

  private constructor(ports: readonly number[], { brokers, controllers, flags, reach = reachOf({}) }: Size) {
    this.#reach = reach
    this.#folder = mkdtempSync(join(tmpdir(), 'dmq-testing-'))
    this.#kafkaPorts = ports.slice(controllers + brokers)
    const service = (id: number, port: number) => ({ id, host: HOST, port })
    const metadata = ports.slice(0, controllers).map((port, i) => service(FIRST_CONTROLLER + i, port))
    const storage = ports.slice(controllers, controllers + brokers).map((port, i) => service(i + 1, port))
    const services = { 'metadata-services': metadata, 'storage-services': storage }
    const file = join(this.#folder, 'services.json')
    writeFileSync(file, JSON.stringify({ services }))

    const common = ['--services', file, '--log-format', 'story']
    const node = (kind: string, id: number, port: number, args: readonly string[]): Node => {
      const where = ['--node-id', String(id), '--data-dir', join(this.#folder, `${kind}-${id}`)]
      return { id, port, args: [kind, ...where, ...common, ...args], process: null, isPaused: false }
    }
    this.#controllers = metadata.map(({ id, port }) => node('metadata', id, port, CONTROLLER_FLAGS))
    this.#brokers = storage.map(({ id, port }, i) => {
      const more = Object.entries({ ...flags, ...listenerFlags(reach, this.#kafkaPorts[i]!) })
      return node('storage', id, port, [
        ...BROKER_FLAGS,
        ...more.flatMap(([flag, value]) => [`--${flag}`, value]),
      ])
    })
  }

  #run(node: Node): void {
    // The node has a channel to this process, and watches it. So it also ends when this process is killed.
    const child = spawn(process.execPath, [PROGRAM, ...node.args], {
      env: { ...inherited(), CLUSTER_KEY: KEY, DMQ_SUPERVISED: '1' },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    })
    for (const stream of [child.stdout!, child.stderr!])
      createInterface(stream).on('line', line => this.logs.add(line))
    node.process = child
    node.isPaused = false
  }

  /** Throws if a node has ended by itself. */
  assertAlive(): void {
    const ended = this.#all.find(({ process }) => process?.exitCode != null)
    if (ended !== undefined) throw new Error(`node ${ended.id} has ended. ${this.lastLogLines}`)
  }

  get brokerIds(): readonly number[] {
    return this.#brokers.map(({ id }) => id)
  }

  get addresses(): readonly string[] {
    return this.#kafkaPorts.map(port => hostPort(this.#reach.advertisedHost, port))
  }

  /** Address of a metadata node that answers. It knows which one leads. */
  get controllerUrl(): string {
    const awake = this.#controllers.find(({ id }) => this.isAwake(id))
    return `http://${HOST}:${(awake ?? this.#controllers[0]!).port}`
  }

  get controllerUrls(): string[] {
    return this.#controllers.map(({ port }) => `http://${HOST}:${port}`)
  }

  /** Returns whether the node runs, and is not paused. */
  isAwake(id: number): boolean {
    const { process, isPaused } = this.#node(id)
    return process !== null && !isPaused
  }

  get storageUrls(): string[] {
    return this.#brokers.map(({ port }) => `http://${HOST}:${port}`)
  }

  /** Addresses of the REST API, for each broker that answers. */
  get urls(): readonly string[] {
    const awake = this.#brokers.filter(({ id }) => this.isAwake(id))
    return awake.map(({ port }) => `http://${HOST}:${port}`)
  }

  get lastLogLines(): string {
    return this.logs.last
  }

  get #all(): readonly Node[] {
    return [...this.#controllers, ...this.#brokers]
  }

  #node(id: number): Node {
    const node = this.#all.find(one => one.id === id)
    if (node !== undefined) return node
    throw new Error(`there is no broker ${id}; the cluster has ${this.brokerIds.join(', ')}`)
  }

  async kill(id: number): Promise<void> {
    const node = this.#node(id)
    const child = node.process
    if (child === null) throw new Error(`node ${id} is killed already`)
    node.process = null
    await end(child)
  }

  start(id: number): void {
    const node = this.#node(id)
    if (node.process !== null) throw new Error(`node ${id} runs already`)
    this.#run(node)
  }

  /** Pauses a node that runs, or lets it go on. */
  setPaused(id: number, isPaused: boolean): void {
    const node = this.#node(id)
    node.process?.kill(isPaused ? 'SIGSTOP' : 'SIGCONT')
    node.isPaused = isPaused && node.process !== null
  }

  /** Starts every node that does not run, and lets the others go on. */
  wake(): void {
    for (const { id, process } of this.#all) {
      if (process === null) this.start(id)
      else this.setPaused(id, false)
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#all.map(({ process }) => process && end(process)))
    // Windows may hold files for a moment after their process has ended.
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 10 })
  }
}

function inherited(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    INHERITED.flatMap(name => (name in process.env ? [[name, process.env[name]]] : [])),
  )
}

/** Kills a process: nobody needs its data any more. */
async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const over = once(child, 'exit')
  child.kill('SIGKILL')
  await over
}
