import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Gap } from '../../records/gaps.ts'
import type { LogRewrites } from '../../records/log-rewrites.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { RecordEvents } from '../events.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { PeerRecords } from './peer-records.ts'
import { hasFilledGap, isAlike, ownBatches, rangesToRepair, repairedBatches } from './repaired-batches.ts'

/** Time until the other replicas are asked again for records that none of them could give. They may learn a moment later that these are committed. */
const AGAIN_MS_MIN = 5_000
/** The time doubles up to this one: each attempt may write most of a segment in vain. */
const AGAIN_MS_MAX = 60_000

export type RepairerParts = {
  readonly clusterView: ClusterView
  readonly clock: Clock
  readonly rewrites: LogRewrites
  readonly peerRecords: PeerRecords
  readonly events: Pick<RecordEvents, 'repaired'>
  /** True if the disk has space to rewrite segments. */
  readonly hasSpace: () => boolean
  /** Returns the replica of a partition; undefined: there is none here. */
  readonly hosted: (topicId: string, partition: number) => HostedPartition | undefined
}

/**
 * Replaces damaged records with copies from other replicas. No replica has to lead, to leave an ISR, or to cut its log for it. So a leader whose
 * followers wait for the damaged records is repaired, although nothing can be committed before that.
 */
export class Repairer {
  readonly #parts: RepairerParts
  readonly #due = new Set<HostedPartition>()
  /** Replicas that could not be repaired. They are due again after a while. */
  readonly #unrepaired = new Set<HostedPartition>()
  #isWorking = false
  #isStopped = false
  #againMs = AGAIN_MS_MIN
  #timer: Timer | null = null

  constructor(parts: RepairerParts) {
    this.#parts = parts
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  damaged(hosted: HostedPartition): void {
    if (!this.#unrepaired.has(hosted)) this.#againMs = AGAIN_MS_MIN
    this.#due.add(hosted)
    if (!this.#isWorking) void this.#work()
  }

  async #work(): Promise<void> {
    this.#isWorking = true
    for (const hosted of this.#due) {
      this.#due.delete(hosted)
      this.#unrepaired.delete(hosted)
      await this.#parts.rewrites.beforeCompactions(() => this.#repairReplica(hosted))
    }
    this.#isWorking = false

    this.#tryAgainLater()
  }

  async #repairReplica(hosted: HostedPartition): Promise<void> {
    // The replica may have moved away meanwhile.
    if (this.#isStopped || this.#parts.hosted(hosted.topicId, hosted.id) !== hosted) return
    this.#parts.rewrites.closeGaps(hosted.log)
    for (const range of rangesToRepair(this.#parts.clusterView.image, hosted))
      await this.#repair(hosted, range)
    if (hosted.log.damage.isDamaged && (await this.#deleteAsOthers(hosted))) this.#due.add(hosted)
    if (hosted.log.damage.isDamaged) this.#unrepaired.add(hosted)
  }

  /**
   * A new leader may have records that its predecessor deleted. No other replica can give these back, and nobody
   * needs them: so it deletes as far as an in-sync replica has. Resolves with whether it did.
   */
  async #deleteAsOthers(hosted: HostedPartition): Promise<boolean> {
    const { clusterView, peerRecords } = this.#parts
    const { isLeader, epoch, partition } = hosted.replica
    if (!isLeader) return false
    const others = membersOf(partition.replicas, partition.isr).filter(id => id !== clusterView.brokerId)
    const starts = await Promise.all(others.map(id => peerRecords.startOf(id, hosted)))

    const start = Math.min(hosted.highWatermark, Math.max(0, ...starts.filter(one => one !== null)))
    const stillLeads = !this.#isStopped && hosted.replica.isLeader && hosted.replica.epoch === epoch
    if (!stillLeads || start <= hosted.start) return false
    await hosted.deleteBefore(start)
    return true
  }

  #tryAgainLater(): void {
    this.#timer?.cancel()
    if (this.#unrepaired.size === 0 || this.#isStopped) return

    this.#timer = this.#parts.clock.timer(this.#againMs, () => {
      this.#againMs = Math.min(2 * this.#againMs, AGAIN_MS_MAX)
      for (const hosted of [...this.#unrepaired]) this.damaged(hosted)
    })
  }

  async #repair(hosted: HostedPartition, range: Gap): Promise<void> {
    const { clusterView, rewrites, peerRecords, events, hasSpace } = this.#parts
    const hasSameBatches = isAlike(clusterView.image, hosted)
    if (!hasSpace() || (!hasSameBatches && range.to > hosted.highWatermark)) return

    const isSame = { isSame: true }
    if (
      (await hasFilledGap(hosted, range)) &&
      (await rewrites.repair(hosted.log, range, ownBatches(hosted, range), isSame))
    )
      return

    for (const brokerId of hosted.replica.partition.replicas) {
      if (brokerId === clusterView.brokerId || !clusterView.image.isActive(brokerId)) continue
      const batches = hasSameBatches
        ? repairedBatches(hosted, range, lacking => peerRecords.same(brokerId, hosted, lacking))
        : peerRecords.all(brokerId, hosted, range)
      if (await rewrites.repair(hosted.log, range, batches, { isSame: hasSameBatches }))
        return events.repaired({ topicId: hosted.topicId, partition: hosted.id, ...range, brokerId })
    }
  }
}
