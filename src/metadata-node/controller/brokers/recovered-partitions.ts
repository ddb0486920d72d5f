import type { Timer } from '../../../shared/io/clock.ts'
import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'
import type { Controller } from '../controller.ts'
import { ownWrite } from '../proposer.ts'
import { longestLogs } from './longest-logs.ts'

const LOOK_MS = 1_000
/** Most partitions in one look. */
const PARTITIONS_MAX = 10_000

type Parts = StorageAsker & { readonly controller: Controller }

/** Gives leaders to partitions after the metadata was recovered: the replica whose log goes furthest has everything that was acknowledged. */
export class RecoveredPartitions {
  readonly #context: Parts
  #timer: Timer
  #isStopped = false
  /** Partitions that the next look skips. Some may wait for a broker that is away: the others have their turn, too. */
  #skipped = 0

  constructor(context: Parts) {
    this.#context = context
    this.#timer = this.#lookLater()
  }

  #lookLater(): Timer {
    return this.#context.clock.timer(LOOK_MS, async () => {
      // Leadership may be lost meanwhile: the next look, or the next controller, goes on.
      await this.#look().catch(() => {})
      if (!this.#isStopped) this.#timer = this.#lookLater()
    })
  }

  async #look(): Promise<void> {
    const { metadata, controller } = this.#context
    const { image } = metadata
    if (controller.dutiesOrNull === null || image.cluster.recoveredAt === undefined) return

    const leaderless = image.partitionsWithoutLeader(PARTITIONS_MAX, this.#skipped)
    this.#skipped = leaderless.length < PARTITIONS_MAX ? 0 : this.#skipped + PARTITIONS_MAX
    const waiting = leaderless
      .filter(({ partition }) => awaitsReplicas(image, partition))
      .map(({ topic, partition }) => ({ topic: topic.name, partition: partition.id }))

    const best = waiting.length === 0 ? new Map() : await longestLogs(this.#context, waiting, 'all')
    const known = waiting.filter(({ topic, partition }) => best.has(`${topic}-${partition}`))
    if (known.length === 0) return
    await controller.duties.elections.elect('UNCLEAN', known, ownWrite('recovery'), async () => best)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }
}
