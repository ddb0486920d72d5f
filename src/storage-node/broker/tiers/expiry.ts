import type { OffsetRange, TierRow } from '../../../shared/metadata/tier.ts'
import type { Kept } from '../../records/kept.ts'
import { UnavailableRecords } from '../../records/unreadable-records.ts'
import type { ListEntry } from '../../tiers/footer.ts'
import { rangesWithin, rangesWithout } from '../../tiers/offset-ranges.ts'
import { nullIfDamaged, SegmentTree } from '../../tiers/segment-tree.ts'
import type { TierStore } from '../../tiers/tier-store.ts'
import { DamagedObject } from '../../tiers/tier-store.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { contradicts } from './adoption.ts'

/** An upload is remembered for each such share of the local retention. */
const MARKS = 8

/** Finds what is too old for the disk of a replica, and for both tiers. */
export class Expiry {
  readonly #hosted: HostedPartition
  readonly #store: TierStore
  #uploads: Pick<TierRow, 'end' | 'uploadedAt'>[] = []
  /** The first segment as of a start of the row. While it stays, retention needs no request. */
  #oldest: { readonly start: number; readonly segment: ListEntry } | null = null

  constructor(hosted: HostedPartition, store: TierStore) {
    this.#hosted = hosted
    this.#store = store
  }

  /** Returns where the local log may begin. Records count from their upload at the latest, so that future timestamps pin no file. */
  localStartFor(row: TierRow, { since, bytesMax }: Kept, now: number): number {
    const { log } = this.#hosted
    const uploads = this.#uploads.filter(({ end }) => end > log.start && end <= row.end)
    if (row.uploadedAt - (uploads.at(-1)?.uploadedAt ?? 0) >= (now - since) / MARKS) uploads.push(row)
    this.#uploads = uploads
    const byUpload = [...uploads, row].findLast(({ uploadedAt }) => uploadedAt < since)?.end ?? 0
    // The bucket has what the disk has lost.
    const byDamage = log.damage.ranges.findLast(({ to }) => to <= row.end)?.to ?? 0
    const wanted = Math.min(
      row.end,
      log.durableEnd,
      Math.max(byUpload, byDamage, log.truncator.retentionStart({ since, bytesMax })),
    )
    // Only whole files free the disk.
    return wanted >= log.flushedEnd ? wanted : (log.segments.holding(wanted)?.base ?? log.start)
  }

  /**
   * Looks in the bucket for the records of the disk before `end`, and returns those that no listed object has. `lost` is told why.
   * Throws if an object has other leader epochs than this replica.
   */
  async unlisted(row: TierRow, end: number, lost: (reason: string) => void): Promise<OffsetRange[]> {
    const leaving = { from: Math.max(this.#hosted.localStart, row.start), to: end }
    const wanted = rangesWithout([leaving], row.givenUp)
    const isWanted = (span: OffsetRange): boolean => rangesWithin(wanted, span).length > 0
    const found: OffsetRange[] = []
    for await (const { ref, from, to } of new SegmentTree(this.#store, row).segments(isWanted)) {
      const footer = await this.#store.readFooter(ref).catch(error => {
        if (error instanceof DamagedObject) lost(error.message)
        return nullIfDamaged(error)
      })
      if (footer === null || footer.chunks.length === 0) continue
      if (contradicts(this.#hosted, { ...footer, span: { ...footer.span, to } }))
        throw new UnavailableRecords(`${ref.key} has other records than this replica`)
      found.push({ from: Math.max(from, footer.span.from), to })
    }
    return rangesWithout(wanted, found)
  }

  /** Returns where the log should begin. Each offset counts once. If the whole tier has expired, that needs no request. */
  async logStartFor(row: TierRow, kept: Kept): Promise<number> {
    const { since, bytesMax } = kept
    const hosted = this.#hosted
    const waiting = hosted.bytesFrom(row.end)
    const behindTier = (): number => Math.max(row.end, hosted.log.truncator.retentionStart(kept))
    if (row.end <= hosted.start || row.latest < since || waiting >= bytesMax) return behindTier()

    let bytes = row.bytes + waiting
    const stays = (entry: ListEntry): boolean => entry.latest >= since && bytes - entry.bytes < bytesMax
    const keepsAll = since === Number.NEGATIVE_INFINITY && bytes <= bytesMax
    if (keepsAll || (this.#oldest?.start === row.start && stays(this.#oldest.segment))) return hosted.start
    const segment = await new SegmentTree(this.#store, row).first(entry => {
      const isCutGroup = entry.from < row.start && entry.firstNumber < entry.ref.number
      if (isCutGroup || stays(entry)) return true
      bytes -= entry.bytes
      return false
    })
    if (segment === null) return behindTier()
    this.#oldest = { start: Math.max(row.start, segment.from), segment }
    return segment.from
  }
}
