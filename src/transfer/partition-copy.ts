import {
  batchFrom,
  covers,
  type LastRecord,
  recordDigest,
  withoutProducer,
} from '../protocol/kafka/copied-batches.ts'
import { type AbortedFrom, seenBatches } from '../protocol/kafka/fetched-batches.ts'
import {
  BATCH_FORMAT,
  baseOffsetOf,
  isSound,
  lastOffsetOf,
  leaderEpochOf,
  recordCountOf,
  timeOf,
} from '../protocol/kafka/record-batch.ts'
import type { Piece } from '../protocol/rest/copy-schemas.ts'
import { nameOf, type Place, type SourcePartition, type Wanted } from './ends.ts'

export type PartitionRules = {
  /** The copy ends before the first batch with a later time. */
  readonly until?: number | undefined
  readonly skipsLost?: boolean | undefined
}

/** How far one partition is copied, and what goes next. It neither reads nor writes. */
export class PartitionCopy implements Place {
  readonly topic: string
  readonly partition: number
  /** The name of its topic at the target. */
  readonly into: string
  readonly origin: string
  readonly #rules: PartitionRules
  source: SourcePartition = { start: 0, end: 0, written: 0, lane: 0 }
  /** The end of the target's log; null: it has to be asked for. */
  end: number | null = null
  /** Why it is copied no further. */
  fault: string | null = null
  /** True: the source cannot show it now, and it is passed over. */
  isAway = false
  /** The time of the newest record that this run has copied. */
  newest: number | null = null
  /** The time of the last record of an earlier run, if the source has removed some of those that came before this run. */
  compactedAfter: number | null = null
  /** That time, and the end of the source when this run began. */
  #resumed: { readonly time: number; readonly end: number } | null = null
  #untilOffset = Number.POSITIVE_INFINITY
  /** A record that the source has to show again, before anything is added. */
  #toCheck: LastRecord | null = null
  /** The copy was up to date once. Before that, a log may begin anywhere. */
  #wasWhole: boolean
  #epoch = -1
  #pending = { end: -1, epoch: -1 }

  constructor(
    place: Place & { readonly into: string; readonly origin: string },
    rules: PartitionRules,
    wasWhole = false,
  ) {
    this.#wasWhole = wasWhole
    this.topic = place.topic
    this.partition = place.partition
    this.into = place.into
    this.origin = place.origin
    this.#rules = rules
  }

  /** Offsets that are still to be copied. */
  get lag(): number {
    return Math.max(
      0,
      Math.min(this.source.end, this.#untilOffset) - Math.max(this.end ?? 0, this.source.start),
    )
  }

  get isDone(): boolean {
    return (
      this.fault !== null ||
      this.isAway ||
      (this.end !== null &&
        this.#toCheck === null &&
        this.end >= Math.min(this.source.end, this.#untilOffset))
    )
  }

  stop(why: string): void {
    this.fault ??= `${nameOf(this)}: ${why}`
  }

  /** Notes what the source has now. */
  follow(source: SourcePartition): void {
    this.isAway = source.away !== undefined
    if (this.isAway) return
    this.#wasWhole ||= this.end === 0 && this.source.end === 0
    this.source = source
    if (this.#toCheck !== null && (this.#toCheck.offset < source.start || this.#toCheck.offset >= source.end))
      this.#toCheck = null
    const end = this.end ?? 0
    if (end > source.written) this.diverged(source.written)
    else if ((end > 0 || (this.end === 0 && this.#wasWhole)) && end < source.start && !this.#rules.skipsLost)
      this.stop(
        `the source has deleted the offsets ${end} to ${source.start - 1} before they were copied. --skip-lost goes on without them`,
      )
  }

  diverged(from: number): void {
    this.stop(
      `the source has lost or replaced records that are in the copy, from offset ${from} or earlier. The copy stays; copy the topic anew under another name`,
    )
  }

  /** Notes where the target's log ends. */
  reached(end: number, last?: LastRecord): void {
    const isOwn = end === this.#pending.end
    this.#epoch = isOwn ? this.#pending.epoch : -1
    this.#pending = { end: -1, epoch: -1 }
    this.#toCheck = last ?? null
    if (last !== undefined) this.#resumed = { time: last.time, end: this.source.end }
    this.end = end
    // Otherwise another command may have gone beyond what this one knows of the source.
    if (end <= this.source.written) this.follow(this.source)
    else this.#toCheck = null
  }

  /** Null: nothing has to be read. */
  get wanted(): Wanted | null {
    const offset = this.#toCheck?.offset ?? Math.max(this.end!, this.source.start)
    const { topic, partition, origin } = this
    return offset >= this.source.end
      ? null
      : { topic, partition, origin, offset, epoch: offset === this.end ? this.#epoch : -1 }
  }

  /** Takes what was read at {@link wanted}. Returns what the target is to get; null: nothing. */
  async take(fetched: readonly Buffer[], aborted: readonly AbortedFrom[]): Promise<Piece | null> {
    const bad = fetched.findIndex(batch => !isSound(batch))
    if (bad === 0) {
      const why =
        (fetched[0]![16] ?? BATCH_FORMAT) < BATCH_FORMAT
          ? 'has a format from before Kafka 0.11, which DMQ does not store'
          : 'is damaged'
      this.stop(`the batch at offset ${baseOffsetOf(fetched[0]!)} ${why}`)
      return null
    }
    const all = bad < 0 ? fetched : fetched.slice(0, bad)
    if (all.length > 0 && !(await this.#isSame(all[0]!))) return null

    const [at, { start }] = [this.end!, this.source]
    const batches = covers(at, Math.max(at, start))
    const seen = new Set(seenBatches(all, aborted))
    let [covered, read, epoch] = [Math.max(at, start), Math.max(at, start), -1]
    for (const batch of all.filter(one => lastOffsetOf(one) >= read)) {
      const hasRecords = seen.has(batch) && recordCountOf(batch) > 0
      if (hasRecords && timeOf(batch) > (this.#rules.until ?? Number.POSITIVE_INFINITY)) {
        this.#untilOffset = read
        break
      }
      const hasHoles = recordCountOf(batch) <= lastOffsetOf(batch) - Math.min(read, baseOffsetOf(batch))
      if (hasHoles && this.#resumed !== null && read < this.#resumed.end)
        this.compactedAfter = this.#resumed.time
      epoch = leaderEpochOf(batch)
      read = lastOffsetOf(batch) + 1
      if (!hasRecords) continue
      const part = withoutProducer(await batchFrom(covered, batch))
      batches.push(...covers(covered, baseOffsetOf(part)), part)
      this.newest = timeOf(batch)
      covered = read
    }
    batches.push(...covers(covered, read))
    if (batches.length === 0) return null
    this.#pending = { end: read, epoch }
    return { partition: this.partition, at, start: at === 0 ? start : 0, batches }
  }

  /** Compaction may have taken the record away. Then nothing speaks against the source. */
  async #isSame(first: Buffer): Promise<boolean> {
    const check = this.#toCheck
    if (check === null) return true
    this.#toCheck = null
    const found = await recordDigest(first, check.offset)
    if (found !== null && found.digest !== check.digest) this.diverged(check.offset)
    if (found !== null && timeOf(first) > (this.#rules.until ?? Number.POSITIVE_INFINITY))
      this.stop(
        'the copy has later records than --until allows. Copy it anew, under another name with --rename',
      )
    return this.fault === null
  }
}
