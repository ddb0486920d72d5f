import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { UnsentResponses } from './unsent-responses.ts'
import { WaitingLine } from './waiting-line.ts'

/** A wake may be lost, and a leader that is missing sends none. */
const POLL_MS = 1_000

/** Lets the workers at this node wait for the jobs of their queues. */
export class Receiver {
  readonly unsent = new UnsentResponses()
  readonly #broker: Broker
  /** The waits of a busy queue end within a moment. */
  readonly #waitClock: Pick<Clock, 'monotonic' | 'timer'>
  /** By queue. */
  readonly #lines = new Map<string, WaitingLine>()
  readonly #watchers = new Set<() => void>()
  #isWatching = false
  #isStopped = false

  constructor(broker: Broker) {
    const { clock, timeouts } = broker
    this.#broker = broker
    this.#waitClock = {
      monotonic: () => clock.monotonic(),
      timer: (ms, callback) => timeouts.timer(ms, callback),
    }
    broker.peers.serve(messages.wakeWorkers, async ({ queue }) => {
      this.#lines.get(queue)?.wake()
      return {}
    })
  }

  /** Called when a leader has work for the workers that wait at a node. */
  wakeAt(brokerId: number, queue: string): void {
    if (brokerId === this.#broker.clusterView.brokerId) this.#lines.get(queue)?.wake()
    else void this.#broker.peerClient.ask(brokerId, messages.wakeWorkers, { queue })
  }

  /** Ends all waits, as if their time were over. */
  stop(): void {
    this.#isStopped = true
    for (const line of this.#lines.values()) line.wake()
    for (const watcher of this.#watchers) watcher()
  }

  /** Calls back once a second, until the returned function is called. All share one timer, or a thousand idle queues would keep the node awake. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    if (!this.#isWatching) this.#watchLater()
    return () => void this.#watchers.delete(watcher)
  }

  #watchLater(): void {
    this.#isWatching = this.#watchers.size > 0 && !this.#isStopped
    if (!this.#isWatching) return
    this.#broker.timeouts.timer(POLL_MS, () => {
      for (const watcher of this.#watchers) watcher()
      this.#watchLater()
    })
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Looks for jobs until `look` resolves with some, and waits in the lines of the queues between two looks. Null: the time is over. */
  lookUntil<Jobs>(
    queues: readonly string[],
    { waitMs, left }: { readonly waitMs: number; readonly left: EndSignal },
    look: (leftMs: number) => Promise<Jobs | null>,
  ): Promise<Jobs | null> {
    const { clock } = this.#broker
    const end = clock.monotonic() + waitMs
    const leftMs = (): number =>
      this.#isStopped || left.aborted ? 0 : Math.max(0, Math.floor(end - clock.monotonic()))
    return this.#inLines(queues, async lines => {
      const countWakes = (): number => lines.reduce((sum, { wakes }) => sum + wakes, 0)
      for (;;) {
        const wakes = countWakes()
        const jobs = await look(leftMs())
        if (jobs !== null || leftMs() === 0) return jobs
        await (countWakes() === wakes ? WaitingLine.wait(lines, leftMs(), POLL_MS, left) : nextTurn(clock))
        if (left.aborted) return null
      }
    })
  }

  async #inLines<T>(
    queues: readonly string[],
    work: (lines: readonly WaitingLine[]) => Promise<T>,
  ): Promise<T> {
    const lines = queues.map(name => {
      const line = this.#lines.get(name) ?? new WaitingLine(this.#waitClock)
      this.#lines.set(name, line)
      line.users += 1
      return line
    })
    try {
      return await work(lines)
    } finally {
      lines.forEach((line, i) => {
        line.users -= 1
        if (line.users === 0) this.#lines.delete(queues[i]!)
        else line.wakeNext()
      })
    }
  }
}
