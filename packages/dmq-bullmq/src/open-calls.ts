import { setImmediate as nextTurn } from 'node:timers/promises'
import { QueueError, throughOutages } from '../../dmq-queue/src/internal.ts'

type Calls = Readonly<Record<string, (...args: never[]) => Promise<unknown>>>

/** The calls of one backend. Those that have begun before its close are finished, and later ones are refused. */
export class OpenCalls {
  readonly #patience: AbortSignal | undefined
  readonly #changes = new Set<Promise<unknown>>()
  #isClosed = false

  /** `patience`: until it aborts, a call begins again after an outage. */
  constructor(patience: AbortSignal | undefined) {
    this.#patience = patience
  }

  /** `areAwaited`: {@link close} waits for them. */
  guard<All extends Calls>(all: All, areAwaited: boolean): All {
    const guarded = Object.entries(all).map(([name, call]) => [
      name,
      (...args: never[]) => this.#run(() => call(...args), areAwaited),
    ])
    return Object.fromEntries(guarded)
  }

  async #run(call: () => Promise<unknown>, isAwaited: boolean): Promise<unknown> {
    // BullMQ tells this error by its message.
    if (this.#isClosed) throw new QueueError('CLOSED', 'Connection is closed.')
    const running = this.#patience === undefined ? call() : throughOutages(call, this.#patience)
    if (!isAwaited) return running
    this.#changes.add(running)
    try {
      return await running
    } finally {
      this.#changes.delete(running)
    }
  }

  async close(): Promise<void> {
    // A call that the program has made just before may still be on its way through BullMQ.
    await nextTurn()
    this.#isClosed = true
    await Promise.allSettled(this.#changes)
  }
}
