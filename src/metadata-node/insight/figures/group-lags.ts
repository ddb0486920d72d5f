import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { CoordinatedGroups } from '../../../shared/protocol/rest/figure-schemas.ts'
import { type Committed, GroupLosses, nameOf, totalLoss } from './group-losses.ts'
import { type Lag, type RetentionLimits, retentionUsedBy, totalLag, UNKNOWN_LAG } from './lag.ts'
import type { CommittedAt, GroupLag, Position, StorageNodes } from './round.ts'

/** A count costs the leader a read. So a round asks for it in so many partitions of a group. In others, offsets stand in for records until their turn. */
const COUNTED_MAX = 1_000
/** While a group stands still and its partition grows, new offsets stand in for records for so long. */
const RECOUNT_MS = 60_000
const GROUPS_PER_STEP = 500

type Group = CoordinatedGroups['groups'][number]
type Ends = ReadonlyMap<string, Position>

/** What a leader has said of the records behind an offset. Times are on the monotonic clock. */
type Count = RetentionLimits &
  Pick<Position, 'next'> & {
    readonly records: number
    readonly start: number
    readonly end: number
    readonly countedAt: number
    /** When the first of the records was made. */
    readonly madeAt: number
  }

type Parts = {
  readonly storage: StorageNodes
  readonly clock: Clock
  readonly hasTransactions: () => boolean
  /** Returns how many partitions a topic has. */
  readonly partitionsOf?: (topic: string) => number
}

/** Finds how far groups lag, in records and in time. */
export class GroupLags {
  readonly losses: GroupLosses
  readonly #parts: Parts
  /** Counts by committed offset. They are kept, so that a group which stands still costs few reads. */
  #counts = new Map<string, Count>()
  #endsBefore: Ends = new Map()
  /** The log start offsets of the last round in which each leader has answered. */
  #startsBefore: ReadonlyMap<string, number> = new Map()

  constructor(parts: Parts) {
    this.#parts = parts
    this.losses = new GroupLosses({ now: () => parts.clock.epoch(), hasTransactions: parts.hasTransactions })
  }

  async of(groups: readonly Group[]): Promise<GroupLag[]> {
    const { storage, clock } = this.#parts
    const read = new Map<string, CommittedAt>()
    const readAll = (places: Iterable<TopicPartition>): void => {
      for (const { topic, partition } of places) read.set(nameOf({ topic, partition }), { topic, partition })
    }
    await this.#each(groups, group => readAll([...group.offsets, ...this.#uncommittedOf(group)]))
    await this.#each(this.losses.groupIds, groupId => readAll(this.losses.placesOf(groupId)))
    const ends: Ends = new Map((await storage.positions([...read.values()])).map(one => [nameOf(one), one]))
    await this.#count(groups, ends)

    const now = clock.monotonic()
    const lags = await this.#each(groups, group => this.#lagOf(group, ends, now))
    this.#endsBefore = ends
    this.#startsBefore = new Map(
      read.keys().map(name => [name, ends.get(name)?.start ?? this.#startsBefore.get(name) ?? 0]),
    )
    this.losses.forgetOld()
    return lags
  }

  #lagOf({ groupId: name, offsets, ...group }: Group, ends: Ends, now: number): GroupLag {
    this.losses.observe(name, offsets, {
      positionOf: place => ends.get(nameOf(place)),
      countAt: committed => this.#counts.get(keyOf(committed)),
    })
    const losses = this.losses.of(name, offsets, place => this.#startOf(nameOf(place), ends))
    const lags = offsets.map(one => {
      const { lag, ...ages } = this.#lagAt(one, ends.get(nameOf(one)), now)
      return { topic: one.topic, lag: lag && Math.max(0, lag - (one.done ?? 0)), ...ages }
    })

    const lagsIn = Map.groupBy(lags, ({ topic }) => topic)
    const lossesIn = Map.groupBy(losses, ({ topic }) => topic)
    const byTopic = Array.from(new Set([...lagsIn.keys(), ...lossesIn.keys()]), topic => {
      const { lag, retentionUsed } = totalLag(lagsIn.get(topic) ?? [])
      return { topic, lag, retentionUsed, lostOffsets: totalLoss(lossesIn.get(topic) ?? []) }
    })
    const uncommitted = this.#uncommittedOf({ offsets, topics: group.topics }).filter(place => {
      const at = ends.get(nameOf(place))
      return at !== undefined && at.end > at.start
    }).length
    const told = { lostOffsets: totalLoss(losses), ...(uncommitted > 0 && { uncommitted }) }
    return { name, ...group, ...totalLag(lags), ...told, byTopic }
  }

  #uncommittedOf({ offsets, topics }: Pick<Group, 'offsets' | 'topics'>): TopicPartition[] {
    const byTopic = Map.groupBy(offsets, ({ topic }) => topic)
    return topics.flatMap(topic => {
      const length = this.#parts.partitionsOf?.(topic) ?? 0
      const own = byTopic.get(topic) ?? []
      if (own.length >= length) return []
      const committed = new Set(own.map(({ partition }) => partition))
      return Array.from({ length }, (_, partition) => ({ topic, partition })).filter(
        ({ partition }) => !committed.has(partition),
      )
    })
  }

  /** The starts of this round were read after the offsets. They count only if they are lower: the topic was deleted and made again. */
  #startOf(name: string, ends: Ends): number {
    const before = this.#startsBefore.get(name) ?? 0
    return Math.min(before, ends.get(name)?.start ?? before)
  }

  #lagAt(committed: Committed, position: Position | undefined, now: number): Lag {
    if (position === undefined) return UNKNOWN_LAG
    const count = this.#counts.get(keyOf(committed))
    if (count === undefined) return { lag: offsetsLeft(committed, position), lagMs: 0, retentionUsed: 0 }
    const lagMs = count.records === 0 ? 0 : Math.round(now - count.madeAt)
    return {
      lag: count.records + Math.max(0, position.end - count.end),
      lagMs,
      retentionUsed: retentionUsedBy(lagMs, count),
    }
  }

  async #count(groups: readonly Group[], ends: Ends): Promise<void> {
    const { storage, clock } = this.#parts
    const counts = new Map<string, Count>()
    const due = new Map<string, Committed>()
    await this.#each(groups, group => {
      const uncounted: Committed[] = []
      const stale: Committed[] = []
      for (const one of behindOf(group, ends)) {
        const count = this.#counts.get(keyOf(one))
        if (count === undefined) uncounted.push(one)
        else counts.set(keyOf(one), count)
        if (count !== undefined && this.#isStale(count, ends.get(nameOf(one))!)) stale.push(one)
      }
      stale.sort((a, b) => counts.get(keyOf(a))!.countedAt - counts.get(keyOf(b))!.countedAt)
      for (const one of [...uncounted, ...stale].slice(0, COUNTED_MAX)) due.set(keyOf(one), one)
    })
    for (const one of await storage.positions([...due.values()])) {
      const { ageMs } = one
      const countedAt = clock.monotonic()
      counts.set(keyOf(one), {
        ...one,
        records: one.lag!,
        countedAt,
        madeAt: countedAt - ageMs,
      })
    }
    this.#counts = counts
  }

  #isStale(count: Count, position: Position): boolean {
    // Compaction removes records, and moves neither end.
    if (count.records > 0 && this.#parts.clock.monotonic() - count.countedAt >= RECOUNT_MS) return true
    if (position.start !== count.start) return true
    if (position.end === count.end) return false
    const hasComeToRest = position.end === this.#endsBefore.get(nameOf(position))?.end
    return count.records === 0 || hasComeToRest
  }

  async #each<G, T>(groups: readonly G[], work: (group: G) => T): Promise<T[]> {
    const results: T[] = []
    for (const [i, group] of groups.entries()) {
      if (i > 0 && i % GROUPS_PER_STEP === 0) await nextTurn(this.#parts.clock)
      results.push(work(group))
    }
    return results
  }
}

/** Returns the offsets of a group that are to be counted from: those before the end of their partition, the worst first. */
function behindOf({ offsets }: Group, ends: Ends): Committed[] {
  return offsets
    .map(committed => ({ committed, left: (ends.get(nameOf(committed))?.end ?? 0) - committed.offset }))
    .filter(({ left }) => left > 0)
    .sort((a, b) => b.left - a.left)
    .map(({ committed }) => committed)
}

function offsetsLeft({ offset }: Committed, { start, end }: Position): number {
  return Math.max(0, end - Math.max(offset, start))
}

function keyOf({ topic, partition, offset }: CommittedAt): string {
  return `${topic} ${partition} ${offset}`
}
