import { countOf, NOBODY } from '../leadership.ts'
import { requiredIsr } from '../min-isr.ts'
import { PAGE_ROWS, type PartitionPage, rowsOfPage } from './partition-page.ts'
import type { Reassignments } from './reassignments.ts'
import type { ReplicaLists } from './replica-lists.ts'
import type { TopicNumbers } from './topic-numbers.ts'

/** Counts of partitions. A partition may be in several of them. */
export type PartitionHealth = {
  /** Partitions without a leader. */
  readonly offline: number
  /** Partitions with replicas that are missing from the ISR. Replicas that are just being added do not count. */
  readonly underReplicated: number
  /** Partitions that refuse writes with acks=all. */
  readonly underMinIsr: number
  /** Partitions whose preferred replica is in the ISR and may lead, but does not. Partitions that are being moved do not count. */
  readonly ledByOthers: number
}

/** The worst that can be said of a partition. */
export type Trouble = 'leaderless' | 'underMinIsr' | 'underReplicated'
export type OnTrouble = (row: number, topicNumber: number, trouble: Trouble) => void

/** `list`: the id of `replicas`. `isr` and `adding` are masks over them. `minIsr`: members that the ISR must have. */
export type OnTight = (
  row: number,
  list: number,
  replicas: readonly number[],
  isr: number,
  adding: number,
  minIsr: number,
) => void

/** Parts of the partition table that a scan reads. */
export type ScannedTable = {
  readonly pages: readonly PartitionPage[]
  readonly rows: number
  readonly lists: ReplicaLists
  readonly topics: TopicNumbers
  readonly moves: Reassignments
}

/** Answers questions about all partitions. Each is a pass over a few columns of the table: milliseconds for a million rows. */
export class PartitionScan {
  readonly #table: ScannedTable

  constructor(table: ScannedTable) {
    this.#table = table
  }

  /** Returns the rows with a replica on the broker: one pass over one column. */
  rowsWithReplicaOn(brokerId: number): number[] {
    const lists = this.#table.lists.listsWith(brokerId)
    const rows: number[] = []
    for (const [number, { ints }] of this.#table.pages.entries()) {
      const first = number * PAGE_ROWS
      const end = rowsOfPage(this.#table.rows, number)
      for (let at = 0; at < end; at++) {
        const list = ints.replicas[at]!
        if (list >= 0 && lists[list] === 1) rows.push(first + at)
      }
    }
    return rows
  }

  /**
   * Returns the rows whose first replica is in the ISR and may lead, but does not. At most `max`. One pass over three
   * columns.
   */
  rowsLedByOthers(max: number, mayLead: (brokerId: number) => boolean): number[] {
    const first = this.#table.lists.firstMembers(mayLead)
    const rows: number[] = []

    for (const [number, { ints }] of this.#table.pages.entries()) {
      const from = number * PAGE_ROWS
      const end = rowsOfPage(this.#table.rows, number)
      for (let at = 0; at < end; at++) {
        const list = ints.replicas[at]!
        if (list < 0 || (ints.isr[at]! & 1) === 0 || first[list] === NOBODY) continue
        if (ints.leader[at] === first[list] || this.#table.moves.begun.has(from + at)) continue
        rows.push(from + at)
        if (rows.length === max) return rows
      }
    }

    return rows
  }

  /** Returns the rows without a leader, at most `max`. One pass over two columns. */
  rowsWithoutLeader(max: number): number[] {
    const rows: number[] = []
    for (const [number, { ints }] of this.#table.pages.entries()) {
      const end = rowsOfPage(this.#table.rows, number)
      for (let at = 0; at < end && rows.length < max; at++)
        if (ints.leader[at] === NOBODY && ints.replicas[at] !== NOBODY) rows.push(number * PAGE_ROWS + at)
    }
    return rows
  }

  /** Returns the leader and replica counts of every broker that has any. Replicas are counted by their lists, of which there are few. */
  counts(): Map<number, { leaders: number; replicas: number }> {
    const counts = new Map<number, { leaders: number; replicas: number }>()
    const of = (brokerId: number) => {
      const found = counts.get(brokerId) ?? { leaders: 0, replicas: 0 }
      counts.set(brokerId, found)
      return found
    }
    for (const held of this.#table.lists.capture())
      for (const brokerId of held?.[0] ?? []) of(brokerId).replicas += held![1]
    for (const [leader, leaders] of this.#leaders()) of(leader).leaders += leaders
    return counts
  }

  /** Counts the partitions that each broker leads: one pass over two columns. */
  #leaders(): Map<number, number> {
    const counts = new Map<number, number>()
    for (const [number, page] of this.#table.pages.entries())
      countLeaders(page, rowsOfPage(this.#table.rows, number), counts)
    return counts
  }

  /** Counts the partitions that are not as they should be: one pass over three columns, and a closer look at those few. */
  health(mayLead: (brokerId: number) => boolean, onTrouble?: OnTrouble): PartitionHealth {
    const health = { offline: 0, underReplicated: 0, underMinIsr: 0, ledByOthers: 0 }
    const everyone = this.#table.lists.fullMasks()
    const first = this.#table.lists.firstMembers(() => true)
    const { minIsr: minIsrs } = this.#table.topics.columns

    for (const [number, page] of this.#table.pages.entries()) {
      const { leader, replicas, isr } = page.ints
      const end = rowsOfPage(this.#table.rows, number)
      for (let at = 0; at < end; at++) {
        const list = replicas[at]!
        const preferred = leader[at] !== NOBODY && leader[at] === first[list]
        if (list < 0 || (preferred && isr[at] === everyone[list])) continue

        const row = number * PAGE_ROWS + at
        const adding = this.#table.moves.of(row)?.adding ?? 0
        const original = countOf(everyone[list]! & ~adding)
        const minIsr = requiredIsr(minIsrs[page.topics[at]!]!, original)

        const isOffline = leader[at] === NOBODY
        const isShort = countOf(isr[at]! & ~adding) < original
        const refuses = countOf(isr[at]!) < minIsr
        if (isOffline) health.offline += 1
        if (isShort) health.underReplicated += 1
        if (refuses) health.underMinIsr += 1
        if (isOffline || isShort || refuses)
          onTrouble?.(
            row,
            page.topics[at]!,
            isOffline ? 'leaderless' : refuses ? 'underMinIsr' : 'underReplicated',
          )
        const couldLead = (isr[at]! & 1) !== 0 && !this.#table.moves.begun.has(row) && mayLead(first[list]!)
        if (couldLead && !preferred) health.ledByOthers += 1
      }
    }

    return health
  }

  /** Visits the partitions with a leader that lack a replica in sync, or need more than `left` says of their replicas. */
  tight(left: (replicas: readonly number[]) => number, visit: OnTight): void {
    const { lists, moves, pages, rows, topics } = this.#table
    const everyone = lists.fullMasks()
    const spare = Int32Array.from(lists.all(), left)

    for (const [number, page] of pages.entries()) {
      const { leader, replicas, isr } = page.ints
      const end = rowsOfPage(rows, number)
      for (let at = 0; at < end; at++) {
        const list = replicas[at]!
        if (list < 0 || leader[at] === NOBODY) continue
        const setting = topics.columns.minIsr[page.topics[at]!]!
        const members = lists.at(list)
        if (isr[at] === everyone[list] && spare[list]! >= requiredIsr(setting, members.length)) continue

        const row = number * PAGE_ROWS + at
        const adding = moves.of(row)?.adding ?? 0
        visit(row, list, members, isr[at]!, adding, requiredIsr(setting, members.length - countOf(adding)))
      }
    }
  }

  /** Counts the leaderships and replicas of one broker: one pass over two columns. */
  countsOf(brokerId: number): { leaders: number; replicas: number } {
    const held = this.#table.lists.listsWith(brokerId)
    const counts = { leaders: 0, replicas: 0 }
    for (const [number, page] of this.#table.pages.entries())
      countFor(brokerId, held, page, rowsOfPage(this.#table.rows, number), counts)
    return counts
  }
}

// Each loop over the rows of one page is a function of its own, for speed. V8 optimizes a function once, when it is called
// often. It would optimize a nested loop again for every page.

function countLeaders({ ints }: PartitionPage, end: number, counts: Map<number, number>): void {
  const { leader, replicas } = ints
  for (let at = 0; at < end; at++)
    if (leader[at] !== NOBODY && replicas[at] !== NOBODY)
      counts.set(leader[at]!, (counts.get(leader[at]!) ?? 0) + 1)
}

function countFor(
  brokerId: number,
  held: Uint8Array,
  { ints }: PartitionPage,
  end: number,
  counts: { leaders: number; replicas: number },
): void {
  const { leader, replicas } = ints
  for (let at = 0; at < end; at++) {
    if (held[replicas[at]!] !== 1) continue
    counts.replicas += 1
    if (leader[at] === brokerId) counts.leaders += 1
  }
}
