import { nextTurn } from '../../controller/in-steps.ts'
import type { Clock } from '../../io/clock.ts'
import type { CoordinatedGroups } from '../../protocol/rest/figure-schemas.ts'
import type { CommittedAt, GroupLag, StorageNodes } from './round.ts'

/** The age of a record costs its leader a read. So it is asked for in so many partitions of a group: those with the most lag. */
const AGED_MAX = 50
const GROUPS_PER_STEP = 500

type Group = CoordinatedGroups['groups'][number]
type Behind = Required<CommittedAt> & { readonly lag: number }

/** Finds how far groups lag, in records and in time. */
export class GroupLags {
  readonly #parts: { readonly storage: StorageNodes; readonly clock: Clock }
  /** When the first record behind an offset was made, on the monotonic clock. A group that stands still costs no read. */
  #madeAt = new Map<string, number>()

  constructor(parts: { readonly storage: StorageNodes; readonly clock: Clock }) {
    this.#parts = parts
  }

  async of(groups: readonly Group[]): Promise<GroupLag[]> {
    const { storage, clock } = this.#parts
    const read = new Map<string, CommittedAt>()
    await this.#each(groups, ({ offsets }) => {
      for (const { topic, partition } of offsets) read.set(`${topic} ${partition}`, { topic, partition })
    })
    const found = await storage.positions([...read.values()])
    const ends = new Map(found.map(({ topic, partition, end }) => [`${topic} ${partition}`, end]))

    const behind = await this.#each(groups, group => behindOf(group, ends))
    const ages = await this.#ages(behind.flatMap(some => some?.slice(0, AGED_MAX) ?? []))
    const now = clock.monotonic()
    return this.#each(groups, ({ groupId: name, offsets: _, ...group }, i) => {
      const some = behind[i]
      if (some == null) return { name, ...group, lag: null, lagMs: null }
      // What is left may be the end of a transaction, which nobody has to read.
      const lag = some.reduce((sum, one) => sum + (ages.get(keyOf(one)) === null ? 0 : one.lag), 0)
      const oldest = some.reduce((first, one) => Math.min(first, ages.get(keyOf(one)) ?? now), now)
      return { name, ...group, lag, lagMs: Math.round(now - oldest) }
    })
  }

  /** Returns when the record behind each offset was made; null: there is none. */
  async #ages(wanted: readonly Behind[]): Promise<Map<string, number | null>> {
    const { storage, clock } = this.#parts
    const known = new Map<string, number | null>()
    const unknown = new Map<string, CommittedAt>()
    for (const { lag: _, ...one } of wanted) {
      const madeAt = this.#madeAt.get(keyOf(one))
      if (madeAt === undefined) unknown.set(keyOf(one), one)
      else known.set(keyOf(one), madeAt)
    }
    for (const one of await storage.positions([...unknown.values()]))
      known.set(keyOf(one), one.ageMs === 0 ? null : clock.monotonic() - one.ageMs)
    this.#madeAt = new Map([...known].filter((entry): entry is [string, number] => entry[1] !== null))
    return known
  }

  async #each<T>(groups: readonly Group[], work: (group: Group, i: number) => T): Promise<T[]> {
    const results: T[] = []
    for (const [i, group] of groups.entries()) {
      if (i > 0 && i % GROUPS_PER_STEP === 0) await nextTurn(this.#parts.clock)
      results.push(work(group, i))
    }
    return results
  }
}

/** Returns the partitions in which a group lags, the worst first. Null: it has committed nothing, or the end of one is not known. */
function behindOf({ offsets }: Group, ends: ReadonlyMap<string, number>): Behind[] | null {
  const lags = offsets.map(one => ({
    ...one,
    lag: (ends.get(`${one.topic} ${one.partition}`) ?? NaN) - one.offset,
  }))
  if (lags.length === 0 || lags.some(({ lag }) => Number.isNaN(lag))) return null
  return lags.filter(({ lag }) => lag > 0).sort((a, b) => b.lag - a.lag)
}

function keyOf({ topic, partition, offset }: CommittedAt): string {
  return `${topic} ${partition} ${offset}`
}
