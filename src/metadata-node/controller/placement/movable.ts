import { assert } from '../../../shared/base/assert.ts'
import { itemOrder } from './item-order.ts'

/** The parts of partitions (replicas, or leaderships) that brokers have and may give to one another. Brokers and partitions are numbers. */
export type Board = {
  readonly loads: Int32Array
  readonly weights: readonly number[]
  readonly racks: Int32Array
  holders(partition: number): Int32Array
  /** Returns whether the broker may give its part to any broker of the rack that has no part of the partition. */
  mayGoToRack(partition: number, from: number, rack: number): boolean
  mayGo(partition: number, from: number, to: number): boolean
  move(partition: number, from: number, to: number): void
}

/** Places up to which the list of a broker's partitions was searched, for each broker and each rack that might take something. */
type Progress = { readonly brokers: Int32Array; readonly racks: Int32Array }

/** Partitions that are looked at between two turns of the event loop. */
const LOOKS_PER_STEP = 16_384

/** Finds partitions whose part (replica or leadership) one broker may give to another. Only partitions that were added are searched. */
export class Movable {
  readonly #board: Board
  /** Partitions by broker. One that has moved is added again, so a search through a list never has to go back. */
  readonly #on: number[][]
  /** Search progress, by the broker that gives. */
  readonly #progress: (Progress | undefined)[] = []
  #looks = 0

  constructor(board: Board) {
    this.#board = board
    this.#on = board.weights.map(() => [])
  }

  add(partition: number): void {
    const holders = this.#board.holders(partition)
    for (let i = 0; i < holders.length; i++) this.#on[holders[i]!]!.push(partition)
  }

  /** Returns a partition, or null. Asks first for the whole rack of `to`: if it can take nothing, its other brokers need no search. */
  *find(from: number, to: number): Generator<void, number | null> {
    this.#progress[from] ??= yield* this.#begin(from)
    const { brokers, racks } = this.#progress[from]
    const rack = this.#board.racks[to]!
    const mayGoToRack = (partition: number) => this.#board.mayGoToRack(partition, from, rack)
    if ((yield* this.#look(from, racks, rack, mayGoToRack)) === null) return null
    return yield* this.#look(from, brokers, to, partition => this.#board.mayGo(partition, from, to))
  }

  /** Scatters the partitions: so what a broker gives is a little of every topic. */
  *#begin(from: number): Generator<void, Progress> {
    const on = this.#on[from]!
    const order = itemOrder(on.length)
    const scattered: number[] = []
    for (let i = 0; i < on.length; i++) {
      scattered.push(on[order(i)]!)
      if (this.#needsPause()) yield
    }
    this.#on[from] = scattered
    const { length } = this.#on
    return { brokers: new Int32Array(length), racks: new Int32Array(length) }
  }

  *#look(
    from: number,
    next: Int32Array,
    to: number,
    accept: (partition: number) => boolean,
  ): Generator<void, number | null> {
    const on = this.#on[from]!
    for (; next[to]! < on.length; next[to]! += 1) {
      if (this.#needsPause()) yield
      const partition = on[next[to]!]!
      if (accept(partition)) return partition
    }
    return null
  }

  #needsPause(): boolean {
    this.#looks += 1
    return this.#looks % LOOKS_PER_STEP === 0
  }

  *move(from: number, to: number): Generator<void> {
    const partition = yield* this.find(from, to)
    assert(partition !== null, 'a shortest chain can be followed from its end')
    this.#board.move(partition, from, to)
    this.add(partition)
  }
}
