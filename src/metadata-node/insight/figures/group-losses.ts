// A group has lost offsets in one of two ways:
//
//   it stands still    committed ....lost.... | log start
//   it has gone on     committed then ... fetch refused ....lost.... | log start ... committed now
//
// The second shows only in the leader's missed reads. Those name no group, so one counts for each group whose commits have passed over it.

import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Loss } from '../../../shared/protocol/rest/group-schemas.ts'
import type { CommittedAt, Position } from './round.ts'

/** For so long a loss is told after the consumers have gone on. */
const SKIP_TOLD_MS = 3_600_000
/** For so long a removed offset waits for a leader to tell of it. That of a deleted topic never does. */
const LEADER_AWAITED_MS = 60_000

export type Committed = Required<CommittedAt>

/** What is known of the log behind a committed offset. Once that is deleted, nobody can tell whether it had records. */
type Standing = Committed & {
  /** From the committed offset up to this one there are only markers of transactions, and aborted or compacted records. */
  readonly next: number
  /** True: a record that consumers get was seen at `next`. */
  readonly isRecord: boolean
  /** Since when the group has had no offset there. */
  readonly removedAt?: number
}
/** A group has read all records before `next`, although it has committed an earlier offset. */
export type ReadUpTo = Committed & { readonly groupId: string; readonly next: number }
type Skip = TopicPartition & { readonly offsets: number; readonly at: number }
type Remembered = {
  readonly seenAt: number
  /** Both are by {@link nameOf}. */
  readonly standings: ReadonlyMap<string, Standing>
  readonly skips: ReadonlyMap<string, Skip>
}

/** What the leaders have said in a round. */
export type Logs = {
  /** Undefined: its leader has not answered. */
  positionOf(place: TopicPartition): Pick<Position, 'missedReads'> | undefined
  /** `start`: the log start offset when the records were counted. */
  countAt(
    committed: Committed,
  ): { readonly start: number; readonly next?: number; readonly records: number } | undefined
}

export type LossesParts = {
  /** Epoch milliseconds. */
  readonly now: () => number
  readonly hasTransactions: () => boolean
}

/** Knows what groups have lost to retention, or to a deletion of records. Every finding, figure, metric and log line about that comes from here. */
export class GroupLosses {
  readonly #parts: LossesParts
  readonly #groups = new Map<string, Remembered>()

  constructor(parts: LossesParts) {
    this.#parts = parts
  }

  /** Also those that were missing from the last round. */
  get groupIds(): string[] {
    return [...this.#groups.keys()]
  }

  /** What a restart must not forget: once those offsets are deleted, they would pass for lost records. A single one is taken for a marker anyway. */
  get readUpTo(): ReadUpTo[] {
    return [...this.#groups].flatMap(([groupId, { standings }]) =>
      [...standings.values()]
        .filter(({ offset, next }) => next > offset + 1)
        .map(({ topic, partition, offset, next }) => ({ groupId, topic, partition, offset, next })),
    )
  }

  /** To be called before the first round. */
  remember(all: readonly ReadUpTo[]): void {
    for (const [groupId, own] of Map.groupBy(all, one => one.groupId)) {
      const standings = new Map(
        own.map(({ groupId: _, ...one }) => [nameOf(one), { ...one, isRecord: false }]),
      )
      this.#groups.set(groupId, { seenAt: this.#parts.now(), standings, skips: new Map() })
    }
  }

  /** Returns where a group stood in the last round. kafkajs removes its offset when that is out of range, so a partition may be missing now. */
  placesOf(groupId: string): Iterable<TopicPartition> {
    return this.#groups.get(groupId)?.standings.values() ?? []
  }

  /** Notes where a group stands now, and what it has skipped since the last round. */
  observe(groupId: string, offsets: readonly Committed[], logs: Logs): void {
    const now = this.#parts.now()
    const before = this.#groups.get(groupId)
    const standings = new Map(offsets.map(one => [nameOf(one), this.#standingAt(groupId, one, logs)]))
    const skips = new Map([...(before?.skips ?? [])].filter(([, { at }]) => now - at < SKIP_TOLD_MS))

    for (const [name, from] of before?.standings ?? []) {
      const to = standings.get(name)?.offset ?? Number.POSITIVE_INFINITY
      const position = logs.positionOf(from)
      // Only the leader can tell whether this step was a skip, so it is judged in a later round.
      const { removedAt = now } = from
      if (position === undefined && standings.has(name)) standings.set(name, from)
      else if (position === undefined && now - removedAt < LEADER_AWAITED_MS)
        standings.set(name, { ...from, removedAt })
      const count = to > from.offset ? this.#skipped(from, to, position?.missedReads) : 0
      if (count === 0) continue
      const { topic, partition } = from
      skips.set(name, { topic, partition, offsets: count + (skips.get(name)?.offsets ?? 0), at: now })
    }
    this.#groups.set(groupId, { seenAt: now, standings, skips })
  }

  /** A group is missing from a round while its coordinator moves, so that alone does not make it forgotten. */
  forgetOld(): void {
    const now = this.#parts.now()
    for (const [groupId, { seenAt }] of this.#groups)
      if (now - seenAt >= SKIP_TOLD_MS) this.#groups.delete(groupId)
  }

  /**
   * Returns what a group has lost. The starts of the logs must have been read before the offsets: a program that deletes what it has just
   * committed, as Kafka Streams does, would else seem to lose it.
   */
  of(
    groupId: string,
    offsets: readonly Committed[],
    startOf: (place: TopicPartition) => number | undefined,
  ): Loss[] {
    const losses = new Map<string, Loss>()
    for (const [name, { at, ...skip }] of this.#groups.get(groupId)?.skips ?? [])
      losses.set(name, { ...skip, skippedAt: Math.round(at) })

    for (const committed of offsets) {
      const start = startOf(committed) ?? 0
      if (start <= committed.offset) continue
      const count = this.#lostBetween(this.#remembered(groupId, committed), committed.offset, start)
      if (count === 0) continue
      const { topic, partition } = committed
      const skipped = losses.get(nameOf(committed))?.offsets ?? 0
      losses.set(nameOf(committed), { topic, partition, offsets: count + skipped, skippedAt: null })
    }
    return [...losses.values()]
  }

  #remembered(groupId: string, committed: Committed): Standing {
    const known = this.#groups.get(groupId)?.standings.get(nameOf(committed))
    const { topic, partition, offset } = committed
    return known?.offset === offset ? known : { topic, partition, offset, next: offset, isRecord: false }
  }

  #standingAt(groupId: string, committed: Committed, logs: Logs): Standing {
    const known = this.#remembered(groupId, committed)
    const count = logs.countAt(committed)
    // A count after a deletion knows nothing of what was deleted.
    if (count?.next === undefined || count.start > known.next) return known
    return { ...known, next: count.next, isRecord: count.records > 0 }
  }

  #skipped(from: Standing, to: number, missedReads: Position['missedReads'] = []): number {
    let count = 0
    let reached = from.offset
    for (const missed of missedReads.toSorted((a, b) => a.from - b.from)) {
      if (missed.from < reached || missed.from >= to) continue
      reached = Math.min(missed.to, to)
      count += this.#lostBetween(from, missed.from, reached)
    }
    return count
  }

  #lostBetween({ next, isRecord }: Standing, from: number, to: number): number {
    const count = Math.max(0, to - Math.max(from, next))
    // Many clients commit the offset of the marker behind their last record. If nobody saw that one offset, it was most likely this.
    const mayBeMarker = count === 1 && !(isRecord && from <= next) && this.#parts.hasTransactions()
    return mayBeMarker ? 0 : count
  }
}

export function totalLoss(losses: readonly Loss[]): number {
  return losses.reduce((sum, { offsets }) => sum + offsets, 0)
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic} ${partition}`
}
