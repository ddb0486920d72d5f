import type { Store } from '../store/store.ts'
import { WORKERS_MAX } from './idle-workers.ts'
import type { Receiver } from './receiver.ts'

/** A worker that is woken gets its part of the jobs if it asks within this time. */
const ASKS_WITHIN_MS = 1_000

/** The workers of a queue that wait at other nodes. They hold no request here, so they are woken when there are jobs. */
export class RemoteWorkers {
  readonly #store: Store
  readonly #receiver: () => Receiver
  readonly #nodes = new Set<number>()
  readonly #wanted = new Map<string, { readonly max: number; readonly until: number }>()

  constructor(store: Store, receiver: () => Receiver) {
    this.#store = store
    this.#receiver = receiver
  }

  get isAnyWaiting(): boolean {
    return this.#nodes.size > 0
  }

  /** To be called before the worker's request looks for jobs, or one that is added meanwhile would wake nobody. */
  wakeLater(brokerId: number): void {
    this.#nodes.add(brokerId)
  }

  /** Keeps a share of the next jobs for a worker, or those that wait at this node would get them all. */
  wants(worker: string, max: number, until: number): void {
    if (this.#wanted.size < WORKERS_MAX) this.#wanted.set(worker, { max, until })
  }

  forget(worker: string): void {
    this.#wanted.delete(worker)
  }

  /** Returns how many jobs each worker wants. */
  wanted(): number[] {
    if (this.#wanted.size === 0) return []
    const now = this.#store.broker.clock.monotonic()
    for (const [worker, { until }] of this.#wanted) if (until <= now) this.#wanted.delete(worker)
    return Array.from(this.#wanted.values(), ({ max }) => max)
  }

  wake(): void {
    const { broker, queue, target } = this.#store
    if (target !== undefined) for (const brokerId of this.#nodes) this.#receiver().wakeAt(brokerId, queue)
    this.#nodes.clear()
    const until = broker.clock.monotonic() + ASKS_WITHIN_MS
    for (const [worker, one] of this.#wanted)
      if (one.until > until) this.#wanted.set(worker, { ...one, until })
  }
}
