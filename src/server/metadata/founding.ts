import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { Log } from '../log/logger.ts'

/** Nodes are started one after the other: a node that is missing for less than this is no news. */
const LOOK_MS = 5_000

type Parts = {
  readonly clock: Clock
  readonly log: Log
  /** Returns what this node waits for before it is in a cluster. Null: it is in one. */
  readonly fault: () => string | null
}

/** Tells what keeps a cluster from founding itself, or a node from joining one: each reason once. */
export class FoundingWatch {
  readonly #parts: Parts
  #timer: Timer
  /** Two nodes with the same id take turns, and so do their reasons. */
  readonly #told = new Set<string>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#timer = parts.clock.timer(LOOK_MS, () => this.#look())
  }

  stop(): void {
    this.#timer.cancel()
  }

  #look(): void {
    const { clock, log, fault } = this.#parts
    const text = fault()
    if (text === null) return
    if (!this.#told.has(text)) log('warn', 'founding.waits', text)
    this.#told.add(text)
    this.#timer = clock.timer(LOOK_MS, () => this.#look())
  }
}
