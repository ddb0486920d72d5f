import { checked, checkedName } from './checks.ts'
import { QueueError } from './errors.ts'
import { Nodes } from './nodes.ts'
import { JobQueue, type Shared } from './queue.ts'
import { Sender } from './sender.ts'
import type { Connection, ConnectOptions, Queue, QueueOptions, StopOptions, Worker } from './types.ts'

/** What the queues of one `connect` share. */
export class ClusterConnection implements Connection, Shared {
  readonly nodes: Nodes
  readonly workers = new Set<Worker>()
  readonly #senders = new Map<string, Sender>()
  #isClosing = false
  #isClosed = false

  constructor(options: ConnectOptions) {
    this.nodes = new Nodes(checked('connect', options))
  }

  queue<Value>(name: string, options: QueueOptions<Value> = {}): Queue<Value> {
    return new JobQueue(this, checkedName('the name of the queue', name), checked('queue', options))
  }

  sender(topic: string, ifMissing: string): Sender {
    const sender = this.#senders.get(topic) ?? new Sender(this.nodes, topic, ifMissing)
    this.#senders.set(topic, sender)
    return sender
  }

  /** Handlers may still send while their workers stop. */
  requireOpen(to: 'send' | 'work'): void {
    if (to === 'send' ? this.#isClosed : this.#isClosing)
      throw new QueueError('CLOSED', 'the connection is closed; call connect again')
  }

  async close(options: StopOptions = {}): Promise<void> {
    this.#isClosing = true
    await Promise.all(Array.from(this.workers, worker => worker.stop(options)))
    this.#isClosed = true
    await Promise.all(Array.from(this.#senders.values(), ({ draining }) => draining))
    this.nodes.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
