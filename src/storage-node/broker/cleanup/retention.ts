import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { RETENTION_CONFIGS, retentionCountsArrival } from '../../../shared/metadata/retention-config.ts'
import { subscriptionsTo } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber, RETENTION_WAITS_FOR } from '../../../shared/metadata/topic-config.ts'
import type { Kept } from '../../records/kept.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { LocalPartition } from '../local-partition.ts'
import type { TieredPartition } from '../tiers/tiered-partition.ts'
import { isDeleting } from './cleanup-policy.ts'

/** Time from a change of the metadata to the next look. */
const SOON_MS = 500
const ASKED_AT_ONCE = 16

export type RetentionParts = {
  readonly clusterView: ClusterView
  readonly clock: Clock
  readonly hosted: () => Iterable<HostedPartition>
  /** Time between two looks. */
  readonly everyMs: number
  /** False while this node copies nothing, and so does not hear what its leaders delete. */
  readonly isCopying: () => boolean
  /** {@link PeerRecords.startOf} */
  readonly startOf: (brokerId: number, hosted: HostedPartition) => Promise<number | null>
  /** Resolves with a function that returns the first offset that a subscription or this share group still needs; 0: that is not known. */
  readonly unfinishedFrom: (hosted: LocalPartition, group: string) => Promise<() => number>
}

/** Deletes records that are older than `retention.ms`, or too many for `retention.bytes`. The leader decides, and followers do the same. */
export class Retention {
  readonly #parts: RetentionParts
  #timer: Timer
  #soon: Timer | null = null
  #isStopped = false
  /** The version of the metadata at the last look. */
  #version = 0
  /** What each topic kept then, by its id. */
  #rules = new Map<string, string>()

  constructor(parts: RetentionParts) {
    this.#parts = parts
    this.#timer = this.#runDueWorkLater()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    this.#soon?.cancel()
  }

  /** A topic may keep less now. */
  metadataChanged(): void {
    if (
      this.#soon !== null ||
      this.#isStopped ||
      this.#parts.clusterView.image.layoutVersion === this.#version
    )
      return
    this.#soon = this.#parts.clock.timer(SOON_MS, () => {
      this.#soon = null
      return this.runDueWork('changed')
    })
  }

  #runDueWorkLater(): Timer {
    return this.#parts.clock.timer(this.#parts.everyMs, () => {
      this.#timer = this.#runDueWorkLater()
      return this.runDueWork()
    })
  }

  /** Resolves when everything that is too old is gone: in all topics, or in those whose retention has changed. */
  async runDueWork(topics: 'all' | 'changed' = 'all'): Promise<void> {
    const deleting: Promise<void>[] = []
    const { image } = this.#parts.clusterView
    const before = this.#rules
    this.#version = image.layoutVersion
    this.#rules = new Map()
    if (!this.#parts.isCopying()) deleting.push(this.#deleteAsLeaders())
    for (const hosted of this.#parts.hosted()) {
      const topic = image.topicById(hosted.topicId)
      if (topic === undefined) continue
      const config = image.configOf(topic, hosted.replica.brokerId)
      const rules = RETENTION_CONFIGS.map(name => config[name]).join()
      this.#rules.set(topic.id, rules)
      const hasChanged = before.has(topic.id)
        ? before.get(topic.id) !== rules
        : topic.modifiedAt > topic.createdAt
      if (!hosted.replica.isLeader || hosted.end === hosted.start || (topics === 'changed' && !hasChanged))
        continue
      const named = config[RETENTION_WAITS_FOR] ?? ''
      const group = named !== '' || subscriptionsTo(image, topic.name).length > 0 ? named : null
      if (hosted.tier !== null) {
        deleting.push(this.#deleteInBothTiers(hosted, hosted.tier, config, group))
        continue
      }
      const from = this.#keptFrom(hosted, config)
      if (from <= hosted.start) continue
      deleting.push(group === null ? hosted.deleteBefore(from) : this.#deleteFinished(hosted, config, group))
    }
    await Promise.all(deleting)
  }

  /** Deletes for their age only records that the group and all subscriptions have finished with. `retention.bytes` does not wait: the disk would fill up. */
  async #deleteFinished(hosted: HostedPartition, config: Topic['config'], group: string): Promise<void> {
    const { leaderEpoch } = hosted
    const startOf = await this.#parts.unfinishedFrom(hosted, group)
    if (this.#isStopped || !hosted.isLeader || hosted.leaderEpoch !== leaderEpoch) return
    const bySize = this.#keptFrom(hosted, { ...config, 'retention.ms': '-1' })
    const from = Math.max(bySize, Math.min(startOf(), this.#keptFrom(hosted, config)))
    if (from > hosted.start) await hosted.deleteBefore(from)
  }

  async #deleteInBothTiers(
    hosted: HostedPartition,
    tier: TieredPartition,
    config: Topic['config'],
    group: string | null,
  ): Promise<void> {
    const { leaderEpoch } = hosted
    if (!isDeleting(config)) return
    const kept = this.#keptBy(config)
    let from = await tier.logStartFor(kept)
    if (group !== null && from > hosted.start) {
      const bySize = await tier.logStartFor({ ...kept, since: Number.NEGATIVE_INFINITY })
      from = Math.max(bySize, Math.min(from, (await this.#parts.unfinishedFrom(hosted, group))()))
    }
    const stillLeads = !this.#isStopped && hosted.isLeader && hosted.leaderEpoch === leaderEpoch
    if (stillLeads && from > hosted.start) await hosted.deleteBefore(Math.min(hosted.highWatermark, from))
  }

  /** Asks the leaders where their logs begin. Otherwise a full disk would keep the follower from the very deletions that free it. */
  async #deleteAsLeaders(): Promise<void> {
    const followed = [...this.#parts.hosted()].filter(
      hosted => hosted.fetcher !== null && hosted.end > hosted.start,
    )
    await inParallel(followed, ASKED_AT_ONCE, async hosted => {
      const { epoch, partition } = hosted.replica
      const start = partition.leader === null ? null : await this.#parts.startOf(partition.leader, hosted)
      const isSame =
        !this.#isStopped && hosted.fetcher !== null && hosted.replica.epoch === epoch && !hosted.isTruncating
      if (start !== null && Number.isFinite(start) && isSame)
        await hosted.deleteBefore(Math.min(start, hosted.durableEnd))
    })
  }

  /** Returns the offset from which on records are kept. Records that are not committed are always kept. */
  #keptFrom(hosted: HostedPartition, config: Topic['config']): number {
    if (!isDeleting(config)) return hosted.start
    return Math.min(hosted.highWatermark, hosted.log.truncator.retentionStart(this.#keptBy(config)))
  }

  #keptBy(config: Topic['config']): Kept {
    const { clock, clusterView } = this.#parts
    const retentionMs = configNumber(config, 'retention.ms')
    const retentionBytes = configNumber(config, 'retention.bytes')
    const now = clock.epoch() - clusterView.clockAheadMs
    const since = retentionMs < 0 ? Number.NEGATIVE_INFINITY : now - retentionMs
    const bytesMax = retentionBytes < 0 ? Number.POSITIVE_INFINITY : retentionBytes
    return { since, bytesMax, countsArrival: retentionCountsArrival(clusterView.image.cluster, config) }
  }
}
