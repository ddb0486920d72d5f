import { counted } from 'dmq-wire/base/counted'
import { withoutScheme } from 'dmq-wire/base/node-address'
import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { Log } from '../log/logger.ts'

/** A node that starts reaches others some time before they reach it. */
const LOOK_MS = 5_000

type Parts = {
  readonly clock: Clock
  readonly log: Log
  /** Address of this node in services.json. */
  readonly url: string
  /** Returns the metadata nodes that this node reaches, and that do not reach it. */
  readonly oneWay: () => readonly number[]
}

/**
 * Warns if other metadata nodes do not reach this one at its address. Raft does not mind: it answers on the streams that this node has opened.
 * But storage nodes and clients have only the address, and the node may become the controller.
 *
 * It stays ready all the same: a node that has moved takes part before the others know its new address.
 */
export class OwnAddressWatch {
  readonly #parts: Parts
  #timer: Timer
  #before: readonly number[] = []
  #told = ''

  constructor(parts: Parts) {
    this.#parts = parts
    this.#timer = parts.clock.timer(LOOK_MS, () => this.#look())
  }

  stop(): void {
    this.#timer.cancel()
  }

  #look(): void {
    const { clock, oneWay } = this.#parts
    const now = oneWay()
    const still = now.filter(id => this.#before.includes(id))
    if (still.length > 0 && still.join() !== this.#told) this.#tell(still)
    this.#told = still.join()
    this.#before = now
    this.#timer = clock.timer(LOOK_MS, () => this.#look())
  }

  #tell(nodeIds: readonly number[]): void {
    const { log, url } = this.#parts
    log(
      'warn',
      'address.unreachable',
      `${counted(nodeIds.length, 'metadata node')} (${nodeIds.join(', ')}) cannot reach this node at ${withoutScheme(url)}, and it reaches them. Storage nodes and clients may not ` +
        'reach it either. Check its host and port in the services.json of every node, and --host',
      { url, nodeIds },
    )
  }
}
