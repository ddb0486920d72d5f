import { MoveSlots, movesWaitTheirTurn } from '../../../shared/metadata/commands/move-slots.ts'
import type { ThrottleMovesCommand } from '../../../shared/metadata/commands/throttle-moves.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import type { Proposer, Write } from '../proposer.ts'

export type MoveLimits = Pick<ThrottleMovesCommand, 'movesMax' | 'moveBytesPerSecond'>

/** Limits for moves, the source of the limits, and the number of moves. */
export type ThrottleState = {
  readonly movesMax: number
  readonly setBy: 'OPERATOR' | 'CONFIGURATION'
  /** Partitions that are being moved; `waiting`: partitions that are to be moved. */
  readonly moving: number
  readonly waiting: number
  /** Moves of an operator wait for their turn. False: they all begin at once, and only the controller's own moves keep to the limit. */
  readonly operatorsWait: boolean
  /** The same, under the name that the first release gave it. */
  readonly holdsOperators: boolean
  /** Limit for the bytes per second that a storage node receives, and sends, for moves; null: none. */
  readonly moveBytesPerSecond: number | null
}

type Parts = { readonly proposer: Proposer; readonly metadata: MetadataState }

/**
 * Limits how many partitions are moved at a time: as the controller is configured, or as an operator has set it since,
 * which is in the image. The limit in bytes per second is there as well, and storage nodes keep to it.
 */
export class MoveThrottle {
  /** Limit that holds until an operator sets another one. */
  readonly configured: number
  readonly #parts: Parts

  constructor(configured: number, parts: Parts) {
    this.configured = configured
    this.#parts = parts
  }

  slots(): MoveSlots {
    return new MoveSlots(this.#parts.metadata.image, this.configured)
  }

  get state(): ThrottleState {
    const { image } = this.#parts.metadata
    return {
      movesMax: image.cluster.movesMax ?? this.configured,
      setBy: image.cluster.movesMax === undefined ? 'CONFIGURATION' : 'OPERATOR',
      moving: image.moves.begun.size,
      waiting: image.moves.waiting.size,
      operatorsWait: movesWaitTheirTurn(image),
      holdsOperators: movesWaitTheirTurn(image),
      moveBytesPerSecond: image.cluster.moveBytesPerSecond ?? null,
    }
  }

  async set(limits: MoveLimits, write: Write): Promise<void> {
    await this.#parts.proposer.submit(write, () => ({ type: 'ThrottleMovesCommand', ...limits }))
  }
}
