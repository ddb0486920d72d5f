import type { Movable } from './movable.ts'

/** Loads and weights by broker number. */
export type Loads = { readonly loads: ArrayLike<number>; readonly weights: readonly number[] }

/** Says how high brokers stand: in the cluster, or in one topic. */
export type Scale = {
  /** Level of a broker that takes one more. */
  with(broker: number): number
  /** Level of a broker that gives one. */
  without(broker: number): number
  /** Returns whether one less on `from` and one more on `to` is more even. */
  evens(from: number, to: number): boolean
}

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
  readonly #scale: Scale
  readonly #movable: Movable
  /** Brokers that may still give something to one another. */
  #open: number[]

  constructor(scale: Scale, movable: Movable, brokers: readonly number[]) {
    this.#scale = scale
    this.#movable = movable
    this.#open = [...brokers]
  }

  /** Returns false when more could be done, but `mayGoOn` forbids it. */
  *level(mayGoOn: () => boolean): Generator<void, boolean> {
    while (!isLevel(this.#scale, this.#open)) {
      if (!mayGoOn()) return false
      const { before, end } = yield* this.#wayDown(highest(this.#scale, this.#open))
      if (end !== null) yield* this.#follow(before, end)
      // The highest broker reaches only brokers that are as high. No move will ever lead out of this group, or into it from the brokers below.
      else this.#open = this.#open.filter(broker => !before.has(broker))
    }
    return true
  }

  /** Searches the shortest way to a lower broker: one move further each time, the lowest brokers first. */
  *#wayDown(start: number): Generator<void, Way> {
    this.#open.sort((a, b) => this.#scale.with(a) - this.#scale.with(b) || a - b)
    const before = new Map([[start, start]])

    for (let givers = [start]; givers.length > 0;) {
      const next: number[] = []
      for (const to of this.#open) {
        const from = before.has(to) ? null : yield* this.#giverFor(to, givers)
        if (from === null) continue
        before.set(to, from)
        if (this.#scale.evens(start, to)) return { before, end: to }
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
export function isLevel(scale: Scale, brokers: readonly number[]): boolean {
  return brokers.length === 0 || !scale.evens(highest(scale, brokers), lowest(scale, brokers))
}

function lowest(scale: Scale, brokers: readonly number[]): number {
  return brokers.reduce((a, b) => (scale.with(b) < scale.with(a) ? b : a))
}

function highest(scale: Scale, brokers: readonly number[]): number {
  return brokers.reduce((a, b) => (scale.without(b) > scale.without(a) ? b : a))
}

/** Loads are more even when the sum of their squares, each divided by its weight, falls. */
export function clusterScale({ loads, weights }: Loads): Scale {
  const scale: Scale = {
    with: broker => (loads[broker]! + 0.5) / weights[broker]!,
    without: broker => (loads[broker]! - 0.5) / weights[broker]!,
    evens: (from, to) => scale.without(from) > scale.with(to),
  }
  return scale
}
