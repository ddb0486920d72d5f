import { ownsBucket, type TierRow } from '../../../shared/metadata/tier.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { deleteAll, expiredObjects, newerObjects, sweepRulesOf, unlistedObjects } from './sweeps.ts'
import type { ObjectCount, TierParts } from './tier-parts.ts'

/** Decides when the leader of a partition looks through its objects. */
export class PartitionSweeps {
  readonly #owner: LogOwner
  readonly #parts: TierParts
  /** The last look at all objects: its time, and what the cluster was allowed to delete then. */
  #searched: { readonly at: number; readonly rights: string | null; readonly folders: number }
  /** The row whose expired objects are gone. */
  #swept: Pick<TierRow, 'start' | 'last'> | null = null
  /** In a clone, what its original had uploaded after the snapshot at the last look. */
  newer: ObjectCount = { objects: 0, bytes: 0 }

  constructor(owner: LogOwner, parts: TierParts) {
    this.#owner = owner
    this.#parts = parts
    // The first search is at a random time of the day, so that a start does not list all partitions.
    const share = Number.parseInt(parts.uuid().slice(0, 4) || '0', 16) / 0x10000
    this.#searched = {
      at: parts.expiryClock.monotonic() - share * parts.limits.sweepMs,
      rights: null,
      folders: this.#folders,
    }
  }

  /** Null: the usual ones. A recovered or cloned cluster looks at once, and again when an operator allows it more. */
  get #rights(): string | null {
    const { cluster } = this.#parts.clusterView.image
    const keepsNewer = cluster.tiers?.clone?.keepsNewer === true
    return ownsBucket(cluster) && !keepsNewer
      ? null
      : `${cluster.recoveredAt} ${ownsBucket(cluster)} ${keepsNewer}`
  }

  /** Grows when the cluster moves to a bucket without its objects. Replicas must upload those again while they have them. */
  get #folders(): number {
    return this.#parts.clusterView.image.cluster.tiers?.formerIds.length ?? 0
  }

  /** Does what is due. `findMissing` is called with each look at all objects. */
  async run(row: TierRow, findMissing: () => Promise<void>): Promise<void> {
    const { expiryClock, limits, clusterView, sweeps } = this.#parts
    const now = { at: expiryClock.monotonic(), rights: this.#rights, folders: this.#folders }
    const isDue =
      now.at - this.#searched.at >= limits.sweepMs ||
      now.rights !== this.#searched.rights ||
      now.folders !== this.#searched.folders
    const isSwitchedOff = row.last === null && this.#swept?.last !== null
    const hasExpired = this.#swept?.start !== row.start || isSwitchedOff
    const deletes = ownsBucket(clusterView.image.cluster) && (isDue || hasExpired)
    if (!isDue && !deletes) return

    await sweeps.run(async () => {
      if (isDue) await findMissing()
      if (isDue) await this.#countNewer(row)
      if (!deletes) return
      const rules = sweepRulesOf(this.#parts)
      const unlisted = isDue || isSwitchedOff ? [unlistedObjects(this.#owner, row, rules)] : []
      await deleteAll(this.#parts, expiredObjects(this.#owner, row, rules), ...unlisted)
      this.#swept = row
    })
    if (isDue) this.#searched = now
  }

  async #countNewer(row: TierRow): Promise<void> {
    const newer = await newerObjects(this.#owner, row, sweepRulesOf(this.#parts))
    if (newer.objects > 0 && this.newer.objects === 0) this.#parts.events.newer({ ...this.#owner, ...newer })
    this.newer = newer
  }
}
