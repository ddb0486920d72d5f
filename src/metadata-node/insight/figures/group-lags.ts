import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { CoordinatedGroups } from '../../../shared/protocol/rest/figure-schemas.ts'
import { type Lag, recordsBehind, totalLag, UNKNOWN_LAG } from './lag.ts'
import type { CommittedAt, GroupLag, Position, StorageNodes } from './round.ts'

/** A count costs the leader a read. So it is asked for in so many partitions of a group, the worst first. In others, offsets stand in for records. */
const COUNTED_MAX = 1_000
/** While a group stands still and its partition grows, new offsets stand in for records for so long. */
const RECOUNT_MS = 60_000
const GROUPS_PER_STEP = 500

type Group = CoordinatedGroups['groups'][number]
type Committed = Required<CommittedAt>
type Ends = ReadonlyMap<string, Position>

/** What a leader has said of the records behind an offset. Times are on the monotonic clock. */
type Count = {
  readonly records: number
  readonly start: number
  readonly end: number
  readonly countedAt: number
  /** When the first of the records was made. */
  readonly madeAt: number
}

/** Finds how far groups lag, in records and in time. */
export class GroupLags {
  readonly #parts: { readonly storage: StorageNodes; readonly clock: Clock }
  /** Counts by committed offset. They are kept, so that a group which stands still costs few reads. */
  #counts = new Map<string, Count>()
  #endsBefore: Ends = new Map()

  constructor(parts: { readonly storage: StorageNodes; readonly clock: Clock }) {
    this.#parts = parts
  }

  async of(groups: readonly Group[]): Promise<GroupLag[]> {
    const { storage, clock } = this.#parts
    const read = new Map<string, CommittedAt>()
    await this.#each(groups, ({ offsets }) => {
      for (const { topic, partition } of offsets) read.set(nameOf({ topic, partition }), { topic, partition })
    })
    const ends: Ends = new Map((await storage.positions([...read.values()])).map(one => [nameOf(one), one]))
    await this.#count(groups, ends)
    this.#endsBefore = ends

    const now = clock.monotonic()
    return this.#each(groups, ({ groupId: name, offsets, ...group }) => ({
      name,
      ...group,
      ...totalLag(offsets.map(one => this.#lagAt(one, ends.get(nameOf(one)), now))),
    }))
  }

  #lagAt(committed: Committed, position: Position | undefined, now: number): Lag {
    if (position === undefined) return UNKNOWN_LAG
    const count = this.#counts.get(keyOf(committed))
    if (count === undefined) return { lag: Math.max(0, position.end - committed.offset), lagMs: 0 }
    return {
      lag: count.records + Math.max(0, position.end - count.end),
      lagMs: count.records === 0 ? 0 : Math.round(now - count.madeAt),
    }
  }

  async #count(groups: readonly Group[], ends: Ends): Promise<void> {
    const { storage, clock } = this.#parts
    const counts = new Map<string, Count>()
    const due = new Map<string, Committed>()
    await this.#each(groups, group => {
      for (const one of behindOf(group, ends)) {
        const count = this.#counts.get(keyOf(one))
        if (count !== undefined) counts.set(keyOf(one), count)
        if (count === undefined || this.#isStale(count, ends.get(nameOf(one))!)) due.set(keyOf(one), one)
      }
    })
    for (const one of await storage.positions([...due.values()])) {
      const { start, end, ageMs, offset = end } = one
      const countedAt = clock.monotonic()
      counts.set(keyOf(one), {
        records: recordsBehind(one, offset),
        start,
        end,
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

  async #each<T>(groups: readonly Group[], work: (group: Group) => T): Promise<T[]> {
    const results: T[] = []
    for (const [i, group] of groups.entries()) {
      if (i > 0 && i % GROUPS_PER_STEP === 0) await nextTurn(this.#parts.clock)
      results.push(work(group))
    }
    return results
  }
}

/** Returns the offsets of a group that are to be counted from: those before the end of their partition. */
function behindOf({ offsets }: Group, ends: Ends): Committed[] {
  return offsets
    .map(committed => ({ committed, left: (ends.get(nameOf(committed))?.end ?? 0) - committed.offset }))
    .filter(({ left }) => left > 0)
    .sort((a, b) => b.left - a.left)
    .slice(0, COUNTED_MAX)
    .map(({ committed }) => committed)
}

function nameOf({ topic, partition }: CommittedAt): string {
  return `${topic} ${partition}`
}

function keyOf({ topic, partition, offset }: CommittedAt): string {
  return `${topic} ${partition} ${offset}`
}
