import type { OffsetRange, TierRow } from '../../../shared/metadata/tier.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UnavailableRecords } from '../../records/unreadable-records.ts'
import { mergedRanges, rangesWithin, rangesWithout } from '../../tiers/offset-ranges.ts'
import type { Replacements } from '../../tiers/replacements.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { awayText } from '../repair/away-text.ts'
import { differences } from './differences.ts'
import { ownerOf, type TierParts } from './tier-parts.ts'

export type LostObjectsParts = TierParts & {
  readonly replacements: Replacements
  /** Asks the bucket for an offset once more. Resolves with whether it has given it. */
  readonly probe: (offset: number) => Promise<boolean>
}

/** The records of a partition that the bucket has lost, as far as this node knows. Methods throw {@link UnreadableRecords}. */
export class LostObjects {
  readonly #hosted: HostedPartition
  readonly #parts: LostObjectsParts
  /** What a listing has not found, and what readers have failed at. Only a read finds an object that is there but damaged. */
  #missing: OffsetRange[] = []
  #met: OffsetRange[] = []
  #repairAt = 0

  constructor(hosted: HostedPartition, parts: LostObjectsParts) {
    this.#hosted = hosted
    this.#parts = parts
  }

  get #row(): TierRow {
    return this.#parts.clusterView.image.tierOf(this.#hosted.topicId, this.#hosted.id)
  }

  /** Ascending, and without what has expired or was given up. */
  get ranges(): OffsetRange[] {
    return this.#missing.length + this.#met.length === 0 ? [] : this.#wanted([...this.#missing, ...this.#met])
  }

  #wanted(ranges: readonly OffsetRange[]): OffsetRange[] {
    const { start, end, givenUp } = this.#row
    const kept = { from: Math.max(start, this.#hosted.start), to: Math.max(end, this.#hosted.localStart) }
    return rangesWithout(rangesWithin(ranges, kept), givenUp)
  }

  get isRepairDue(): boolean {
    return this.#parts.expiryClock.monotonic() >= this.#repairAt && this.ranges.length > 0
  }

  /** Notes that a read has failed. */
  met({ from, to }: OffsetRange, reason: string): void {
    if (this.#report([{ from, to }], reason)) this.#met = [...this.#wanted(this.#met), { from, to }]
  }

  /** Notes that the bucket has given these offsets. They may have been put back. */
  sound(range: OffsetRange): void {
    if (this.#missing.length > 0) this.#missing = rangesWithout(this.#missing, [range])
    if (this.#met.length > 0)
      this.#met = this.#met.filter(({ from, to }) => to <= range.from || range.to <= from)
  }

  /** Returns whether any of them is news. */
  #report(ranges: readonly OffsetRange[], reason: string): boolean {
    const news = rangesWithout(this.#wanted(ranges), this.ranges)
    for (const range of news) this.#parts.events.lost({ ...ownerOf(this.#hosted), ...range, reason })
    if (news.length > 0) this.#repairAt = 0
    return news.length > 0
  }

  /** Compares the list with the bucket, and so finds all that is missing. */
  async search(): Promise<void> {
    const hosted = this.#hosted
    const row = this.#row
    await this.#parts.tie.refuseIfWrong()
    const missing: OffsetRange[] = []
    let reason = 'no object of the list has them'
    for await (const one of differences(ownerOf(hosted), row, this.#parts)) {
      if (!('missing' in one)) continue
      if (missing.at(-1)?.to !== one.missing.from) missing.push(one.missing)
      else missing.push({ from: missing.pop()!.from, to: one.missing.to })
      reason = `objects such as ${one.key} are missing`
    }
    // A follower's leader may have these records on its disk.
    if (hosted.isLeader) missing.push({ from: Math.max(row.end, row.droppedEnd), to: hosted.localStart })
    const lacking = await this.#parts.replacements.lacking(this.#wanted(missing))
    this.#report(lacking, reason)
    this.#met = rangesWithout(this.#met, lacking)
    this.#missing = lacking
  }

  /**
   * Searches, and lets the replicas upload again what they have. Returns why one of them may still have records that stay lost;
   * null: none has.
   */
  async repair(): Promise<string | null> {
    const { clusterView, expiryClock, limits } = this.#parts
    await this.search()
    await this.#lookAgain()
    const others = this.#hosted.replica.partition.replicas.filter(id => id !== clusterView.brokerId)
    let doubt: string | null = null
    for (const brokerId of [clusterView.brokerId, ...others]) {
      if (this.ranges.length === 0) break
      const fault = await this.#ask(brokerId, this.ranges)
      doubt ??= fault
      await this.#lookAgain()
    }
    const isOpen = doubt !== null && this.ranges.length > 0
    this.#repairAt = expiryClock.monotonic() + (isOpen ? limits.repairMs / 10 : limits.repairMs)
    return isOpen ? doubt : null
  }

  /** Returns why the replica has not uploaded all that it has; null: it has. */
  async #ask(brokerId: number, ranges: readonly OffsetRange[]): Promise<string | null> {
    const { clusterView, peers, isStopped } = this.#parts
    if (clusterView.image.broker(brokerId) === undefined) return null
    if (!clusterView.image.isActive(brokerId)) return awayText(brokerId)
    while (!isStopped()) {
      const state = await peers.ask(brokerId, messages.reupload, {
        ...ownerOf(this.#hosted),
        ranges: [...ranges],
      })
      if (state === null) return `broker ${brokerId} may have them, and does not answer`
      if (state.isDone) return state.fault
    }
    throw new UnavailableRecords('this broker is stopping')
  }

  /** Forgets what has been replaced or put back. */
  async #lookAgain(): Promise<void> {
    const { replacements, probe } = this.#parts
    this.#missing = await replacements.lacking(this.#wanted(this.#missing))
    const asked = this.#wanted(this.#met)
    const still: OffsetRange[] = []
    for (const range of asked) {
      const lacking = await replacements.lacking([range])
      // A replacement may be damaged too.
      const suspects = lacking.length > 0 ? lacking : [range]
      if (!(await probe(suspects[0]!.from))) still.push(...suspects)
    }
    this.#met = mergedRanges([...rangesWithout(this.#met, asked), ...still])
  }
}
