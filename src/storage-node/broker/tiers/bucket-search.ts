import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import type { TierRow } from '../../../shared/metadata/tier.ts'
import type { LogTrace } from '../../../shared/protocol/rest/log-traces.ts'
import type { EpochStart } from '../../records/leader-epochs.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { segmentReaching } from './adoption.ts'
import type { TierParts } from './tier-parts.ts'

type SearchState = NonNullable<LogTrace['search']>

type BucketSearchParts = TierParts & {
  /** Uploads the records of the disk that such a row lists, and that the bucket has lost. */
  readonly saveLocalRecords: (row: TierRow, epochs: readonly EpochStart[]) => Promise<void>
}

/**
 * After a restore, takes committed records from the bucket that neither a disk nor the metadata has: they were uploaded after the
 * metadata's snapshot, by a broker that deleted its log before its own. The log goes on behind them, as if it had evicted them.
 */
export class BucketSearch {
  readonly #hosted: HostedPartition
  readonly #parts: BucketSearchParts
  #last: (SearchState & { readonly at: number }) | null = null
  #isRunning = false

  constructor(hosted: HostedPartition, parts: BucketSearchParts) {
    this.#hosted = hosted
    this.#parts = parts
  }

  /** Null: no search has ended yet. */
  get state(): SearchState | null {
    return this.#last && { end: this.#last.end, fault: this.#last.fault }
  }

  /** Begins a search for the records before `end`, unless one has just been made. It is repeated, since objects may be put back. */
  begin(end: number): void {
    const { clock, limits } = this.#parts
    const last = this.#last
    const restMs = last?.fault === null ? limits.repairMs / 10 : limits.retryMs
    if (this.#isRunning || (last?.end === end && clock.monotonic() - last.at < restMs)) return
    this.#isRunning = true
    void this.#search(end)
      .then(
        () => null,
        error => (error instanceof UnreadableRecords ? error.message : Promise.reject(error)),
      )
      .then(fault => {
        this.#last = { end, fault, at: clock.monotonic() }
        this.#isRunning = false
      })
  }

  async #search(end: number): Promise<void> {
    const hosted = this.#hosted
    const { store, tie, clusterView, events, sweeps, saveLocalRecords } = this.#parts
    await tie.refuseIfWrong()
    const row = clusterView.image.tierOf(hosted.topicId, hosted.id)
    const found = await sweeps.run(() => segmentReaching(end, hosted, row, this.#parts))
    if (found === null) return
    const { key, span, logStart, epochs } = found.footer
    const producers = await store.part(key, found.footer.producers)
    // A log that is as long may end with records that were never committed.
    if (span.to < Math.min(hosted.end + 1, end) || !this.#mayChange) return
    const start = Math.min(span.to, Math.max(logStart, row.start))
    await saveLocalRecords({ ...row, start, end: span.to, last: found.ref }, epochs)
    if (!this.#mayChange) return
    await hosted.resume({ logStart: start, end: span.to, epochs, producers })
    events.resumed({ topicId: hosted.topicId, partition: hosted.id, end: span.to })
  }

  get #mayChange(): boolean {
    const { clusterView, isStopped } = this.#parts
    const { image, brokerId } = clusterView
    const row = image.topicById(this.#hosted.topicId)?.rows[this.#hosted.id]
    if (row === undefined || isStopped() || this.#hosted.isTruncating || this.#hosted.tier?.isClosed)
      return false
    const partition = image.partition(row)
    return awaitsReplicas(image, partition) && partition.replicas.includes(brokerId)
  }
}
