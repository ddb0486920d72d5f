import { Histogram, LATENCY_BOUNDS_MS } from '../../shared/base/histogram.ts'
import type { Clock, Timer } from '../../shared/io/clock.ts'

type Write = { readonly begunAt: number; readonly begunAwakeMs: number }

/** Number of times that a write is looked at before it counts as slow. */
const LOOKS = 8

/**
 * Watches how long the writes of the log take. The disk counts as slow once a write has taken `slowMs`, until another write
 * takes less.
 *
 * While this process stands still (other processes use the cores, or the machine was stopped), it does not hear that a write has
 * ended. That is not the disk's fault, so a gap in which this watch did not run counts as two of its intervals at most.
 */
export class DiskWatch {
  readonly #clock: Clock
  readonly #slowMs: number
  readonly #lookMs: number
  readonly #onSlow: () => void
  /** Writes that are under way, oldest first. */
  readonly #writes: Write[] = []
  #awakeMs = 0
  #awakeAt = 0
  #timer: Timer | null = null
  #slow = false
  /** Time from the request for a write until it is durable, including the wait for earlier ones. */
  readonly writeMs = new Histogram(LATENCY_BOUNDS_MS)

  constructor(clock: Clock, slowMs: number, onSlow: () => void) {
    this.#clock = clock
    this.#slowMs = slowMs
    this.#lookMs = slowMs / LOOKS
    this.#onSlow = onSlow
  }

  get isSlow(): boolean {
    return this.#slow
  }

  /** Time that the oldest write has been under way; 0: none is. */
  get oldestMs(): number {
    const oldest = this.#writes[0]
    return oldest === undefined ? 0 : this.#clock.monotonic() - oldest.begunAt
  }

  begin(): void {
    this.#awake()
    this.#writes.push({ begunAt: this.#awakeAt, begunAwakeMs: this.#awakeMs })
    if (this.#timer === null) this.#arm()
  }

  /** Writes end in the order in which they began. */
  end(): void {
    this.#awake()
    const { begunAt, begunAwakeMs } = this.#writes.shift()!
    this.writeMs.observe(this.#awakeAt - begunAt)
    if (this.#awakeMs - begunAwakeMs < this.#slowMs) this.#slow = false
    else this.#found()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #awake(): void {
    const now = this.#clock.monotonic()
    this.#awakeMs += Math.min(now - this.#awakeAt, 2 * this.#lookMs)
    this.#awakeAt = now
  }

  #arm(): void {
    this.#timer = this.#clock.timer(this.#lookMs, () => this.#look())
  }

  /** Looks at the oldest write that is under way: one timer serves all writes. */
  #look(): void {
    this.#timer = null
    this.#awake()
    const oldest = this.#writes[0]
    if (oldest === undefined) return
    if (this.#awakeMs - oldest.begunAwakeMs >= this.#slowMs) this.#found()
    this.#arm()
  }

  #found(): void {
    if (this.#slow) return
    this.#slow = true
    this.#onSlow()
  }
}
