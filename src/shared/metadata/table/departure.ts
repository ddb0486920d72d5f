import { type Loss, NOBODY } from '../leadership.ts'
import { requiredIsr } from '../min-isr.ts'
import type { Rules } from '../replication.ts'
import type { ChangedRows } from './changed-rows.ts'
import type { PartitionPage } from './partition-page.ts'
import type { ReplicaLists } from './replica-lists.ts'
import type { RowSet } from './row-set.ts'
import { RowState } from './row-state.ts'
import type { TopicColumns } from './topic-numbers.ts'

export type Brokers = Pick<Rules, 'isActive' | 'isDraining'>

/** A broker in a new state, as far as it matters to the partitions it has replicas of. */
export type Departure = {
  readonly brokerId: number
  /** Set when the broker leaves ISRs. `others`: the brokers without it. Null: it stays. */
  readonly leaves: { readonly loss: Loss; readonly others: Brokers } | null
  /** Brokers after the change, if these may bring new leaders. Null: they bring none. */
  readonly after: Brokers | null
  readonly time: number
  /** {@link uncleanWaitsSince} */
  readonly uncleanWaitsSince: number | null
}

/** Masks for each replica list with the broker: members that may lead, and those of them that are not draining. */
type Masks = { readonly active: Int32Array; readonly staying: Int32Array }

/**
 * Applies the rules of {@link Leadership} when a broker goes or comes: to one row after the other, without an object for each. A
 * broker with 200,000 replicas must not hold up the process. None of the rows is being moved.
 */
export class RowDeparture {
  readonly #departure: Departure
  readonly #lists: ReplicaLists
  readonly #topics: TopicColumns
  readonly #changed: ChangedRows
  /** 1 for each list with the broker. */
  readonly #held: Uint8Array
  /** The bit of the broker in each list. */
  readonly #bits: Int32Array
  readonly #without: Masks | null
  readonly #after: Masks | null
  // State of the present row.
  readonly #state = new RowState()
  readonly #electorate = {
    replicas: NO_REPLICAS,
    active: 0,
    staying: 0,
    adding: 0,
    minIsr: 1,
    unclean: false,
  }

  constructor(
    departure: Departure,
    lists: ReplicaLists,
    held: Uint8Array,
    topics: TopicColumns,
    changed: ChangedRows,
  ) {
    const { brokerId, leaves, after } = departure
    this.#departure = departure
    this.#lists = lists
    this.#topics = topics
    this.#changed = changed
    this.#held = held
    this.#bits = lists.masks(held, id => id === brokerId)
    this.#without = leaves === null ? null : masksOf(lists, held, leaves.others)
    this.#after = after === null ? null : masksOf(lists, held, after)
  }

  /** Takes the rows of a page. `first` is the first of them. Rows that are left out go to `others`. */
  takePage(page: PartitionPage, first: number, rows: number, leaveOut: RowSet, others: number[]): void {
    const { replicas } = page.ints
    const held = this.#held
    for (let at = 0; at < rows; at++) {
      const list = replicas[at]!
      if (list < 0 || held[list] !== 1) continue
      if (leaveOut.has(first + at)) others.push(first + at)
      else this.#take(first + at, page, at)
    }
  }

  #take(row: number, page: PartitionPage, at: number): void {
    const list = page.ints.replicas[at]!
    const topic = page.topics[at]!
    const state = this.#state
    const electorate = this.#electorate
    state.read(page, at)
    electorate.replicas = this.#lists.at(list)
    electorate.minIsr = requiredIsr(this.#topics.minIsr[topic]!, electorate.replicas.length)
    electorate.unclean =
      this.#topics.unclean[topic] === 1 &&
      (state.leader !== NOBODY || page.modifiedAt[at] !== this.#departure.uncleanWaitsSince)

    const { leaves } = this.#departure
    if (leaves !== null) {
      state.leave(this.#bits[list]!, leaves.loss, electorate)
      this.#settle(this.#without!, list)
    }
    if (this.#after !== null) this.#settle(this.#after, list)
    if (state.partitionEpoch !== page.ints.partitionEpoch[at]) this.#changed.add(row, state)
  }

  #settle({ active, staying }: Masks, list: number): void {
    const state = this.#state
    const electorate = this.#electorate
    electorate.active = active[list]!
    electorate.staying = staying[list]!
    state.elect(electorate)
    state.yieldIfDraining(electorate)
    state.revise()
  }
}

const NO_REPLICAS: readonly number[] = []

function masksOf(lists: ReplicaLists, held: Uint8Array, { isActive, isDraining }: Brokers): Masks {
  const active = lists.masks(held, isActive)
  const draining = lists.masks(held, isDraining)
  return { active, staying: active.map((mask, list) => mask & ~draining[list]!) }
}
