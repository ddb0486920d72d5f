import { commandLine } from 'dmq-wire/base/command-line'
import { assert } from '../../../shared/base/assert.ts'
import type { TierCommit } from '../../../shared/metadata/commands/commit-tier.ts'
import { retentionCountsArrival } from '../../../shared/metadata/retention-config.ts'
import { NO_TIERS, type OffsetRange, type TierRow } from '../../../shared/metadata/tier.ts'
import type { Footer } from '../../tiers/footer.ts'
import { clusterFolderIn, folderOf, keyOf } from '../../tiers/keys.ts'
import { mergedRanges } from '../../tiers/offset-ranges.ts'
import { nullIfDamaged, SegmentTree } from '../../tiers/segment-tree.ts'
import type { SegmentUpload } from '../../tiers/segment-upload.ts'
import { DamagedObject } from '../../tiers/tier-store.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import {
  agrees,
  epochAt,
  type FoundSegment,
  inheritedIn,
  newestSegment,
  segmentAtLocalStart,
} from './adoption.ts'
import { type LogState, stateBefore, stateOfLog, withUpload } from './log-upload.ts'
import { ownerOf, type TierParts } from './tier-parts.ts'

const COMMIT_AGAIN_MS = 1_000
const NO_STATE: LogState = { epochs: [], producers: Buffer.alloc(0) }

/**
 * Changes the tier of a partition in one leader epoch: first the bucket, then the row. Each method is a step of `tier-steps.ts`.
 * One call at a time. Methods throw {@link UnreadableRecords}.
 */
export class TierLeader {
  readonly epoch: number
  readonly #hosted: HostedPartition
  readonly #parts: TierParts
  /** Objects in which {@link extend} has not found what it looks for. */
  readonly #passed = new Set<string>()
  #attempts = 0

  constructor(hosted: HostedPartition, parts: TierParts) {
    this.epoch = hosted.leaderEpoch
    this.#hosted = hosted
    this.#parts = parts
  }

  get #row(): TierRow {
    return this.#parts.clusterView.image.tierOf(this.#hosted.topicId, this.#hosted.id)
  }

  get #isCurrent(): boolean {
    const { clusterView, isStopped } = this.#parts
    const row = clusterView.image.topicById(this.#hosted.topicId)?.rows[this.#hosted.id]
    const partition = row === undefined ? null : clusterView.image.partition(row)
    return (
      clusterView.serves &&
      !isStopped() &&
      partition?.leader === clusterView.brokerId &&
      partition.leaderEpoch === this.epoch
    )
  }

  /** Uploads the next segment, up to `end` at most, and commits it with the log start offset. It may be empty. */
  upload(row: TierRow, end: number): Promise<void> {
    const { limits, expiryClock } = this.#parts
    return this.#append(row, upload => upload.fill(end, limits, expiryClock.epoch()))
  }

  /** Lets the list go on behind records that have no segment: replacements have them, or they are given up. */
  bridge(row: TierRow, end: number): Promise<void> {
    return this.#append(row, async upload => upload.bridge(end, this.#parts.expiryClock.epoch()))
  }

  async #append(row: TierRow, fill: (upload: SegmentUpload) => Promise<void>): Promise<void> {
    const { store, tie } = this.#parts
    await tie.require()
    const start = Math.max(row.start, this.#hosted.start)
    await this.#withUpload(Math.max(row.end, start), async upload => {
      await fill(upload)
      if (!this.#isCurrent) return
      const state = stateOfLog(this.#hosted, upload.span.to)
      const { bytes, records } =
        start === row.start ? row : await new SegmentTree(store, { ...row, start }).totals()
      await this.#add(row, { ...row, start, bytes, records }, upload, state)
    })
  }

  #withUpload(from: number, work: (upload: SegmentUpload) => Promise<void>): Promise<void> {
    const { image } = this.#parts.clusterView
    const config = image.configOf(image.topicById(this.#hosted.topicId) ?? { config: {} })
    const countsArrival = retentionCountsArrival(image.cluster, config)
    return withUpload(
      { hosted: this.#hosted, store: this.#parts.store, countsArrival, isCurrent: () => this.#isCurrent },
      from,
      work,
    )
  }

  /** Commits a log start offset that lies inside the tier. Only then may objects before it be deleted. */
  async raiseStart(row: TierRow, start: number): Promise<void> {
    assert(row.start < start && start < row.end, 'the new start lies inside the tier')
    const totals = await new SegmentTree(this.#parts.store, { ...row, start }).totals()
    await this.#commit(row, { ...row, start, ...totals })
  }

  giveUp(row: TierRow, lost: readonly OffsetRange[]): Promise<void> {
    return this.#commit(row, { ...row, givenUp: mergedRanges([...row.givenUp, ...lost]) })
  }

  /** Takes the row of a snapshot whole. The log may be from an earlier moment, or empty, and then goes on at the row's end. */
  restore(row: TierRow): Promise<void> {
    const { formerIds } = this.#parts.clusterView.image.cluster.tiers!
    return this.#commit(row, { ...row, inherited: inheritedIn(row, formerIds) })
  }

  /** Makes the list reach to the local start, by a segment that the row does not know. False: the bucket has none. */
  async extend(row: TierRow): Promise<boolean> {
    await this.#parts.tie.refuseIfWrong()
    const end = this.#hosted.localStart
    const found = await segmentAtLocalStart(this.#hosted, row, this.#parts, this.#passed)
    if (found === null) return false
    if (end !== this.#hosted.localStart) return true

    const { ref } = found
    const folder = clusterFolderIn(ref.key)
    const isInherited = row.inherited?.[folder] !== undefined
    const extended = {
      ...(await this.#rowEndingWith(row, found, end, row.start)),
      number: Math.max(row.number, ref.number),
      ...(isInherited && { inherited: { ...row.inherited, [folder]: ref.number } }),
    }
    await this.#commit(row, extended, { isExtension: true })
    return true
  }

  /**
   * Finds where the bucket ends, after a recovery of the metadata. An empty successor in this epoch seals the choice: else the late
   * upload of a deposed leader could outrank the adopted segment in a second recovery.
   */
  async adopt(row: TierRow, where: 'original' | 'own', givesUpLast: boolean): Promise<void> {
    const { store, clusterView, tie } = this.#parts
    const own = await tie.require()
    const { formerIds } = clusterView.image.cluster.tiers ?? NO_TIERS
    const folder = where === 'own' ? own : formerIds[0]!
    const objects = folderOf(folder, ownerOf(this.#hosted))
    const found = await newestSegment(this.#hosted, row, objects, store, givesUpLast).catch(error =>
      this.#waitFor(error),
    )
    // What it adopts is no longer newer than the snapshot, and so must outlast `--delete-newer`.
    const inheritance = where === 'original' && {
      inherited: { ...inheritedIn(row, formerIds), ...(found && { [folder]: found.ref.number }) },
    }
    if (found === null) {
      // The bucket may be a replica that lags. What follows the named object would arrive after it.
      const footer = await this.#lastFooter(row, givesUpLast)
      return this.#addEmpty(row, { ...row, ...inheritance }, await this.#stateAtEnd(row, footer))
    }

    const { span, logStart } = found.footer
    const adopted = await this.#rowEndingWith(
      row,
      found,
      span.to,
      Math.min(span.to, Math.max(row.start, logStart)),
    )
    await this.#addEmpty(
      row,
      { ...adopted, ...inheritance, number: found.ref.number },
      await this.#stateAtEnd(adopted, found.footer),
    )
  }

  /** Makes sure that the last footer has the state at the row's end. It may be lost, or go on with records of a clone's original. */
  async seal(row: TierRow, givesUpLast: boolean): Promise<void> {
    const footer = await this.#lastFooter(row, givesUpLast || agrees(this.#hosted, row))
    const isUsable =
      footer?.span.to === row.end &&
      (await this.#parts.store.part(footer.key, footer.producers).catch(nullIfDamaged))
    if (!isUsable) await this.#addEmpty(row, row, await this.#stateAtEnd(row, footer))
  }

  /** Null: the row names no object, or it is lost and `mayBeLost`. */
  async #lastFooter({ last }: TierRow, mayBeLost: boolean): Promise<Footer | null> {
    if (last === null) return null
    return this.#parts.store
      .readFooter(last)
      .catch(error => (mayBeLost ? nullIfDamaged(error) : this.#waitFor(error)))
  }

  /** Throws the error. To that of a lost object it adds what an operator can do. */
  #waitFor(error: unknown): never {
    if (!(error instanceof DamagedObject)) throw error
    const name = `${this.#parts.clusterView.image.topicById(this.#hosted.topicId)?.name}-${this.#hosted.id}`
    throw new DamagedObject(
      `it waits for its last object. Put that back, or go on without it by ${commandLine('topic damage', [name], { '--give-up': true })}. ${error.message}`,
    )
  }

  /** Takes it from the best source that there is. Without any, producers are forgotten, as they are after their expiry. */
  async #stateAtEnd(row: TierRow, footer: Footer | null): Promise<LogState> {
    const { end, lastEpoch } = row
    const producers =
      footer && (await this.#parts.store.part(footer.key, footer.producers).catch(nullIfDamaged))
    if (producers && footer.span.to === end) return { epochs: footer.epochs, producers }
    if (end === 0) return NO_STATE
    if (agrees(this.#hosted, row)) return stateOfLog(this.#hosted, end)
    return stateBefore(
      end,
      footer?.epochs ?? [{ epoch: lastEpoch, start: end - 1 }],
      producers ? [producers] : [],
    )
  }

  async #rowEndingWith(
    row: TierRow,
    { ref, footer }: FoundSegment,
    end: number,
    start: number,
  ): Promise<TierRow> {
    const latest = Math.max(...[footer.span, ...footer.earlier].map(span => span.latest))
    const lastEpoch = epochAt(footer.epochs, end - 1) ?? -1
    const listing = { start, end, latest, last: ref, bytes: 0, records: 0 }
    return {
      ...row,
      ...listing,
      ...(await new SegmentTree(this.#parts.store, listing).totals()),
      lastEpoch,
      recordsEnd: end,
    }
  }

  #addEmpty(row: TierRow, next: TierRow, state: LogState): Promise<void> {
    return this.#withUpload(next.end, empty => this.#add(row, next, empty, state))
  }

  /** `next`: the new row without the segment. `state`: that of the log at the segment's end. */
  async #add(
    row: TierRow,
    next: TierRow,
    upload: SegmentUpload,
    { epochs, producers }: LogState,
  ): Promise<void> {
    const { store, tie, limits, expiryClock, uuid } = this.#parts
    const { from, to, bytes, records, latest } = upload.span
    assert(from === Math.max(next.start, next.end), 'a segment begins where the list ends')
    const number = next.number + 1
    const name = { number, leaderEpoch: this.epoch, attempt: ++this.#attempts }
    const key = keyOf(await tie.folderOf(ownerOf(this.#hosted)), name, uuid())
    const earlier = await new SegmentTree(store, next).listBefore(number, limits.groupSize)
    const { ref, body } = await upload.seal(
      { key, number },
      { logStart: next.start, epochs, earlier },
      producers,
    )
    await store.write(key, body)

    const tier = {
      ...next,
      end: to,
      lastEpoch: epochAt(epochs, to - 1) ?? -1,
      bytes: next.bytes + bytes,
      records: next.records + records,
      recordsEnd: Math.max(next.recordsEnd, upload.recordsEnd),
      latest: Math.max(next.start < from ? next.latest : -1, latest),
      uploadedAt: Math.floor(expiryClock.epoch()),
      last: ref,
      number,
    }
    await this.#commit(row, tier, { from })
  }

  /** Resolves when the outcome is known, whatever it is. A failure deletes nothing: the commit may have taken effect all the same. */
  async #commit(
    { version }: TierRow,
    next: TierRow,
    how: Pick<TierCommit, 'from' | 'isExtension'> = {},
  ): Promise<void> {
    const { controller, clusterView, waitForMetadata } = this.#parts
    const givenUp = next.givenUp.filter(({ to }) => to > next.start)
    const tier = {
      ...next,
      givenUp,
      version: version + 1,
      recoveredAt: clusterView.image.cluster.recoveredAt ?? 0,
    }
    const isKnown = (): boolean => !this.#isCurrent || this.#row.version !== version
    while (!isKnown()) {
      await controller.commitTier({ ...ownerOf(this.#hosted), leaderEpoch: this.epoch, tier, ...how })
      await waitForMetadata(isKnown, COMMIT_AGAIN_MS)
    }
  }
}
