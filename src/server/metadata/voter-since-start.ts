import type { Consensus } from '../../metadata-node/consensus/consensus.ts'
import type { Status } from '../../metadata-node/raft/status.ts'
import { includes } from '../../metadata-node/raft/voters.ts'
import type { Clock, Timer } from '../../shared/io/clock.ts'

const LOOK_MS = 500

type Parts = {
  readonly consensus: Pick<Consensus, 'status' | 'configuration'>
  readonly clock: Clock
  /** Returns why this node waits to be in a cluster. Null: that is not known. */
  readonly waitsFor: () => string | null
}

/**
 * Tells whether this node votes, and has caught up with a controller since it started. Its own log alone proves nothing: a
 * disk that was replaced meanwhile still says that it votes. Only the node's own removal takes a yes back. Otherwise the loss
 * of the quorum would make all servers unready together.
 */
export class VoterSinceStart {
  readonly #parts: Parts
  #hasCaughtUp = false
  #timer: Timer | null = null

  constructor(parts: Parts) {
    this.#parts = parts
    this.#watch()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Returns why not. Null: it does. */
  fault(): string | null {
    const { consensus, waitsFor } = this.#parts
    const status = consensus.status()
    const votes = includes(consensus.configuration?.voters ?? [], status) && status.joining === null
    this.#hasCaughtUp = votes && (this.#hasCaughtUp || isCaughtUp(status))
    if (this.#hasCaughtUp) return null
    if (votes) return `metadata node ${status.id} has not caught up with a controller since it started`
    return `metadata node ${status.id} is not a voter: ${waitsFor() ?? 'dmq quorum shows who is'}`
  }

  /** The first probe may come when the quorum is lost already. */
  #watch(): void {
    if (this.fault() !== null) this.#timer = this.#parts.clock.timer(LOOK_MS, () => this.#watch())
  }
}

function isCaughtUp({ role, configuration, health }: Status): boolean {
  return !configuration!.changing && (role === 'LEADER' || health.behind?.caughtUp === true)
}
