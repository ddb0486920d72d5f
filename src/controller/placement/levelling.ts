import type { Board, Movable } from './movable.ts'

/** Loads and weights by broker number. */
export type Loads = { readonly loads: ArrayLike<number>; readonly weights: readonly number[] }

type Way = {
  /** The broker before each one on the shortest way to it. */
  readonly before: ReadonlyMap<number, number>
  readonly end: number | null
}

/**
 * Evens out the loads of brokers: the highest gives to the lowest that it can reach, as long as that makes the loads more even. Mostly
 * one move is enough. Where the racks or the other replicas do not allow it, the shortest chain of moves is used (1 to 2, so that
 * another goes from 2 to 6). At the end, no other loads would be more even.
 */
export class Levelling {
  readonly #board: Board
  readonly #movable: Movable
  /** Brokers that may still give something to one another. */
  #open: number[]

  constructor(board: Board, movable: Movable, brokers: readonly number[]) {
    this.#board = board
    this.#movable = movable
    this.#open = [...brokers]
  }

  /** Returns false when more could be done, but `mayGoOn` forbids it. */
  *level(mayGoOn: () => boolean): Generator<void, boolean> {
    while (!isLevel(this.#board, this.#open)) {
      if (!mayGoOn()) return false
      const { before, end } = yield* this.#wayDown(highest(this.#board, this.#open))
      if (end !== null) yield* this.#follow(before, end)
      // The highest broker reaches only brokers that are as high. No move will ever lead out of this group, or into it from the brokers below.
      else this.#open = this.#open.filter(broker => !before.has(broker))
    }
    return true
  }

  /** Searches the shortest way to a lower broker: one move further each time, the lowest brokers first. */
  *#wayDown(start: number): Generator<void, Way> {
    this.#open.sort((a, b) => levelWith(this.#board, a) - levelWith(this.#board, b) || a - b)
    const before = new Map([[start, start]])

    for (let givers = [start]; givers.length > 0; ) {
      const next: number[] = []
      for (const to of this.#open) {
        const from = before.has(to) ? null : yield* this.#giverFor(to, givers)
        if (from === null) continue
        before.set(to, from)
        if (evens(this.#board, start, to)) return { before, end: to }
        next.push(to)
      }
      givers = next
    }

    return { before, end: null }
  }

  *#giverFor(to: number, givers: readonly number[]): Generator<void, number | null> {
    for (const from of givers) {
      if ((yield* this.#movable.find(from, to)) !== null) return from
    }
    return null
  }

  /** Makes the moves of a shortest chain from its end: so each is still possible when its turn comes, even if two are of one partition. */
  *#follow(before: ReadonlyMap<number, number>, end: number): Generator<void> {
    for (let to = end; before.get(to) !== to; to = before.get(to)!)
      yield* this.#movable.move(before.get(to)!, to)
  }
}

/** Returns whether no move between two of the brokers would make their loads more even. */
export function isLevel(board: Board, brokers: readonly number[]): boolean {
  return brokers.length === 0 || !evens(board, highest(board, brokers), lowest(board, brokers))
}

function lowest(board: Board, brokers: readonly number[]): number {
  return brokers.reduce((a, b) => (levelWith(board, b) < levelWith(board, a) ? b : a))
}

function highest(board: Board, brokers: readonly number[]): number {
  return brokers.reduce((a, b) => (levelWithout(board, b) > levelWithout(board, a) ? b : a))
}

/** Returns whether one less on `from` and one more on `to` makes the loads more even: the sum of their squares, each divided by its weight, falls. */
export function evens(board: Loads, from: number, to: number): boolean {
  return levelWithout(board, from) > levelWith(board, to)
}

function levelWithout({ loads, weights }: Loads, broker: number): number {
  return (loads[broker]! - 0.5) / weights[broker]!
}

function levelWith({ loads, weights }: Loads, broker: number): number {
  return (loads[broker]! + 0.5) / weights[broker]!
}
