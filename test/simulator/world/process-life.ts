import type { Timeline } from './timeline.ts'

/** Kind of input to a process. Each kind waits in its own queue while the process stands still. */
export type Arrival = 'timer' | 'frame' | 'disk' | 'call' | 'idle'

/** The order in which a real event loop takes up what has piled up: timers, then input, then what was put off. */
const ORDER: readonly Arrival[] = ['timer', 'disk', 'frame', 'call', 'idle']

/**
 * One run of a process, from start to end. Everything that reaches it goes through {@link enter}: a dead process hears
 * nothing, a paused one hears it when it goes on.
 */
export class ProcessLife {
  readonly #reached: () => void
  #alive = true
  #paused = false
  /** Time at which it last went on after a pause. */
  resumedAt = 0
  #held: { kind: Arrival; run: () => void }[] = []
  readonly #onEnd = new Set<() => void>()

  /** `reached` is called whenever something has reached the process. */
  constructor(reached = (): void => {}) {
    this.#reached = reached
  }

  get alive(): boolean {
    return this.#alive
  }

  get paused(): boolean {
    return this.#paused
  }

  enter(kind: Arrival, run: () => void): void {
    if (!this.#alive) return
    if (this.#paused) {
      this.#held.push({ kind, run })
      return
    }
    this.#reached()
    run()
  }

  end(): void {
    if (!this.#alive) return
    this.#alive = false
    this.#held = []
    for (const listener of this.#onEnd) listener()
  }

  /** Calls back when the process is over. Returns a function that cancels this. */
  onEnd(listener: () => void): () => void {
    this.#onEnd.add(listener)
    return () => void this.#onEnd.delete(listener)
  }

  /** Stops the process for `ms`, unless it is paused already. */
  pause(ms: number, timeline: Timeline): void {
    if (this.#paused) return
    this.#paused = true
    timeline.after(ms, () => {
      if (!this.#alive) return
      for (const run of this.#resume(timeline.now)) timeline.after(0, run)
    })
  }

  /** Returns what came meanwhile, in the order in which it is to be taken up, one at a time. */
  #resume(now: number): (() => void)[] {
    this.#paused = false
    this.resumedAt = now
    const held = this.#held
    this.#held = []

    return ORDER.flatMap(kind =>
      held
        .filter(arrival => arrival.kind === kind)
        .map(
          ({ run }) =>
            () =>
              this.enter(kind, run),
        ),
    )
  }
}
