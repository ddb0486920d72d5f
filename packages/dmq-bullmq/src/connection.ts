import type { ConnectOptions } from '../../dmq-queue/src/index.ts'
import { Nodes } from '../../dmq-queue/src/internal.ts'
import { SharedQueue } from './shared-queue.ts'
import type { NewQueueSettings } from './types.ts'

export type Use = { readonly queue: SharedQueue; readonly end: () => void }

/** What the backends of one factory share. Its sockets close with the last of them. */
export class Connection {
  readonly #newNodes: () => Nodes
  readonly #settings: NewQueueSettings
  readonly #queues = new Map<string, { readonly queue: SharedQueue; users: number }>()
  #nodes: Nodes

  /** Throws for wrong options. No socket is opened yet. */
  constructor(options: ConnectOptions, settings: NewQueueSettings, failsAtOnce: boolean) {
    this.#newNodes = () => new Nodes(options, failsAtOnce)
    this.#nodes = this.#newNodes()
    this.#settings = settings
  }

  use(name: string, db: number): Use {
    const key = `${db} ${name}`
    const used = this.#queues.get(key) ?? {
      queue: new SharedQueue(this.#nodes, name, db, this.#settings),
      users: 0,
    }
    this.#queues.set(key, used)
    used.users += 1
    const end = (): void => {
      if (--used.users === 0) this.#queues.delete(key)
      if (this.#queues.size > 0) return
      this.#nodes.close()
      this.#nodes = this.#newNodes()
    }
    return { queue: used.queue, end }
  }
}
