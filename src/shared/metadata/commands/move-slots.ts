import { MOVES_WAIT_THEIR_TURN, supports } from '../features.ts'
import type { Image } from '../image.ts'
import { awaitedReplicas, isMoving } from '../reassignment.ts'
import type { Replication } from '../replication.ts'

/** Returns whether moves wait when more are wanted than may go on at a time. Older releases begin them all. */
export function movesWaitTheirTurn({ cluster }: Image): boolean {
  return supports(cluster, MOVES_WAIT_THEIR_TURN)
}

/** Free slots for moves: how many more partitions may be moved at this moment. */
export class MoveSlots {
  readonly #image: Image
  #isOpen: boolean
  #free: number

  /** `configured` is the limit unless an operator has set another. */
  constructor(image: Image, configured: number) {
    this.#image = image
    const limit = image.cluster.movesMax ?? configured
    this.#isOpen = limit > 0
    this.#free = limit - copyingMoves(image)
  }

  /** Number of moves that may still begin. Negative if more go on than may: they began when that was allowed, or brokers that they waited for came back. */
  get free(): number {
    return this.#free
  }

  /**
   * Returns whether a move may begin. It may if nothing has to be copied for it, or if it replaces another. Otherwise there must be
   * a free slot, and every broker that gets a replica must be there: moves that can go on do not wait for those that cannot. A partition
   * without a leader has nothing to copy from, so its move takes no slot. Such a move may bring back a partition whose replicas are
   * all lost.
   */
  admits(before: Replication, begun: Replication): boolean {
    const awaited = awaitedReplicas(begun)
    if (awaited.length === 0 || isMoving(before)) return true
    const hasSlot = begun.leader === null ? this.#isOpen : this.#free > 0
    return hasSlot && awaited.every(this.#image.isActive)
  }

  /** Takes a slot if the partition begins to copy, and frees one if it stops. Returns `after`. */
  take(before: Replication, after: Replication): Replication {
    this.#free -= Number(isCopying(this.#image, after)) - Number(isCopying(this.#image, before))
    return after
  }

  /** Keeps further moves from beginning if they have something to copy. */
  close(): void {
    this.#isOpen = false
    this.#free = Number.NEGATIVE_INFINITY
  }
}

/** Counts the moves, of any cause, that copy records now. A move that waits for a leader, or for brokers that are away, takes no slot. */
function copyingMoves(image: Image): number {
  let count = 0
  for (const [row] of image.moves.begun) count += Number(isCopying(image, image.partition(row)))
  return count
}

function isCopying(image: Image, state: Replication): boolean {
  return state.leader !== null && awaitedReplicas(state).some(image.isActive)
}
