import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { HEAP_FLAGS, withThreads } from '../../src/server/heap-flags.ts'
import { ask } from './http.ts'
import { CLUSTER_KEY, main } from './program.ts'
import { ServerProcess } from './server-process.ts'
import { TIMEOUT_FACTOR } from './timeouts.ts'
import { until } from './until.ts'

export type ServiceEntry = { id: number; host: string; port: number; rack?: string }
export type NodeKind = 'metadata' | 'storage'

/** One node of DMQ as a process, with its data in a folder of `home`. Its public fields count from its next start on. */
export class NodeProcess extends ServerProcess {
  readonly kind: NodeKind
  readonly entry: ServiceEntry
  readonly folder: string
  readonly #args: readonly string[]
  /** Arguments of this node alone. */
  ownArgs: readonly string[] = []
  /** Modules that this node loads first. */
  preloaded: readonly string[] = []
  /** The command that runs Node, with flags for it. */
  runtime: readonly string[] = [process.execPath]
  env: NodeJS.ProcessEnv = {}
  timeoutFactor = TIMEOUT_FACTOR

  constructor(kind: NodeKind, entry: ServiceEntry, home: string, args: readonly string[]) {
    super(`${kind} ${entry.id}`)
    this.kind = kind
    this.entry = entry
    this.folder = join(home, `${kind}-${entry.id}`)
    this.#args = args
  }

  get port(): number {
    return this.entry.port
  }

  get url(): string {
    return `http://${this.entry.host}:${this.port}`
  }

  /** Starts the process. `release`: path of the `dmq` to run, by default that of this tree. */
  start(release = main): void {
    const identity = ['--node-id', String(this.entry.id), '--data-dir', this.folder]
    // The same flags as with `dmq up`. Without them, each process would start itself again with them.
    const flags = [...HEAP_FLAGS, ...this.preloaded.map(module => `--import=${module}`)]
    // Only this tree is compiled for the tests, and a preloaded module can change only the sources.
    const compiled = release === main && this.preloaded.length === 0 ? {} : { DMQ_COMPILED: '0' }

    this.spawn([...this.runtime, ...flags, release, this.kind, ...identity, ...this.#args, ...this.ownArgs], {
      // A node with a channel to this process, which is told so by DMQ_SUPERVISED, also ends when this process is killed.
      env: {
        ...withThreads(process.env),
        CLUSTER_KEY,
        LOG_FORMAT: 'json',
        DMQ_SUPERVISED: '1',
        // As a flag, it would keep older releases from starting.
        DMQ_TIMEOUT_FACTOR: this.timeoutFactor,
        ...compiled,
        ...this.env,
      },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    })
  }

  /** Returns what the process has logged of this event, the newest last. */
  logged(event: string): any[] {
    const lines = this.output.split('\n').filter(line => line.includes(`"event":"${event}"`))
    return lines.map(line => JSON.parse(line))
  }

  /** Replaces the disk by an empty one. The process must not run. */
  wipe(): void {
    rmSync(this.folder, { recursive: true })
  }
}

/** Waits until the node answers this path with 200. Fails at once, with the node's log, if its process has ended. */
export async function answers(node: NodeProcess, path: string): Promise<void> {
  await until(
    () => `${node.name} answers ${path}\n${node.output}`,
    async () => {
      if (!node.running) throw new Error(`${node.name} ended\n${node.output}`)
      return (await ask('GET', `${node.url}${path}`)).status === 200
    },
  )
}
