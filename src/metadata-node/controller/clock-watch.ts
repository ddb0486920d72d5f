import type { Clock } from '../../shared/io/clock.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import type { ControllerEvents } from './events.ts'

export type OtherClock = 'metadata node' | 'storage node'

/** A heartbeat may be on its way for a while; the proof of the cluster key allows clocks to differ by five minutes. */
const DIFFERENCE_MS_MAX = 60_000

/** Compares this node's clock with the clocks of other nodes. Reports a clock that is off once, and again only after it was right. */
export class ClockWatch {
  readonly #clock: Clock
  readonly #events: ControllerEvents
  readonly #off = new Set<string>()

  constructor({
    clock,
    events,
    metadata,
  }: { clock: Clock; events: ControllerEvents; metadata: MetadataState }) {
    this.#clock = clock
    this.#events = events
    const aheadMs = metadata.image.time - clock.epoch()
    if (aheadMs > DIFFERENCE_MS_MAX) events.metadataAhead({ aheadMs })
  }

  /** `timestamp`: what the sender's clock says, in epoch milliseconds. */
  heard(kind: OtherClock, nodeId: number, timestamp: number): void {
    const aheadMs = timestamp - this.#clock.epoch()
    const name = `${kind} ${nodeId}`
    if (Math.abs(aheadMs) <= DIFFERENCE_MS_MAX) return void this.#off.delete(name)
    if (this.#off.has(name)) return
    this.#off.add(name)
    this.#events.clockOff({ kind, nodeId, aheadMs })
  }
}
