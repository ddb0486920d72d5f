import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import { batchContentFault } from '../../shared/protocol/kafka/batch-content.ts'
import {
  batchPart,
  covers,
  type LastRecord,
  recordDigest,
  withoutProducer,
} from '../../shared/protocol/kafka/copied-batches.ts'
import { type AbortedFrom, seenBatches } from '../../shared/protocol/kafka/fetched-batches.ts'
import {
  BATCH_FORMAT,
  baseOffsetOf,
  isSound,
  lastOffsetOf,
  leaderEpochOf,
  recordCountOf,
  timeOf,
} from '../../shared/protocol/kafka/record-batch.ts'
import type { Piece } from '../../shared/protocol/rest/copy-schemas.ts'
import { nameOf, rangeText, type SourcePartition, type Wanted } from './ends.ts'
import { UnreadableBatches } from './unreadable-batches.ts'

export type PartitionRules = {
  /** The copy ends before the first batch with a later time. */
  readonly until?: number | undefined
  readonly skipsLost?: boolean | undefined
  readonly skipsDamaged?: boolean | undefined
  readonly tell: (note: string) => void
}

/** `into`: the name of its topic at the target. */
export type CopiedPlace = TopicPartition & { readonly into: string; readonly origin: string }

/**
 * How far one partition is copied, and what goes next. It neither reads nor writes.
 *
 * Its goal is the end that the source showed at the first look of a round. Compaction makes that too little: a record may be
 * removed before it is read, for a newer one beyond the goal. So after a hole the goal moves to the end of a later look,
 * until a stretch has no holes.
 */
export class PartitionCopy implements CopiedPlace {
  readonly topic: string
  readonly partition: number
  readonly into: string
  readonly origin: string
  readonly #rules: PartitionRules
  readonly #unreadable: UnreadableBatches
  source: SourcePartition = { start: 0, end: 0, written: 0, lane: 0 }
  /** The end of the target's log; null: it has to be asked for. */
  end: number | null = null
  /** The start of that log; null: it is not told. */
  start: number | null = null
  /** Why it is copied no further. */
  fault: string | null = null
  /** True: one of the two ends cannot serve it now, and the round goes on without it. */
  isPassedOver = false
  /** True: the source may remove records from the middle of its log. */
  isCompacted = false
  /** The time of the newest record that this run has copied. */
  newest: number | null = null
  /** The time of the last record that an earlier run has copied. */
  resumedAfter: number | null = null
  /** Compaction has removed records before this round read them, behind one of this time; 0: it is not known. Null: it has not. */
  missedAfter: number | null = null
  /** Whether the target had nothing when this run first asked. */
  wasEmpty: boolean | null = null
  /** Nothing from this offset on is copied for now. */
  limit = Number.POSITIVE_INFINITY
  /** Returns why it must not go past a hole that follows a record of this time; null: it may. */
  holeFault: (lastAt: number | null) => string | null = () => null
  /** Returns a batch with the names that the target has, if its records have names of the source. */
  renameRecords: (batch: Buffer) => Promise<Buffer> = async batch => batch
  /** The time of the last record that the target is known to have. */
  #lastAt: number | null = null
  #isAway = false
  #goal: number | null = null
  #hasHoleSinceLook = false
  /** The target has more than the source showed. Either another command has got further, or the source has lost its tail. */
  #isAhead = false
  #untilOffset = Number.POSITIVE_INFINITY
  /** A record that the source has to show again, before anything is added. */
  #toCheck: LastRecord | null = null
  /** The copy was up to date once. Before that, a log may begin anywhere. */
  #wasWhole: boolean
  #epoch = -1
  #pending = { end: -1, epoch: -1 }

  constructor(place: CopiedPlace, rules: PartitionRules, wasWhole = false) {
    this.#wasWhole = wasWhole
    this.topic = place.topic
    this.partition = place.partition
    this.into = place.into
    this.origin = place.origin
    this.#rules = rules
    this.#unreadable = new UnreadableBatches(place, rules.tell)
  }

  /** Offsets that are still to be copied. */
  get lag(): number {
    return Math.max(
      0,
      Math.min(this.source.end, this.#untilOffset) - Math.max(this.end ?? 0, this.source.start),
    )
  }

  get #isAtGoal(): boolean {
    if (this.end === null || this.#goal === null || this.#toCheck !== null) return false
    return this.end >= Math.min(this.#goal, this.#untilOffset)
  }

  /** True: it has reached the time up to which it is to be copied. */
  get isAtUntil(): boolean {
    return this.end !== null && this.end >= this.#untilOffset
  }

  /** True: only its {@link limit} keeps it from going on. */
  get isHeld(): boolean {
    if (this.#isAtRest || this.end === null || this.#toCheck !== null) return false
    return this.limit < this.source.end && Math.max(this.end, this.source.start) >= this.limit
  }

  /** True: nothing can be copied before the next look at the source. */
  get isDone(): boolean {
    return this.#isAtRest || this.isHeld
  }

  get #isAtRest(): boolean {
    return this.fault !== null || this.isPassedOver || this.#isAway || this.#isAhead || this.#isAtGoal
  }

  /** True: only another look at the source tells whether it is whole. */
  get needsLook(): boolean {
    const isOpen = this.fault === null && !this.isPassedOver && !this.#isAway
    return isOpen && (this.#isAhead || this.#hasHoleSinceLook)
  }

  /** True: the target has all that the source had when the round began, and a value of every key that was live then and still is. */
  get isWhole(): boolean {
    return this.fault === null && this.#isAtGoal && !this.#hasHoleSinceLook && !this.#isAhead
  }

  stop(why: string): void {
    this.fault ??= `${nameOf(this)}: ${why}`
  }

  beginRound(): void {
    this.#goal = null
    this.isPassedOver = false
  }

  /** Notes what the source has now. */
  follow(source: SourcePartition): void {
    this.#isAway = source.away !== undefined
    if (this.#isAway) return
    this.#wasWhole ||= this.end === 0 && this.source.end === 0
    const { start } = this.source
    if (!this.#wasWhole && !this.end && this.#goal !== null && source.start > start)
      this.#rules.tell(
        `${nameOf(this)}: the source has deleted the ${rangeText({ from: start, to: source.start })} during this run. The copy begins behind them`,
      )
    this.source = source
    if (this.#goal === null || this.#hasHoleSinceLook) this.#goal = source.end
    this.#goal = Math.min(this.#goal, source.end)
    this.#hasHoleSinceLook = false
    this.#isAhead = false
    this.#compareEnds()
  }

  #compareEnds(): void {
    const { start, end: stable, written } = this.source
    if (this.#toCheck !== null && (this.#toCheck.offset < start || this.#toCheck.offset >= stable))
      this.#toCheck = null
    const end = this.end ?? 0
    if (end > written) return this.diverged(written)
    if (end >= start || !(end > 0 || (this.end === 0 && this.#wasWhole))) return
    const lost = `the source has deleted the ${rangeText({ from: end, to: start })} before they were copied`
    if (this.#rules.skipsLost) this.#rules.tell(`${nameOf(this)}: ${lost}. The copy goes on without them`)
    else this.stop(`${lost}. --skip-lost goes on without them`)
  }

  diverged(from: number): void {
    this.stop(
      `the source has lost or replaced records that are in the copy, from offset ${from} or earlier. The copy stays; copy the topic again under another name`,
    )
  }

  /** Notes where the target's log ends. */
  reached(end: number, last?: LastRecord): void {
    const isOwn = end === this.#pending.end
    const isSame = end === this.end
    this.#epoch = isOwn ? this.#pending.epoch : isSame ? this.#epoch : -1
    this.#pending = { end: -1, epoch: -1 }
    this.#toCheck = last ?? null
    this.resumedAfter ??= last?.time ?? null
    this.#lastAt = last?.time ?? (isOwn ? this.newest : null) ?? this.#lastAt
    this.wasEmpty ??= end === 0
    this.end = end
    // What was read from the source proves that it has these offsets, though no look has shown them yet.
    if (isOwn && end > this.source.end)
      this.source = { ...this.source, end, written: Math.max(end, this.source.written) }
    this.#isAhead = end > this.source.written
    if (!this.#isAhead) this.#compareEnds()
  }

  /** Notes that compaction has removed records which were still to be read. They have followed one of this time. */
  noteHole(lastAt: number | null = null): void {
    if (this.isCompacted)
      this.missedAfter = Math.min(this.missedAfter ?? Number.POSITIVE_INFINITY, lastAt ?? 0)
    this.#hasHoleSinceLook ||= this.isCompacted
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
    const sound = this.#soundOf(fetched)
    if (sound.length > 0 && !(await this.#isSame(sound[0]!))) return null
    if (this.fault !== null || this.#toCheck !== null || this.isHeld) return null
    const all = await this.#withinLimit(sound)

    const at = this.end!
    const batches: Buffer[] = []
    const seen = new Set(seenBatches(all, aborted))
    const first = Math.max(at, this.source.start)
    let covered = at
    let read = first
    let epoch = -1
    let lastAt = this.#lastAt
    // A backup leaves out the batches before the start of a log, so none may reach across it.
    const coverUpTo = (offset: number): void => {
      const split = Math.max(covered, Math.min(first, offset))
      batches.push(...covers(covered, split), ...covers(split, offset))
    }
    for (const batch of all.filter(one => lastOffsetOf(one) >= first)) {
      const hasRecords = seen.has(batch) && recordCountOf(batch) > 0
      if (recordCountOf(batch) <= lastOffsetOf(batch) - Math.min(read, baseOffsetOf(batch))) {
        const fault = this.holeFault(lastAt)
        if (fault !== null) {
          this.stop(fault)
          return null
        }
        this.noteHole(lastAt)
      }
      if (hasRecords && timeOf(batch) > (this.#rules.until ?? Number.POSITIVE_INFINITY)) {
        this.#untilOffset = read
        break
      }
      epoch = leaderEpochOf(batch)
      if (hasRecords) {
        const part = await this.#partOf(batch, read, covered)
        if (part === null) return null
        coverUpTo(baseOffsetOf(part))
        batches.push(part)
        lastAt = timeOf(batch)
        this.newest = lastAt
        covered = lastOffsetOf(batch) + 1
      }
      read = lastOffsetOf(batch) + 1
    }
    coverUpTo(read)
    return this.#pieceOf(batches, epoch)
  }

  /** Takes the news that a backup is damaged from {@link wanted} up to `to`. Returns as {@link take} does. */
  takeDamage(to: number, why: string): Piece | null {
    // Nothing speaks against the source if the record to compare is gone.
    this.#toCheck = null
    const from = Math.max(this.end!, this.source.start)
    if (from >= to) return null
    const lost = `the ${rangeText({ from, to })} are lost: ${why}`
    if (!this.#rules.skipsDamaged) {
      this.stop(`${lost}. --skip-damaged goes on without them`)
      return null
    }
    this.#rules.tell(`${nameOf(this)}: ${lost}. The copy goes on without them`)
    return this.#pieceOf([...covers(this.end!, from), ...covers(from, to)], -1)
  }

  #pieceOf(batches: readonly Buffer[], epoch: number): Piece | null {
    if (batches.length === 0) return null
    this.#pending = { end: lastOffsetOf(batches.at(-1)!) + 1, epoch }
    const at = this.end!
    return { partition: this.partition, at, start: at === 0 ? this.source.start : 0, batches }
  }

  /** Compaction may have joined batches from both sides of the limit. */
  async #withinLimit(batches: readonly Buffer[]): Promise<Buffer[]> {
    const within = batches.filter(batch => baseOffsetOf(batch) < this.limit)
    if (within.length > 0) within.push(await batchPart(within.pop()!, 0, this.limit))
    return within
  }

  /** Returns the batches before the first bad one. If that comes first, the copy stops. */
  #soundOf(fetched: readonly Buffer[]): readonly Buffer[] {
    const bad = fetched.findIndex(batch => !isSound(batch))
    if (bad === 0) {
      const why =
        (fetched[0]![16] ?? BATCH_FORMAT) < BATCH_FORMAT
          ? 'has a format from before Kafka 0.11, which DMQ does not store'
          : 'is damaged'
      this.stop(`the batch at offset ${baseOffsetOf(fetched[0]!)} ${why}`)
    }
    return bad < 0 ? fetched : fetched.slice(0, bad)
  }

  /** Returns a batch from offset `from` on, as the target stores it. The target has everything before `covered`. Null: the copy stops. */
  async #partOf(batch: Buffer, from: number, covered: number): Promise<Buffer | null> {
    const fault = await batchContentFault(batch)
    if (fault === null) return this.renameRecords(withoutProducer(await batchPart(batch, from)))
    this.#unreadable.name(batch, fault.message)
    // It cannot be split, so the records before the start of the log come along.
    if (baseOffsetOf(batch) >= covered) return withoutProducer(batch)
    this.diverged(baseOffsetOf(batch))
    return null
  }

  /** Compaction may have taken the record away. Then nothing speaks against the source. */
  async #isSame(first: Buffer): Promise<boolean> {
    const check = this.#toCheck
    if (check === null) return true
    this.#toCheck = null
    const found = await recordDigest(first, check.offset)
    if (found !== null && found.digest !== check.digest) {
      // Both forms count, since a copy that release 0.6 has begun has the names of the source.
      const renamed = await recordDigest(await this.renameRecords(first), check.offset)
      if (renamed?.digest !== check.digest) this.diverged(check.offset)
    }
    if (found !== null && timeOf(first) > (this.#rules.until ?? Number.POSITIVE_INFINITY))
      this.stop(
        'the copy has later records than --until allows. Copy it again, under another name with --rename',
      )
    return this.fault === null
  }
}
