import type { Clock, Timer } from '../../../shared/io/clock.ts'
import type { IsrChange } from '../../../shared/metadata/commands/update-isr.ts'
import type { IsrProposal } from '../../partition/replica.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { BrokerLimits } from '../limits.ts'

/** Proposals within this time go with one request. Refused ones are made again after `AGAIN_MS`. */
const PAUSE_MS = 50
const AGAIN_MS = 250

export type IsrKeeperParts = {
  readonly clusterView: ClusterView
  readonly clock: Clock
  readonly limits: Pick<BrokerLimits, 'lagMs' | 'isrChangesMax'>
  /** Returns the partitions whose ISR may have to lose a member. */
  readonly led: () => Iterable<HostedPartition>
}

/** Keeps the ISRs of partitions that this node leads: adds followers that have caught up, and removes those that lag. */
export class IsrKeeper {
  readonly #parts: IsrKeeperParts
  /** Partitions whose ISR may have to change. */
  readonly #due = new Set<HostedPartition>()
  #timer: Timer | null = null
  #lagTimer: Timer | null = null
  #isProposing = false
  #isStopped = false

  constructor(parts: IsrKeeperParts) {
    this.#parts = parts
    this.#watchLag()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#lagTimer?.cancel()
  }

  /** Called when a follower has come nearer to the end of the log, or the metadata has another ISR. */
  progressed(hosted: HostedPartition): void {
    if (!hosted.replica.mayChangeIsr) return
    this.#due.add(hosted)
    this.#lookIn(PAUSE_MS)
  }

  #watchLag(): void {
    this.#lagTimer = this.#parts.clock.timer(this.#parts.limits.lagMs / 2, () => {
      this.#lookAtLag()
      this.#watchLag()
    })
  }

  #lookAtLag(): void {
    for (const hosted of this.#parts.led()) if (hosted.end > hosted.highWatermark) this.#due.add(hosted)
    if (this.#due.size > 0) this.#lookIn(0)
  }

  /** Called with each heartbeat at least. Followers that copy nothing leave without the usual wait. */
  metadataChanged(): void {
    if (this.#parts.clusterView.image.brokers().some(({ fault }) => fault?.copies === false))
      this.#lookAtLag()
  }

  #lookIn(ms: number): void {
    if (this.#timer !== null || this.#isProposing || this.#isStopped) return
    this.#timer = this.#parts.clock.timer(ms, () => {
      this.#timer = null
      void this.#propose()
    })
  }

  /** Proposes ISRs to the controller. The metadata tells the outcome. Until then each proposal counts, and is made again. */
  async #propose(): Promise<void> {
    const changes = this.#changes()
    this.#isProposing = true
    if (changes.length > 0) await this.#parts.clusterView.controller.alterPartitions(changes)
    this.#isProposing = false
    if (this.#due.size > 0) this.#lookIn(AGAIN_MS)
  }

  #changes(): IsrChange[] {
    const { clusterView, clock, limits } = this.#parts
    const changes: IsrChange[] = []
    for (const hosted of this.#due) {
      if (changes.length === this.#parts.limits.isrChangesMax) break
      const proposal = hosted.isrToPropose(clusterView, limits.lagMs, clock.monotonic())
      const topic = clusterView.image.topicById(hosted.topicId)?.name
      if (proposal !== null && topic !== undefined) changes.push(changeOf(topic, hosted, proposal))
      else if (!hosted.replica.mayChangeIsr) this.#due.delete(hosted)
    }
    return changes
  }
}

function changeOf(
  topic: string,
  { topicId, id: partition }: HostedPartition,
  { leaderEpoch, partitionEpoch, members: newIsr }: IsrProposal,
): IsrChange {
  return { topic, topicId, partition, leaderEpoch, partitionEpoch, newIsr }
}
