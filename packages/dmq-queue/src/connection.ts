import { BULLMQ_DELIVERIES } from 'dmq-wire/base/bullmq-names'
import { requireNode } from 'dmq-wire/base/node-version'
import { QUEUES_MAX } from 'dmq-wire/rest/job-limits'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { checked, checkedName, shown } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { placeOf } from './events.ts'
import { JobCalls } from './jobs/job-calls.ts'
import { StatusClient } from './jobs/status-client.ts'
import { Nodes } from './nodes.ts'
import { JobQueue, type Shared } from './queue.ts'
import { createQueue } from './queue-control.ts'
import type { Sender } from './sender.ts'
import type {
  BatchHandler,
  BatchOptions,
  Connection,
  ConnectOptions,
  Handler,
  Queue,
  QueueOptions,
  QueueSettings,
  StopOptions,
  Worker,
  WorkOptions,
} from './types.ts'
import { durationOf } from './when.ts'
import { type Batching, QueueWorker } from './worker.ts'

const BATCH = { size: 100, waitMsMax: 3_600_000 }

/** What the queues of one `connect` share. */
export class ClusterConnection implements Connection, Shared {
  readonly nodes: Nodes
  readonly #workers = new Set<Worker>()
  readonly #senders = new Map<string, Sender>()
  readonly #tracked = new Map<string, StatusClient>()
  #isClosing = false
  #isClosed = false

  constructor(options: ConnectOptions) {
    requireNode('dmq-queue', process.versions)
    this.nodes = new Nodes(checked('connect', options))
  }

  queue<Value, Result>(name: string, options: QueueOptions<Value> = {}): Queue<Value, Result> {
    return new JobQueue<Value, Result>(
      this,
      checkedName('the name of the queue', name),
      checked('queue', options),
    )
  }

  async createQueue<Value, Result>(
    name: string,
    settings: QueueSettings & QueueOptions<Value> = {},
  ): Promise<Queue<Value, Result>> {
    const { parse, format, lossyJson, from, ...rest } = checked('createQueue', settings)
    // The cluster would take these attempts for the sign of BullMQ.
    const mark = rest.attempts === BULLMQ_DELIVERIES && { isBullmq: false }
    const body = {
      name: checkedName('the name of the queue', name),
      ...rest,
      ...mark,
      ...(from && { from: placeOf(from) }),
    }
    this.requireOpen('send')
    const { topic } = await createQueue(this.nodes, body as CreateQueueBody)
    return this.queue(name, { parse, format, lossyJson, topic })
  }

  work<Value, Result>(
    queues: readonly Queue<Value, Result>[],
    handler: Handler<Value, Result>,
    options: WorkOptions<Value> = {},
  ): Worker {
    return this.#start(this.#checkedQueues(queues), checkedHandler(handler), checked('work', options))
  }

  workBatch<Value, Result>(
    queue: Queue<Value, Result>,
    given: BatchHandler<Value, Result>,
    options: BatchOptions<Value>,
  ): Worker {
    const { size = BATCH.size, wait = 0, ...others } = checked('workBatch', options)
    const waitMs = durationOf('wait', wait)
    if (waitMs > BATCH.waitMsMax) throw invalid(`wait is ${shown(wait)}; expected an hour at most`)
    const handler = checkedHandler(given) as BatchHandler<Value>
    return this.#start(this.#checkedQueues([queue]), { handler, size, waitMs }, others)
  }

  #start<Value, Result>(
    queues: readonly JobQueue<Value, Result>[],
    handler: Handler<Value> | Batching<Value>,
    options: WorkOptions<Value>,
  ): Worker {
    this.requireOpen('work')
    const worker = new QueueWorker(
      { nodes: this.nodes, queues, handler, callsOf: queue => this.tracked(queue).calls },
      options,
    )
    this.#workers.add(worker)
    void worker.stopped.then(() => this.#workers.delete(worker))
    return worker
  }

  #checkedQueues<Value, Result>(queues: readonly Queue<Value, Result>[]): readonly JobQueue<Value, Result>[] {
    const isOwn = (queue: unknown): boolean => queue instanceof JobQueue && queue.shared === this
    if (!Array.isArray(queues) || queues.length === 0 || queues.length > QUEUES_MAX || !queues.every(isOwn))
      throw invalid(
        `work takes 1 to ${QUEUES_MAX} queues of its connection, the most urgent first: work([dmq.queue('urgent'), dmq.queue('bulk')], handler)`,
      )
    const twice = queues.find(({ name }, i) => queues.findIndex(other => other.name === name) < i)
    if (twice !== undefined) throw invalid(`the queue ${twice.name} is given twice; give each once`)
    return queues
  }

  sender(name: string, make: () => Sender): Sender {
    const sender = this.#senders.get(name) ?? make()
    this.#senders.set(name, sender)
    return sender
  }

  tracked(queue: string): StatusClient {
    const known = this.#tracked.get(queue)
    if (known !== undefined) return known
    const tracked = new StatusClient(new JobCalls(this.nodes, queue))
    this.#tracked.set(queue, tracked)
    this.#senders.set(`tracked ${queue}`, tracked.calls.sender)
    return tracked
  }

  /** Handlers may still send while their workers stop. */
  requireOpen(to: 'send' | 'work'): void {
    if (to === 'send' ? this.#isClosed : this.#isClosing)
      throw new QueueError('CLOSED', 'the connection is closed; call connect again')
  }

  async close(options: StopOptions = {}): Promise<void> {
    this.#isClosing = true
    await Promise.all(Array.from(this.#workers, worker => worker.stop(options)))
    this.#isClosed = true
    for (const tracked of this.#tracked.values()) tracked.close()
    await Promise.all(this.#senders.values().map(sender => sender.draining))
    await Promise.allSettled(this.#tracked.values().flatMap(({ calls }) => calls.applying))
    this.nodes.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function checkedHandler<Given>(handler: Given): Given {
  if (typeof handler === 'function') return handler
  throw invalid(`the handler is ${shown(handler)}; expected a function`)
}
