import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Gap } from '../../records/gaps.ts'
import type { LogRewrites } from '../../records/log-rewrites.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { RecordEvents } from '../events.ts'
import type { HeldPartition } from '../held-partition.ts'
import { hasFilledGap, isAlike, mended, ownBatches, rangesToMend } from './mended.ts'
import type { PeerRecords } from './peer-records.ts'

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
  readonly held: (topicId: string, partition: number) => HeldPartition | undefined
}

/**
 * Replaces damaged records with copies from other replicas. No replica has to lead, to leave an ISR, or to cut its log for it. So a leader whose
 * followers wait for the damaged records is repaired, although nothing can be committed before that.
 */
export class Repairer {
  readonly #parts: RepairerParts
  readonly #due = new Set<HeldPartition>()
  /** Replicas that could not be repaired. They are due again after a while. */
  readonly #unrepaired = new Set<HeldPartition>()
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

  damaged(held: HeldPartition): void {
    if (!this.#unrepaired.has(held)) this.#againMs = AGAIN_MS_MIN
    this.#due.add(held)
    if (!this.#isWorking) void this.#work()
  }

  async #work(): Promise<void> {
    this.#isWorking = true
    for (const held of this.#due) {
      this.#due.delete(held)
      this.#unrepaired.delete(held)
      await this.#parts.rewrites.beforeCompactions(() => this.#mend(held))
    }
    this.#isWorking = false

    this.#tryAgainLater()
  }

  async #mend(held: HeldPartition): Promise<void> {
    // The replica may have moved away meanwhile.
    if (this.#isStopped || this.#parts.held(held.topicId, held.id) !== held) return
    this.#parts.rewrites.closeGaps(held.log)
    for (const range of rangesToMend(this.#parts.clusterView.image, held)) await this.#repair(held, range)
    if (held.log.damage.isDamaged && (await this.#deleteAsOthers(held))) this.#due.add(held)
    if (held.log.damage.isDamaged) this.#unrepaired.add(held)
  }

  /**
   * A new leader may have records that its predecessor deleted. No other replica can give these back, and nobody
   * needs them: so it deletes as far as an in-sync replica has. Resolves with whether it did.
   */
  async #deleteAsOthers(held: HeldPartition): Promise<boolean> {
    const { clusterView, peerRecords } = this.#parts
    const { isLeader, epoch, partition } = held.replica
    if (!isLeader) return false
    const others = membersOf(partition.replicas, partition.isr).filter(id => id !== clusterView.brokerId)
    const starts = await Promise.all(others.map(id => peerRecords.startOf(id, held)))

    const start = Math.min(held.highWatermark, Math.max(0, ...starts.filter(one => one !== null)))
    const stillLeads = !this.#isStopped && held.replica.isLeader && held.replica.epoch === epoch
    if (!stillLeads || start <= held.start) return false
    await held.deleteBefore(start)
    return true
  }

  #tryAgainLater(): void {
    this.#timer?.cancel()
    if (this.#unrepaired.size === 0 || this.#isStopped) return

    this.#timer = this.#parts.clock.timer(this.#againMs, () => {
      this.#againMs = Math.min(2 * this.#againMs, AGAIN_MS_MAX)
      for (const held of [...this.#unrepaired]) this.damaged(held)
    })
  }

  async #repair(held: HeldPartition, range: Gap): Promise<void> {
    const { clusterView, rewrites, peerRecords, events, hasSpace } = this.#parts
    const hasSameBatches = isAlike(clusterView.image, held)
    if (!hasSpace() || (!hasSameBatches && range.to > held.highWatermark)) return

    const isSame = { isSame: true }
    if (
      (await hasFilledGap(held, range)) &&
      (await rewrites.repair(held.log, range, ownBatches(held, range), isSame))
    )
      return

    for (const brokerId of held.replica.partition.replicas) {
      if (brokerId === clusterView.brokerId || !clusterView.image.isActive(brokerId)) continue
      const batches = hasSameBatches
        ? mended(held, range, lacking => peerRecords.same(brokerId, held, lacking))
        : peerRecords.all(brokerId, held, range)
      if (await rewrites.repair(held.log, range, batches, { isSame: hasSameBatches }))
        return events.repaired({ topicId: held.topicId, partition: held.id, ...range, brokerId })
    }
  }
}
