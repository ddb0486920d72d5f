import type { ReplicasChange } from '../../../shared/metadata/commands/alter-replicas.ts'
import { beginMove } from '../../../shared/metadata/reassignment.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import { PARTITIONS_PER_COMMAND } from '../in-parts.ts'
import { type Intent, ownWrite, type Proposer } from '../proposer.ts'
import type { MoveThrottle } from './move-throttle.ts'
import { changeOf } from './replica-moves.ts'

type Parts = {
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly throttle: MoveThrottle
}

/**
 * Begins the moves that an operator asked for and that wait for their turn. They are in the image, so a new controller
 * goes on with them. Partitions that have lost a replica come first, then the oldest requests. Moves whose brokers are
 * away let others pass.
 */
export class WaitingMoves {
  readonly #parts: Parts
  /** Last states in which no move could begin, each with its metadata version. */
  readonly #idle = { urgent: '', any: '' }

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Begins moves of partitions that have lost a replica with one of these brokers, as many as there are free slots. */
  async beginUrgent(lost: ReadonlySet<number>): Promise<void> {
    if (lost.size > 0)
      await this.#begin('urgent', [...lost].join(), at => at.replicas.some(id => lost.has(id)))
  }

  /** Begins as many moves as there are free slots. */
  async beginNext(): Promise<void> {
    await this.#begin('any', '', () => true)
  }

  async #begin(kind: 'urgent' | 'any', why: string, which: (at: Partition) => boolean): Promise<void> {
    const { metadata, proposer } = this.#parts
    const reasons = `${metadata.image.version} ${why}`
    if (reasons === this.#idle[kind]) return
    const changes = this.#due(which)
    if (changes.length === 0) this.#idle[kind] = reasons
    else await proposer.propose(this.#turnOf(changes), BY)
  }

  /** Returns the command that begins these moves. It includes the limit: fewer slots may be free when the command is applied. */
  #turnOf(changes: readonly ReplicasChange[]): Intent {
    const { configured: movesMax } = this.#parts.throttle
    return { type: 'AlterReplicasCommand', cause: 'MANUAL', changes, movesMax, inTurn: true }
  }

  #due(which: (at: Partition) => boolean): ReplicasChange[] {
    const { image } = this.#parts.metadata
    const slots = this.#parts.throttle.slots()
    const due: ReplicasChange[] = []

    for (const [row, move] of image.moves.waiting) {
      if (slots.free <= 0 || due.length === PARTITIONS_PER_COMMAND) break
      const partition = image.partition(row)
      if (!which(partition)) continue
      const begun = beginMove(partition, move.target, move)
      if (!slots.admits(partition, begun)) continue

      slots.take(partition, begun)
      due.push(changeOf(image.named(row), move.target))
    }
    return due
  }
}

const BY = ownWrite('waiting moves')
