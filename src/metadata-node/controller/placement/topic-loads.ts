import type { Assignments } from './assignments.ts'
import { clusterScale, type Scale } from './levelling.ts'
import type { Board } from './movable.ts'
import { TopicShares } from './topic-shares.ts'

/** What each broker has of one topic, by broker number, and what it is to have. */
export type TopicLoad = { readonly counts: readonly number[]; readonly shares: TopicShares }
type Counted = TopicLoad & { readonly topic: number; readonly counts: number[] }

/** Topics with more partitions keep their counts. Those of smaller ones are made again: there may be hundreds of thousands. */
const RECOUNTED_MAX = 16

/** The replicas or the leaders of a board, topic by topic. All moves of the board must go through the boards that this gives out. */
export class TopicLoads {
  /** Moves so far. */
  moves = 0
  readonly #assignments: Assignments
  readonly #board: Board
  /** 0 for brokers that take no part. */
  readonly #weights: readonly number[]
  readonly #sharesByUnits = new Map<number, TopicShares>()
  readonly #large = new Map<number, Counted>()
  #last: Counted | null = null

  constructor(assignments: Assignments, board: Board, takers: readonly number[]) {
    this.#assignments = assignments
    this.#board = board
    const taking = new Set(takers)
    this.#weights = board.weights.map((weight, broker) => (taking.has(broker) ? weight : 0))
  }

  of(topic: number): TopicLoad {
    return this.#counted(topic)
  }

  /** Ranks brokers by their shares of a topic. Their loads in the cluster only order those of one rank. */
  scaleOf(topic: number): Scale {
    const cluster = clusterScale(this.#board)
    const rank = (broker: number, less: 0 | 1): number => {
      const { counts, shares } = this.#counted(topic)
      return shares.rank(broker, counts[broker]! - less)
    }
    return {
      with: broker => rank(broker, 0) + belowHalf(cluster.with(broker)),
      without: broker => rank(broker, 1) + belowHalf(cluster.without(broker)),
      evens: (from, to) => rank(from, 1) > rank(to, 0),
    }
  }

  /** Returns the board for moves that even out a topic. */
  freeBoard(): Board {
    return this.#boardWith(() => true)
  }

  /** Returns the board for moves that even out the cluster. It allows none that makes a topic less even. */
  boundBoard(): Board {
    return this.#boardWith((partition, from, to) => {
      const { counts, shares } = this.#counted(this.#assignments.topicOf(partition))
      return shares.rank(from, counts[from]! - 1) >= shares.rank(to, counts[to]!)
    })
  }

  #boardWith(isAllowed: Board['mayGo']): Board {
    const board = this.#board
    return {
      loads: board.loads,
      weights: board.weights,
      racks: board.racks,
      holders: partition => board.holders(partition),
      mayGoToRack: (partition, from, rack) => board.mayGoToRack(partition, from, rack),
      mayGo: (partition, from, to) => board.mayGo(partition, from, to) && isAllowed(partition, from, to),
      move: (partition, from, to) => {
        const { counts } = this.#counted(this.#assignments.topicOf(partition))
        board.move(partition, from, to)
        counts[from]! -= 1
        counts[to]! += 1
        this.moves += 1
      },
    }
  }

  #counted(topic: number): Counted {
    if (this.#last?.topic !== topic) this.#last = this.#large.get(topic) ?? this.#count(topic)
    return this.#last
  }

  #count(topic: number): Counted {
    const [first, end] = this.#assignments.rangeOf(topic)
    const counts = new Array<number>(this.#weights.length).fill(0)
    let units = 0
    for (let partition = first; partition < end; partition++)
      for (const broker of this.#board.holders(partition)) {
        if (!this.#weights[broker]) continue
        counts[broker]! += 1
        units += 1
      }

    const shares = this.#sharesByUnits.get(units) ?? new TopicShares(this.#weights, units)
    this.#sharesByUnits.set(units, shares)
    const counted = { topic, counts, shares }
    if (end - first > RECOUNTED_MAX) this.#large.set(topic, counted)
    return counted
  }
}

/** Keeps the order of levels, and makes them too small to outweigh a rank. */
function belowHalf(level: number): number {
  return level / (2 * (Math.abs(level) + 1))
}
