import { nullIfDamaged } from '../../tiers/segment-tree.ts'
import { Duties, type TierFault } from './duties.ts'
import type { TierParts } from './tier-parts.ts'
import type { TieredPartition } from './tiered-partition.ts'

/**
 * Finds out whether the bucket can be read while no consumer tries. Without it, `dmq explain` would call partitions served whose
 * first records are out of reach. It costs one request for the whole node, and none while the node leads no evicted records.
 */
export class BucketProbe {
  readonly #all: ReadonlySet<TieredPartition>
  readonly #parts: TierParts
  readonly #duties: Duties<'probe'>
  #probedAt: number
  #failures = 0

  constructor(all: ReadonlySet<TieredPartition>, parts: TierParts) {
    this.#all = all
    this.#parts = parts
    this.#duties = new Duties({ expiryClock: parts.clock, retryMs: parts.limits.retryMs, failed: () => {} })
    this.#probedAt = Number.NEGATIVE_INFINITY
  }

  /** Why the bucket cannot be read; null: it could at the last attempt. */
  get fault(): TierFault | null {
    return this.#duties.fault
  }

  /** It does not wait for the probe: a bucket that hangs holds up no other work. */
  runDueWork(): void {
    const { clock, limits, store } = this.#parts
    const now = clock.monotonic()
    const hasFailed = this.fault !== null || store.measures.failures !== this.#failures
    if (now - this.#probedAt < (hasFailed ? limits.retryMs : limits.probeMs)) return
    const sample = this.#all
      .values()
      .find(({ servesFromBucket, hosted }) => servesFromBucket && hosted.tierRow !== null)
    if (sample === undefined) return
    const last = sample.hosted.tierRow!.last!
    this.#probedAt = now
    this.#failures = store.measures.failures
    // Single objects that are lost are found by the leader's search.
    void this.#duties.run('probe', async () => void (await store.readFooter(last).catch(nullIfDamaged)))
  }
}
