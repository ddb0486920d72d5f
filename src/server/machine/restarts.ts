import { messageOf } from 'dmq-wire/base/errors'
import type { Clock } from '../../shared/io/clock.ts'
import type { Log } from '../log/logger.ts'
import type { StorageSlot } from './storage-slots.ts'

const PAUSE_MS_MIN = 1_000
const PAUSE_MS_MAX = 60_000

type Parts = {
  readonly clock: Pick<Clock, 'monotonic' | 'timer'>
  readonly log: Log
  /** Starts the process of a node. Rejects if that is not worth trying. */
  readonly start: (slot: StorageSlot) => Promise<void>
  /** Called when no storage node is left. */
  readonly giveUp: (slot: StorageSlot, how: string) => void
}

type Attempts = { isDown: boolean; pauseMs: number; servingSince: number | null }

/** Starts storage nodes again that end while others of their server run. So a failed disk takes only its node down, and a mended one comes back by itself. */
export class Restarts {
  readonly #parts: Parts
  readonly #nodes: ReadonlyMap<StorageSlot, Attempts>

  constructor(slots: readonly StorageSlot[], parts: Parts) {
    this.#parts = parts
    this.#nodes = new Map(
      slots.map(slot => [slot, { isDown: false, pauseMs: PAUSE_MS_MIN, servingSince: null }]),
    )
  }

  start(slot: StorageSlot): void {
    this.#parts.start(slot).catch(error => this.ended(slot, messageOf(error)))
  }

  /** The node has opened its disk and its ports. A process that only runs may be about to fail at them. */
  serves(slot: StorageSlot): void {
    const node = this.#nodes.get(slot)!
    if (node.isDown)
      this.#parts.log('info', 'node.back', `storage node ${slot.id} runs again`, { brokerId: slot.id })
    node.isDown = false
    node.servingSince = this.#parts.clock.monotonic()
  }

  ended(slot: StorageSlot, how: string): void {
    const { clock, log, giveUp } = this.#parts
    const node = this.#nodes.get(slot)!
    if (node.servingSince !== null && clock.monotonic() - node.servingSince >= PAUSE_MS_MAX)
      node.pauseMs = PAUSE_MS_MIN
    node.servingSince = null
    node.isDown = true
    if ([...this.#nodes.values()].every(({ isDown }) => isDown)) return giveUp(slot, how)

    const { id: brokerId, folder } = slot
    const { pauseMs } = node
    log(
      'error',
      'node.down',
      `storage node ${brokerId} is down (${how}). The other nodes go on, and it is started again in ${pauseMs / 1_000} s. If this repeats, look at the disk of ${folder}`,
      { brokerId, folder, pauseMs },
    )
    node.pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs)
    clock.timer(pauseMs, () => this.start(slot))
  }
}
