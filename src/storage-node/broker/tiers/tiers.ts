import { Semaphore } from '../../../shared/base/semaphore.ts'
import type { ObjectStore } from '../../../shared/io/bucket.ts'
import type { Timer } from '../../../shared/io/clock.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { NO_TIER, ownsBucket } from '../../../shared/metadata/tier.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import { ChunkCache } from '../../tiers/chunk-cache.ts'
import { CHECKS_FOLDER } from '../../tiers/keys.ts'
import { TIER_LIMITS, type TierLimits } from '../../tiers/limits.ts'
import { FOOTERS_SHARE, TierStore } from '../../tiers/tier-store.ts'
import type { HeldPartition } from '../held-partition.ts'
import { deleteTopicObjects, reportUnknownTopics } from './sweeps.ts'
import type { TierParts } from './tier-parts.ts'
import { TieredPartition } from './tiered-partition.ts'

/** What a node gives its broker for tiered storage. */
export type TierOptions = Pick<TierParts, 'controller' | 'events' | 'uuid' | 'isDiskLow'> & {
  readonly bucket: ObjectStore | null
  readonly limits?: Partial<TierLimits>
}

const EVICTIONS_AT_ONCE = 8
const SWEEPS_AT_ONCE = 4

const nothing = (): void => {}
export const WITHOUT_BUCKET: TierOptions = {
  bucket: null,
  controller: { commitTier: async () => {}, noteTierSwept: async () => {} },
  events: { failed: nothing, lost: nothing, resumed: nothing, adopted: nothing, unknown: nothing },
  uuid: () => '',
  isDiskLow: () => false,
}

/** The tiered partitions of a node. Without any it has no timer, and never touches its bucket. */
export class Tiers {
  readonly store: TierStore
  readonly cache: ChunkCache
  readonly #parts: TierParts
  readonly #all = new Set<TieredPartition>()
  /** When the objects of each deleted topic were first swept by this process. */
  readonly #sweptAt = new Map<string, number>()
  #isSweeping = false
  #failedAt = Number.NEGATIVE_INFINITY
  #searchedAt = Number.NEGATIVE_INFINITY
  #timer: Timer | null = null
  #isStopped = false

  constructor(
    { bucket, ...options }: TierOptions,
    parts: Pick<TierParts, 'place' | 'clock' | 'ages' | 'waitForMetadata'>,
  ) {
    const [{ clock }, limits] = [parts, { ...TIER_LIMITS, ...options.limits }]
    this.store = new TierStore({ bucket, clock, limits })
    this.cache = new ChunkCache(clock, (1 - FOOTERS_SHARE) * limits.cacheBytes)
    const { store, cache } = this
    this.#parts = {
      ...options,
      ...parts,
      limits,
      store,
      cache,
      uploads: new Semaphore(limits.uploadsMax),
      evictions: new Semaphore(EVICTIONS_AT_ONCE),
      sweeps: new Semaphore(SWEEPS_AT_ONCE),
      isStopped: () => this.#isStopped,
    }
  }

  get all(): Iterable<TieredPartition> {
    return this.#all
  }

  /** Called before a replica takes new metadata. Returns whether it may lead: a log that lacks tiered records must first catch up with the bucket. */
  follow(held: HeldPartition, { topicId, id, leaderEpoch }: Partition): boolean {
    const { place, clock } = this.#parts
    const [topic, row] = [place.image.topicById(topicId)!, place.image.tierOf(topicId, id)]
    if (held.tier === null && row === NO_TIER && !isTiered(topic.config) && held.start === held.localStart)
      return true
    held.tier ??= new TieredPartition(held, this.#parts)
    const { tier } = held
    this.#all.add(tier)
    this.#lookLater()
    clock.afterPending(() => void tier.look(false))
    return tier.follow(topic, row) || (held.isLeader && held.leaderEpoch === leaderEpoch)
  }

  async checkBucket(): Promise<{ location: string | null; fault: string | null }> {
    const { place, uuid } = this.#parts
    return {
      location: this.store.location,
      fault: await this.store.check(`${place.clusterId}/${CHECKS_FOLDER}`, uuid()),
    }
  }

  release({ tier }: HeldPartition): void {
    if (tier !== null && this.#all.delete(tier)) tier.close()
  }

  metadataChanged(): void {
    if (this.#parts.place.image.cluster.tiers?.deleted.length) this.#lookLater()
  }

  #lookLater(): void {
    if (this.#timer !== null || this.#isStopped) return
    this.#timer = this.#parts.ages.timer(this.#parts.limits.lookMs, () => {
      this.#timer = null
      if (this.#all.size > 0) this.#lookLater()
      this.metadataChanged()
      return this.look()
    })
  }

  /** Resolves when all that is due is done, or has failed. */
  async look(): Promise<void> {
    await Promise.all([this.#sweepDeleted(), ...Array.from(this.#all, one => one.look(true))])
  }

  /** The active broker with the lowest id does it. Two at once would do no harm. */
  async #sweepDeleted(): Promise<void> {
    const { place, ages, limits, controller } = this.#parts
    const { image } = place
    const first = image.brokers().find(({ brokerId }) => image.isActive(brokerId))
    if (this.#isSweeping || !place.serves || first?.brokerId !== place.brokerId) return
    if (ages.monotonic() - this.#failedAt < limits.retryMs) return
    this.#isSweeping = true
    const marked = new Set(image.cluster.tiers?.deleted.map(({ topicId }) => topicId))
    for (const topicId of this.#sweptAt.keys()) if (!marked.has(topicId)) this.#sweptAt.delete(topicId)
    try {
      for (const deleted of ownsBucket(image.cluster) ? (image.cluster.tiers?.deleted ?? []) : []) {
        const sweptAt = this.#sweptAt.get(deleted.topicId)
        if (sweptAt !== undefined && ages.monotonic() - sweptAt < limits.sweepAgainMs) continue
        await deleteTopicObjects(deleted, this.#parts)
        this.#sweptAt.set(deleted.topicId, sweptAt ?? ages.monotonic())
        if (sweptAt !== undefined && !this.#isStopped) await controller.noteTierSwept(deleted.topicId)
      }
      if (ages.monotonic() - this.#searchedAt < limits.sweepMs) return
      this.#searchedAt = ages.monotonic()
      await reportUnknownTopics(this.#parts)
    } catch (error) {
      if (!(error instanceof UnreadableRecords)) throw error
      this.#failedAt = ages.monotonic()
    } finally {
      this.#isSweeping = false
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    for (const tier of this.#all) tier.close()
  }
}
