import { within } from '../../../shared/io/clock.ts'
import type { OffsetRange } from '../../../shared/metadata/tier.ts'
import { UnavailableRecords, UnreadableRecords } from '../../records/unreadable-records.ts'
import { replacementKeyOf } from '../../tiers/keys.ts'
import { rangesWithin, rangesWithout } from '../../tiers/offset-ranges.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { agrees, commonEnd } from './adoption.ts'
import { withUpload } from './log-upload.ts'
import { ownerOf, type TierParts } from './tier-parts.ts'

/** A peer gets a response after this time, and asks again. */
const RESPONSE_MS = 3_000

/** `fault`: why it has failed. Without `isDone`, the replica is still uploading. */
export type ReuploadState = { readonly isDone: boolean; readonly fault: string | null }

/** Uploads records of one replica again, which the bucket has lost. It changes no row, so a follower can do it. */
export class Reuploads {
  readonly #hosted: HostedPartition
  readonly #parts: TierParts
  /** What a peer has asked for, until one has been told the outcome. */
  #asked: { readonly name: string; readonly fault: Promise<string | null> } | null = null

  constructor(hosted: HostedPartition, parts: TierParts) {
    this.#hosted = hosted
    this.#parts = parts
  }

  /** Begins an {@link upload}, or joins the one that is under way. */
  async respond(lost: readonly OffsetRange[]): Promise<ReuploadState> {
    const name = JSON.stringify(lost)
    const reasonOf = (error: unknown): string | Promise<never> =>
      error instanceof UnreadableRecords ? error.message : Promise.reject(error)
    this.#asked ??= { name, fault: this.upload(lost).then(() => null, reasonOf) }
    const asked = this.#asked
    const fault = await within<string | null | undefined>(
      asked.fault,
      RESPONSE_MS,
      this.#parts.clock,
      undefined,
    )
    if (fault !== undefined && this.#asked === asked) this.#asked = null
    return fault === undefined || asked.name !== name
      ? { isDone: false, fault: null }
      : { isDone: true, fault }
  }

  /** Uploads what the disk has of these offsets. Throws {@link UnreadableRecords}. */
  async upload(lost: readonly OffsetRange[]): Promise<void> {
    const { uploads } = this.#parts
    for (const { from, to } of this.#stableOf(lost))
      for (let next = from; next < to;) next = await uploads.run(() => this.#uploadOne({ from: next, to }))
  }

  #stableOf(lost: readonly OffsetRange[]): OffsetRange[] {
    const hosted = this.#hosted
    if (!hosted.hasLog) return []
    const onDisk = rangesWithout(
      rangesWithin(lost, { from: hosted.localStart, to: hosted.end }),
      hosted.log.damage.ranges,
    )
    const row = hosted.tierRow
    if (
      row !== null &&
      agrees(hosted, row) &&
      onDisk.some(({ to }) => Math.min(to, row.end) > hosted.lastStableOffset)
    )
      throw new UnavailableRecords(
        `broker ${hosted.brokerId} has the records, and has not heard yet that they are committed`,
      )
    // Each replica has compacted by itself, so their batches differ.
    return rangesWithin(onDisk, { from: hosted.log.compaction.end, to: this.#stableEnd() })
  }

  /**
   * After a recovery nobody leads before the row is adopted, so a replica that has restarted cannot learn the high watermark. The old row
   * shows what is committed. Without that, records on the disk would count as lost, and be given up.
   */
  #stableEnd(): number {
    const hosted = this.#hosted
    if (hosted.tier?.remote.row !== null) return hosted.lastStableOffset
    const { end, lastEpoch } = this.#parts.clusterView.image.tierOf(hosted.topicId, hosted.id)
    const tieredEnd = commonEnd(hosted, [{ epoch: lastEpoch, start: end - 1 }], end)
    // Their transactions had ended before the upload, but the markers may lie behind the row's end.
    const decidedEnd = hosted.log.transactions.lastStableOffset(hosted.end)
    return Math.max(hosted.lastStableOffset, Math.min(tieredEnd, decidedEnd))
  }

  /** Returns the offset at which the object ends. */
  async #uploadOne({ from, to }: OffsetRange): Promise<number> {
    const { store, tie, limits, expiryClock, uuid, events, isStopped } = this.#parts
    const hosted = this.#hosted
    const { log, leaderEpoch } = hosted
    const { number } = log
    const folder = await tie.folderOf(ownerOf(hosted))
    const isCurrent = (): boolean => log.number === number && !hosted.isTruncating && !isStopped()
    return withUpload(
      { hosted, store, isCurrent, stableEnd: () => this.#stableEnd() },
      from,
      async upload => {
        await upload.fill(to, limits, expiryClock.epoch())
        const range = { from, to: upload.span.to }
        const key = replacementKeyOf(folder, { ...range, leaderEpoch }, uuid())
        const epochs = log.epochs.filter(({ start }) => start < range.to)
        const { body } = await upload.seal(
          { key, number: 0 },
          { logStart: hosted.start, epochs, earlier: [] },
          Buffer.alloc(0),
        )
        await store.write(key, body)
        events.replaced({ ...ownerOf(hosted), ...range })
        return range.to
      },
    )
  }
}
