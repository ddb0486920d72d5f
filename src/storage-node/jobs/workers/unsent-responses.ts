import type { EndSignal } from '../../../shared/base/end-signal.ts'

/** A stream gets no more jobs while it has not read so much. */
const OF_STREAM = 8 * 1024 * 1024
/** The size of a response is known only when its jobs are locked. So a stream has only this many of one queue in the making. */
const IN_THE_MAKING_MAX = 4
/** A request that waits at a queue is in the making all the time. More wait without that, and ask again when they are woken. */
const WAITING_MAX = 8
/** Beyond `tight`, a queue gives single jobs, and only to connections that have read everything. Beyond `full` it gives none. */
const OF_QUEUE = { tight: 32 * 1024 * 1024, full: 256 * 1024 * 1024 }

type Queues = readonly { readonly group: string }[]

/** The jobs in responses that their clients have not read. It bounds their memory, so that a client which does not read stops only itself. */
export class UnsentResponses {
  /** Bytes, by the name of a group and by a stream. */
  readonly #bytes = new Map<string | object, number>()
  readonly #inTheMaking = new WeakMap<object, Map<string, number>>()

  readonly #waiting = new WeakMap<object, Map<string, number>>()

  /** Notes that a request of a stream begins to wait at a queue (1), or is done with that (-1). Returns false if it may not. */
  waiting(group: string, stream: object, change: 1 | -1): boolean {
    const counts = this.#waiting.get(stream) ?? new Map<string, number>()
    const count = (counts.get(group) ?? 0) + change
    if (count <= WAITING_MAX) this.#waiting.set(stream, counts.set(group, count))
    return count <= WAITING_MAX
  }

  /** Notes that a request of a stream begins to lock jobs (1), or is done with that (-1). */
  making(queues: Queues, stream: object, change: 1 | -1): void {
    const counts = this.#inTheMaking.get(stream) ?? new Map<string, number>()
    this.#inTheMaking.set(stream, counts)
    for (const { group } of queues) counts.set(group, (counts.get(group) ?? 0) + change)
  }

  /** Counts a response until `over` aborts. `stream` is left out for a plain request: that has its connection to itself. */
  add(group: string, stream: object | undefined, bytes: number, over: EndSignal): void {
    if (over.aborted || bytes === 0) return
    const count = (more: number): void => {
      this.#count(group, more)
      if (stream !== undefined) this.#count(stream, more)
    }
    count(bytes)
    over.addEventListener('abort', () => count(-bytes))
  }

  #count(owner: string | object, more: number): void {
    const sum = (this.#bytes.get(owner) ?? 0) + more
    if (sum === 0) this.#bytes.delete(owner)
    else this.#bytes.set(owner, sum)
  }

  /** Returns how many jobs a request for these queues may get now, of the `max` that it wants. */
  jobsFor(queues: Queues, stream: object | undefined, max: number): number {
    const making = stream && this.#inTheMaking.get(stream)
    if (making && queues.some(({ group }) => (making.get(group) ?? 0) >= IN_THE_MAKING_MAX)) return 0
    if (this.#bytes.size === 0) return max
    const own = stream === undefined ? 0 : (this.#bytes.get(stream) ?? 0)
    const most = Math.max(...queues.map(({ group }) => this.#bytes.get(group) ?? 0))
    if (own >= OF_STREAM || most >= OF_QUEUE.full) return 0
    if (most < OF_QUEUE.tight) return max
    return own === 0 ? 1 : 0
  }
}
