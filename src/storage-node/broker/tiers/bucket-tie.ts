import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { SegmentRef } from '../../../shared/metadata/tier.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { clusterFolderIn, folderIn, folderOf } from '../../tiers/keys.ts'
import { BucketUnavailable, NO_BUCKET } from '../../tiers/tier-store.ts'
import { ownFolderOf, type TierParts } from './tier-parts.ts'

/** Partitions whose objects are looked for. */
const SAMPLES = 8
const SAMPLES_FOR_MOVE = 1_000
const REQUESTS_AT_ONCE = 16
const TIE_MS = 5_000

const REMEDY =
  'Correct its option. To move there, copy all objects, also the newest, and then run: dmq tier move'

export type BucketTieParts = Pick<
  TierParts,
  'clusterView' | 'store' | 'clock' | 'limits' | 'controller' | 'waitForMetadata'
>

/**
 * Makes sure that the bucket of this node is that of its cluster. With a mistyped prefix, or a folder that is not mounted, the node would
 * split the history, and take all older objects for lost. There is no marker object, which a lifecycle rule would expire first.
 */
export class BucketTie {
  readonly #parts: BucketTieParts
  /** The last search for the cluster's objects. One that has found them holds until the metadata names another place. */
  #search: { readonly place: string; readonly absent: Promise<string | null>; validUntil: number } | null =
    null

  constructor(parts: BucketTieParts) {
    this.#parts = parts
  }

  /** Returns the folder for the new objects of a partition. Throws as {@link require} does. */
  async folderOf(owner: LogOwner): Promise<string> {
    return folderOf(await this.require(), owner)
  }

  /** Called before each change of the bucket. Returns the cluster's own folder. Throws {@link BucketUnavailable}. */
  async require(): Promise<string> {
    const { clusterView, store, controller, waitForMetadata } = this.#parts
    const isSettled = (): boolean => {
      const { tiers } = clusterView.image.cluster
      return tiers?.location !== undefined && tiers.folder !== null
    }
    await this.refuseIfWrong()
    if (!isSettled()) {
      await controller.tieBucket(store.location!)
      await waitForMetadata(isSettled, TIE_MS)
      if (!isSettled()) throw new BucketUnavailable('the controller has not confirmed the bucket yet')
      await this.refuseIfWrong()
    }
    return ownFolderOf(clusterView)!
  }

  /** Called before a search whose result would mean nothing in another bucket. */
  async refuseIfWrong(): Promise<void> {
    const why = await this.whyWrong()
    if (why !== null) throw new BucketUnavailable(why)
  }

  /** Null: nothing says that it is another bucket. Throws if it is unavailable. */
  async whyWrong(): Promise<string | null> {
    const { clusterView, store } = this.#parts
    const { location } = store
    if (location === null) return NO_BUCKET
    const tied = clusterView.image.cluster.tiers?.location
    if (tied !== undefined && tied !== location)
      return `this broker has the bucket ${location}, and its cluster keeps its objects in ${tied}. ${REMEDY}`
    const absent = await this.#searched()
    return absent === null
      ? null
      : `${location} lacks the objects of this cluster, such as ${absent}. If this broker has the wrong bucket, correct its option. ` +
          'If they are lost, run: dmq tier move --without-objects'
  }

  #searched(): Promise<string | null> {
    const { clusterView, clock, limits } = this.#parts
    const { location, folder } = clusterView.image.cluster.tiers ?? {}
    const name = `${location} ${folder}`
    if (this.#search?.place === name && clock.monotonic() < this.#search.validUntil)
      return this.#search.absent

    const samples = this.#samples()
    // Without objects there is no evidence, and so nothing to remember.
    if (samples.length === 0) return Promise.resolve(null)
    const search = { place: name, absent: this.#absentOf(samples), validUntil: Number.POSITIVE_INFINITY }
    search.absent.then(
      absent => {
        if (absent !== null) search.validUntil = clock.monotonic() + limits.retryMs
      },
      () => (search.validUntil = 0),
    )
    this.#search = search
    return search.absent
  }

  /** Returns an object that the metadata names, if this bucket lacks it. Before a move, the last one of each partition counts. */
  async absentObject(): Promise<string | null> {
    if (this.#isTiedHere) return this.#absentOf(this.#samples())
    let absent: string | null = null
    await inParallel(this.#samples(SAMPLES_FOR_MOVE), REQUESTS_AT_ONCE, async ({ key, number }) => {
      if (absent === null && !(await this.#parts.store.hasSegments(folderIn(key), number))) absent = key
    })
    return absent
  }

  get #isTiedHere(): boolean {
    return this.#parts.clusterView.image.cluster.tiers?.location === this.#parts.store.location
  }

  /** The original of a clone may have deleted its objects. Where the names agree, that is no sign of another bucket. */
  #samples(count = SAMPLES): SegmentRef[] {
    const { clusterView } = this.#parts
    const own = this.#isTiedHere ? ownFolderOf(clusterView) : undefined
    const named = clusterView.image.tiers
      .all()
      .flatMap(({ tier: { last } }) => last ?? [])
      .filter(({ key }) => own === undefined || clusterFolderIn(key) === own)
    const step = Math.ceil(named.length / count)
    return named.filter((_, i) => i % step === 0)
  }

  /** A new place must have half of the named objects, or their successors. The tied one may have lost all but one. */
  async #absentOf(samples: readonly SegmentRef[]): Promise<string | null> {
    const isTiedHere = this.#isTiedHere
    const found = await Promise.all(
      samples.map(({ key, number }) => this.#parts.store.hasSegments(folderIn(key), isTiedHere ? 0 : number)),
    )
    const absent = samples.filter((_, i) => !found[i])
    const isOther = isTiedHere ? absent.length === samples.length : 2 * absent.length > samples.length
    return isOther ? (absent[0]?.key ?? null) : null
  }
}
