import { Calls } from './calls.ts'
import type { Call, Reply } from './clusters.ts'
import { ProcessCalls } from './process-calls.ts'
import type { ClusterOptions } from './types.ts'

type Methods = Record<string, ((...args: readonly unknown[]) => unknown) | undefined>

/** Set when each node runs in a process of its own, and not in this thread. */
const hasProcesses = process.env.DMQ_TEST_PROCESSES === '1'

/** The clusters of one client, in the thread where they run. */
export class Host {
  readonly #clusters = new Map<number, Promise<Calls | ProcessCalls>>()

  get isIdle(): boolean {
    return this.#clusters.size === 0
  }

  async answer({ id, cluster, name, args }: Call): Promise<Reply> {
    try {
      return { id, value: await this.#do(cluster, name, args) }
    } catch (error) {
      return { id, error: (error as Error).message }
    }
  }

  async #do(cluster: number, name: Call['name'], args: readonly unknown[]): Promise<unknown> {
    if (name === 'start') {
      const options = args[0] as ClusterOptions
      const starting = hasProcesses ? ProcessCalls.start(options) : Calls.start(options)
      this.#clusters.set(cluster, starting)
      // A cluster that did not start is not there.
      await starting.catch(error => {
        this.#clusters.delete(cluster)
        throw error
      })
      return null
    }

    const calls = await this.#clusters.get(cluster)
    if (calls === undefined) throw new Error('the cluster is stopped')
    if (name === 'stop') this.#clusters.delete(cluster)

    const methods = calls as unknown as Methods
    if (methods[name] === undefined)
      throw new Error(`${name} is done inside nodes: not with DMQ_TEST_PROCESSES=1`)
    return methods[name](...args)
  }

  /** Stops all clusters: the client is gone. */
  async stop(): Promise<void> {
    const all = [...this.#clusters.values()]
    this.#clusters.clear()
    await Promise.allSettled(all.map(async starting => (await starting).stop()))
  }
}
