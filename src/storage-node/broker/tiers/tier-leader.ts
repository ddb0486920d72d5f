import type { OffsetRange, TierRow } from '../../../shared/metadata/tier.ts'
import { lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { packProducers } from '../../records/producers/packed-producers.ts'
import { Producers } from '../../records/producers/producers.ts'
import { UnavailableRecords } from '../../records/unreadable-records.ts'
import type { Footer } from '../../tiers/footer.ts'
import { keyOf } from '../../tiers/keys.ts'
import { type Listing, SegmentTree } from '../../tiers/segment-tree.ts'
import { SegmentUpload, type StableReader } from '../../tiers/segment-upload.ts'
import type { HeldPartition } from '../held-partition.ts'
import { isUnreadable } from '../partition-reads.ts'
import { epochAt, newestSegment } from './adoption.ts'
import { foldersOf, type TierParts } from './tier-parts.ts'

/** A footer has the producers that wrote last, up to this number. */
const PRODUCERS_MAX = 20_000
const COMMIT_AGAIN_MS = 1_000

/** The segment that an upload follows, and the state of the log at the upload's end. */
type Sealing = Pick<Footer, 'epochs'> & {
  readonly after: Listing
  readonly number: number
  readonly producers: Buffer
}

/** Changes the tier of a partition in one leader epoch: first the bucket, then the row. One call at a time. Methods throw {@link UnreadableRecords}. */
export class TierLeader {
  readonly epoch: number
  readonly #held: HeldPartition
  readonly #parts: TierParts
  #attempts = 0

  constructor(held: HeldPartition, parts: TierParts) {
    this.epoch = held.leaderEpoch
    this.#held = held
    this.#parts = parts
  }

  get #row(): TierRow {
    return this.#parts.place.image.tierOf(this.#held.topicId, this.#held.id)
  }

  get #isCurrent(): boolean {
    const { place, isStopped } = this.#parts
    const row = place.image.topicById(this.#held.topicId)?.rows[this.#held.id]
    const partition = row === undefined ? null : place.image.partition(row)
    return (
      place.serves &&
      !isStopped() &&
      partition?.leader === place.brokerId &&
      partition.leaderEpoch === this.epoch
    )
  }

  /** Uploads the next segment, up to `end` at most, and commits it with the log start offset. It may be empty. */
  upload(row: TierRow, end: number): Promise<void> {
    const start = Math.max(row.start, this.#held.start)
    return this.#withUpload(Math.max(row.end, start), upload => this.#upload(row, { start, end }, upload))
  }

  #withUpload(from: number, work: (upload: SegmentUpload) => Promise<void>): Promise<void> {
    const sums = this.#parts.store.beginSums()
    return work(new SegmentUpload(from, this.#read, sums)).finally(() => sums.close())
  }

  async #upload(
    row: TierRow,
    { start, end }: Pick<TierRow, 'start' | 'end'>,
    upload: SegmentUpload,
  ): Promise<void> {
    const { log } = this.#held
    const { ages, limits, store } = this.#parts
    await upload.fill(end, limits, ages.epoch())
    const { to } = upload.span
    const epochs = log.epochs.filter(one => one.start < to)
    const producers = new Producers(packProducers(log.producers.all))
    producers.truncate(to)
    const newest = [...producers.all].sort((a, b) => a.time - b.time).slice(-PRODUCERS_MAX)
    if (!this.#isCurrent) return

    const after = { ...row, start }
    const totals = start === row.start ? row : await new SegmentTree(store, after).totals()
    const sealing = { after, number: row.number + 1, epochs, producers: Buffer.concat(packProducers(newest)) }
    await this.#add(row, { ...after, bytes: totals.bytes, records: totals.records }, upload, sealing)
  }

  readonly #read: StableReader = async (offset, to, bytesMax, loan) => {
    const found = await this.#held.readLocal({
      offset,
      bytesMax,
      upTo: 'lastStableOffset',
      lending: { loan },
    })
    if (isUnreadable(found)) throw found.error
    const batches = found.kind === 'records' ? found.batches.filter(batch => lastOffsetOf(batch) < to) : []
    if (found.kind !== 'records' || batches.length === 0 || !this.#isCurrent)
      throw new UnavailableRecords(`the log has changed at offset ${offset} during the upload`)
    return { batches, aborted: found.aborted }
  }

  /** Commits a log start offset that lies inside the tier. Only then may objects before it be deleted. */
  async raiseStart(row: TierRow, start: number): Promise<void> {
    const totals = await new SegmentTree(this.#parts.store, { ...row, start }).totals()
    await this.#commit(row, { ...row, start, ...totals })
  }

  giveUp(row: TierRow, lost: readonly OffsetRange[]): Promise<void> {
    return this.#commit(row, { ...row, givenUp: [...row.givenUp, ...lost] })
  }

  /**
   * Finds where the bucket ends, after a recovery of the metadata. An empty successor in this epoch seals the choice: else the late
   * upload of a deposed leader could outrank the adopted segment in a second recovery.
   */
  async adopt(row: TierRow): Promise<void> {
    const { store, place } = this.#parts
    const found = await newestSegment(this.#held, row, this.#parts)
    const end = found?.footer.span.to ?? 0
    const start = Math.min(end, Math.max(row.start, found?.footer.logStart ?? 0))
    const latest = Math.max(
      ...[found?.footer.span, ...(found?.footer.earlier ?? [])].map(span => span?.latest ?? -1),
    )
    const after = { start, end, latest, last: found?.ref ?? null, bytes: 0, records: 0 }
    const totals = await new SegmentTree(store, after).totals()
    const adopted = {
      ...row,
      ...after,
      ...totals,
      recordsEnd: end,
      recoveredAt: place.image.cluster.recoveredAt ?? 0,
    }
    const sealing = {
      after,
      number: (found?.ref ?? row).number + 1,
      epochs: found?.footer.epochs ?? [],
      producers: found === null ? Buffer.alloc(0) : await store.part(found.ref.key, found.footer.producers),
    }
    await this.#withUpload(end, empty => this.#add(row, adopted, empty, sealing))
  }

  /** `next`: the new row without the segment. */
  async #add(
    row: TierRow,
    next: TierRow,
    upload: SegmentUpload,
    { after, number, epochs, producers }: Sealing,
  ): Promise<void> {
    const { store, place, limits, ages, uuid } = this.#parts
    const [folder] = foldersOf(place, { topicId: this.#held.topicId, partition: this.#held.id })
    const key = keyOf(folder!, { number, leaderEpoch: this.epoch, attempt: ++this.#attempts }, uuid())
    const earlier = await new SegmentTree(store, after).listBefore(number, limits.groupSize)
    const { ref, body } = await upload.seal(
      { key, number },
      { logStart: next.start, epochs, earlier },
      producers,
    )
    await store.write(key, body)

    const { from, to, bytes, records, latest } = upload.span
    const tier = {
      ...next,
      end: to,
      lastEpoch: epochAt(epochs, to - 1) ?? -1,
      bytes: next.bytes + bytes,
      records: next.records + records,
      recordsEnd: Math.max(next.recordsEnd, upload.recordsEnd),
      latest: Math.max(next.start < from ? next.latest : -1, latest),
      uploadedAt: Math.floor(ages.epoch()),
      last: ref,
      number,
    }
    await this.#commit(row, tier, from)
  }

  /** Resolves when the outcome is known, whatever it is. A failure deletes nothing: the commit may have taken effect all the same. */
  async #commit({ version }: TierRow, next: TierRow, from?: number): Promise<void> {
    const { controller, place, waitForMetadata } = this.#parts
    const { topicId, id: partition } = this.#held
    const givenUp = next.givenUp.filter(({ to }) => to > next.start)
    const tier = { ...next, givenUp, version: version + 1, recoveredAt: place.image.cluster.recoveredAt ?? 0 }
    const isKnown = (): boolean => !this.#isCurrent || this.#row.version !== version
    while (!isKnown()) {
      await controller.commitTier({
        topicId,
        partition,
        leaderEpoch: this.epoch,
        tier,
        ...(from !== undefined && { from }),
      })
      await waitForMetadata(isKnown, COMMIT_AGAIN_MS)
    }
  }
}
