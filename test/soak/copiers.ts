import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import type { Cluster } from '../harness/cluster.ts'
import { CONFLUENT } from '../harness/foreign-client.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'
import { endWithUs } from '../harness/server-process.ts'
import { partitionsOf } from './partitions.ts'

/** The group of all copiers. */
export const GROUP = 'copiers'

/** `latest` is compacted. It gets the same numbers as `target`, under few keys. */
export type CopierTopics = Readonly<Record<'source' | 'target' | 'latest', string>>

/** Members of a group that copy records in transactions. Each is a process with an unmodified client, and is started again when it ends. */
export class Copiers {
  /** Offsets that were committed, but are not there. */
  readonly lost: string[] = []
  /** Calls that failed, and processes that ended. The copiers go on from what is committed. */
  readonly failures: string[] = []
  readonly #running = new Map<string, ChildProcess>()

  static async start(cluster: Cluster, count: number, topics: CopierTopics): Promise<Copiers> {
    if (!CONFLUENT.isInstalled()) throw new Error('confluent-kafka is not installed for python3')
    const copiers = new Copiers()
    const servers = await serversOf(cluster)
    for (let i = 0; i < count; i++)
      copiers.#start(`copier-${i}`, [topics.source, topics.target, topics.latest, servers])
    return copiers
  }

  #start(name: string, rest: readonly string[]): void {
    const args = [script('copier.py'), GROUP, name, ...rest]
    const process = spawn('python3', args, { stdio: ['ignore', 'pipe', 'inherit'] })
    endWithUs(process)
    this.#running.set(name, process)

    createInterface(process.stdout).on('line', line => {
      const { lost, failed } = JSON.parse(line) as { lost?: string; failed?: string }
      if (lost !== undefined) this.lost.push(lost)
      if (failed !== undefined) this.failures.push(failed)
    })

    process.once('exit', (code, signal) => {
      if (!this.#running.has(name)) return
      this.failures.push(`${name} ended: ${signal ?? code}`)
      this.#start(name, rest)
    })
  }

  [Symbol.dispose](): void {
    const processes = [...this.#running.values()]
    this.#running.clear()
    for (const process of processes) process.kill('SIGKILL')
  }
}

/** Returns the numbers in a topic that a consumer of committed records sees. */
export async function committedIn(cluster: Cluster, topic: string): Promise<number[]> {
  const { length } = await partitionsOf(cluster, topic)
  const printed = await python('read-committed.py', await serversOf(cluster), topic, `${length}`)
  return printed.trim().split('\n').map(Number)
}

/** Runs a script of this folder. Returns what it prints. */
export async function python(name: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)('python3', [script(name), ...args], { maxBuffer: 2 ** 28 })).stdout
}

export async function serversOf(cluster: Cluster): Promise<string> {
  const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
  return ports.map(port => `localhost:${port}`).join()
}

function script(name: string): string {
  return join(import.meta.dirname, name)
}
