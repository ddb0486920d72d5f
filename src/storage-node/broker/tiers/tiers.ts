import { DmqError, messageOf } from 'dmq-wire/base/errors'
import { Semaphore } from 'dmq-wire/base/semaphore'
import type { ObjectStore } from '../../../shared/io/bucket.ts'
import type { Timer } from '../../../shared/io/clock.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { NO_TIER } from '../../../shared/metadata/tier.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { TierDeletions } from '../../../shared/protocol/rest/routes/tiers.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import { ChunkCache } from '../../tiers/chunk-cache.ts'
import { CHECKS_FOLDER } from '../../tiers/keys.ts'
import { TIER_LIMITS, type TierLimits } from '../../tiers/limits.ts'
import { FOOTERS_SHARE, TierStore } from '../../tiers/tier-store.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { Peers } from '../peers.ts'
import { BucketProbe } from './bucket-probe.ts'
import { BucketTie } from './bucket-tie.ts'
import { type Claim, previewClaim } from './claim-preview.ts'
import { DeletedTopics } from './deleted-topics.ts'
import { Duties } from './duties.ts'
import { ownFolderOf, type TierParts } from './tier-parts.ts'
import { TieredPartition } from './tiered-partition.ts'

/** What a node gives its broker for tiered storage. */
export type TierOptions = Pick<TierParts, 'controller' | 'events' | 'uuid' | 'isDiskLow'> & {
  readonly bucket: ObjectStore | null
  readonly limits?: Partial<TierLimits>
}

export type TiersParts = Pick<TierParts, 'clusterView' | 'clock' | 'expiryClock' | 'waitForMetadata'> & {
  readonly peers: Peers
  /** Returns the replica of a partition; undefined: there is none here. */
  readonly hosted: (topicId: string, partition: number) => HostedPartition | undefined
}

const EVICTIONS_AT_ONCE = 8
const SWEEPS_AT_ONCE = 4

const nothing = (): void => {}
export const WITHOUT_BUCKET: TierOptions = {
  bucket: null,
  controller: { commitTier: async () => {}, noteTierSwept: async () => {}, tieBucket: async () => {} },
  events: {
    failed: nothing,
    sweepFailed: nothing,
    lost: nothing,
    resumed: nothing,
    adopted: nothing,
    replaced: nothing,
    newer: nothing,
    unknown: nothing,
  },
  uuid: () => '',
  isDiskLow: () => false,
}

/** The tiered partitions of a node. Without any it has no timer, and never touches its bucket. */
export class Tiers {
  readonly store: TierStore
  readonly cache: ChunkCache
  readonly deletedTopics: DeletedTopics
  readonly probe: BucketProbe
  readonly #hosted: TiersParts['hosted']
  readonly #parts: TierParts
  readonly #duties: Duties<'chooseFolder'>
  readonly #all = new Set<TieredPartition>()
  #timer: Timer | null = null
  #isStopped = false

  constructor({ bucket, ...options }: TierOptions, { peers, hosted, ...parts }: TiersParts) {
    const { clock } = parts
    const limits = { ...TIER_LIMITS, ...options.limits }
    const store = new TierStore({ bucket, clock, limits, whyWrongBucket: () => tie.whyWrong() })
    const tie: BucketTie = new BucketTie({ ...options, ...parts, store, limits })
    this.store = store
    this.cache = new ChunkCache(clock, (1 - FOOTERS_SHARE) * limits.cacheBytes)
    this.#parts = {
      ...options,
      ...parts,
      limits,
      store,
      tie,
      peers,
      cache: this.cache,
      uploads: new Semaphore(limits.uploadsMax),
      evictions: new Semaphore(EVICTIONS_AT_ONCE),
      sweeps: new Semaphore(SWEEPS_AT_ONCE),
      isStopped: () => this.#isStopped,
    }
    // Uploads report the same failure.
    this.#duties = new Duties({ expiryClock: parts.expiryClock, retryMs: limits.retryMs, failed: () => {} })
    this.deletedTopics = new DeletedTopics(this.#parts)
    this.probe = new BucketProbe(this.#all, this.#parts)
    this.#hosted = hosted
    peers.serve(messages.bucketTrouble, async ({ topicId, partition }) => {
      const tier = hosted(topicId, partition)?.tier
      const cause = tier?.remote.fault?.reason ?? null
      return { isLoading: tier?.remote.isLoading ?? false, isLost: (tier?.lost.length ?? 0) > 0, cause }
    })
    peers.serve(messages.reupload, async ({ topicId, partition, ranges }) => {
      const reuploads = hosted(topicId, partition)?.tier?.reuploads
      return (
        reuploads?.respond(ranges) ?? {
          isDone: true,
          fault: `broker ${parts.clusterView.brokerId} is not ready`,
        }
      )
    })
  }

  get all(): Iterable<TieredPartition> {
    return this.#all
  }

  /** Called before a replica takes new metadata. Returns whether it may lead: a log that lacks tiered records must first catch up with the bucket. */
  follow(hosted: HostedPartition, { topicId, id, leaderEpoch }: Partition): boolean {
    const { clusterView, clock } = this.#parts
    const topic = clusterView.image.topicById(topicId)!
    const row = clusterView.image.tierOf(topicId, id)
    if (
      hosted.tier === null &&
      row === NO_TIER &&
      !isTiered(topic.config) &&
      hosted.start === hosted.localStart
    )
      return true
    hosted.tier ??= new TieredPartition(hosted, this.#parts)
    const { tier } = hosted
    this.#all.add(tier)
    this.#runDueWorkLater()
    clock.afterPending(() => void tier.runDueWork(false))
    return tier.follow(topic, row) || (hosted.isLeader && hosted.leaderEpoch === leaderEpoch)
  }

  async checkBucket(): Promise<{ location: string | null; fault: string | null; absentObject?: string }> {
    const { clusterView, tie, uuid } = this.#parts
    const { location } = this.store
    const fault = await this.store.check(`${clusterView.clusterId}/${CHECKS_FOLDER}`, uuid())
    if (fault !== null) return { location, fault }
    return tie.absentObject().then(
      absentObject => ({ location, fault, ...(absentObject !== null && { absentObject }) }),
      error => ({ location, fault: messageOf(error) }),
    )
  }

  /** {@link BucketSearch.begin} */
  searchBucket({ topicId, partition }: LogOwner, end: number): void {
    this.#hosted(topicId, partition)?.tier?.search.begin(end)
  }

  /** {@link previewClaim}. Throws RECORDS_UNREADABLE. */
  countDeletions(claim: Claim): Promise<TierDeletions> {
    const deleted = this.deletedTopics.isMine
      ? (this.#parts.clusterView.image.cluster.tiers?.deleted ?? [])
      : []
    return previewClaim(claim, { partitions: [...this.#all], deleted }, this.#parts).catch(error => {
      throw error instanceof UnreadableRecords ? new DmqError('RECORDS_UNREADABLE', error.message) : error
    })
  }

  release({ tier }: HostedPartition): void {
    if (tier !== null && this.#all.delete(tier)) tier.close()
  }

  metadataChanged(): void {
    if (this.#parts.clusterView.image.cluster.tiers?.deleted.length) this.#runDueWorkLater()
  }

  #runDueWorkLater(): void {
    if (this.#timer !== null || this.#isStopped) return
    this.#timer = this.#parts.expiryClock.timer(this.#parts.limits.lookMs, () => {
      this.#timer = null
      if (this.#all.size > 0) this.#runDueWorkLater()
      this.metadataChanged()
      return this.runDueWork()
    })
  }

  /** Resolves when all that is due is done, or has failed. */
  async runDueWork(): Promise<void> {
    this.probe.runDueWork()
    await Promise.all([
      this.#chooseFolder(),
      this.deletedTopics.sweep(),
      ...Array.from(this.#all, one => one.runDueWork(true)),
    ])
  }

  /** A clone does not wait for its first upload: a snapshot or a backup of it would not know where it went on. */
  async #chooseFolder(): Promise<void> {
    const { clusterView, tie } = this.#parts
    if (!clusterView.serves || this.#isStopped || ownFolderOf(clusterView) !== null) return
    await this.#duties.run('chooseFolder', async () => void (await tie.require()))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    for (const tier of this.#all) tier.close()
  }
}
