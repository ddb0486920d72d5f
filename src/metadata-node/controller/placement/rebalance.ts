import { Assignments, ROWS_PER_STEP } from './assignments.ts'
import { LeaderBoard } from './leader-board.ts'
import { clusterScale, isLevel, Levelling, type Scale } from './levelling.ts'
import { type Board, Movable } from './movable.ts'
import { type Crowd, repairRacks } from './rack-repair.ts'
import { type Evened, Reasons } from './reasons.ts'
import { ReplicaBoard } from './replica-board.ts'
import { type TopicLoad, TopicLoads } from './topic-loads.ts'
import type { BrokerLoad, PlacementView } from './view.ts'

export type RebalanceMove = {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  /** The new list. No data moves if it is the old one in another order. */
  readonly to: readonly number[]
  /** One sentence for people. */
  readonly reason: string
}

export type RebalancePlan = {
  /** Moves, topic by topic. */
  readonly moves: readonly RebalanceMove[]
  /** Replicas that are copied: what the plan costs. */
  readonly copies: number
  /** Nothing is left to do after these moves; false: plan again when they are done. */
  readonly complete: boolean
}

export type RebalanceLimits = {
  /** Partitions that one plan changes; a chain of moves that was begun goes on to its end. */
  readonly movesMax?: number
}

export const REBALANCE_MOVES_MAX = 1_000
/** A topic costs a look at each broker, and an uneven one at each pair of them. This is the cost of a look, in rows. */
const LOOK_ROWS = 4

/** Runs {@link rebalanceSteps} without a pause. */
export function planRebalance(view: PlacementView, limits: RebalanceLimits = {}): RebalancePlan {
  const steps = rebalanceSteps(view, limits)
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/**
 * Plans moves: they spread replicas that lie too close together, then even out the replicas of brokers, and last, by order
 * alone, their leaders. Both are evened out in each topic first, and then in the cluster as far as the topics stay even.
 * Yields every few milliseconds: the caller may let others run in between.
 */
export function* rebalanceSteps(
  view: PlacementView,
  { movesMax = REBALANCE_MOVES_MAX }: RebalanceLimits = {},
): Generator<void, RebalancePlan> {
  const plan = new Rebalance(view, yield* Assignments.of(view), movesMax)
  const complete = yield* plan.make()
  return { ...plan.result(), complete }
}

class Rebalance {
  readonly #brokers: readonly BrokerLoad[]
  readonly #assignments: Assignments
  readonly #movesMax: number
  readonly #replicas: ReplicaBoard
  /** Numbers of the brokers that get new replicas, and take part. */
  readonly #takers: readonly number[]
  /** Partitions whose replicas lay too close together, each with its crowded rack. */
  #crowds: ReadonlyMap<number, Crowd> = new Map()
  readonly #evened = {
    replicas: new Map<number, TopicLoad>(),
    leaders: new Map<number, TopicLoad>(),
  } satisfies Evened

  constructor({ brokers }: PlacementView, assignments: Assignments, movesMax: number) {
    this.#brokers = brokers
    this.#assignments = assignments
    this.#movesMax = movesMax
    this.#replicas = new ReplicaBoard(assignments, brokers)
    this.#takers = [...brokers.keys()].filter(number => brokers[number]!.unavailable === null)
  }

  /** Returns false when there is more to do than this plan may change. */
  *make(): Generator<void, boolean> {
    return (
      (yield* this.#repairRacks()) &&
      (yield* this.#level(this.#replicas, this.#evened.replicas, false)) &&
      (yield* this.#level(new LeaderBoard(this.#assignments, this.#brokers), this.#evened.leaders, true))
    )
  }

  *#repairRacks(): Generator<void, boolean> {
    const crowds = yield* repairRacks(this.#assignments, this.#replicas, this.#takers, this.#movesMax)
    this.#crowds = crowds.found
    return crowds.all
  }

  /** `movedFirst`: begins with partitions that are moved anyway, whose order costs nothing. */
  *#level(board: Board, evened: Map<number, TopicLoad>, movedFirst: boolean): Generator<void, boolean> {
    const topics = new TopicLoads(this.#assignments, board, this.#takers)
    if (!(yield* this.#levelTopics(topics, evened, movedFirst))) return false

    // A move lets other partitions of its topic go where they could not, and a search does not look back. So it is repeated.
    for (let moves = -1; moves !== topics.moves;) {
      moves = topics.moves
      const all = [0, this.#assignments.count] as const
      if (!(yield* this.#levelRange(clusterScale(board), topics.boundBoard(), all, movedFirst))) return false
    }
    return true
  }

  *#levelTopics(
    topics: TopicLoads,
    evened: Map<number, TopicLoad>,
    movedFirst: boolean,
  ): Generator<void, boolean> {
    const board = topics.freeBoard()
    const brokers = this.#takers.length
    let work = 0
    for (let topic = 0; topic < this.#assignments.topicCount; topic++) {
      const scale = topics.scaleOf(topic)
      const range = this.#assignments.rangeOf(topic)
      work += LOOK_ROWS * (range[1] - range[0] + brokers)
      if (!isLevel(scale, this.#takers)) {
        const { counts, shares } = topics.of(topic)
        const before = { counts: [...counts], shares }
        const moves = topics.moves
        const isDone = yield* this.#levelRange(scale, board, range, movedFirst)
        if (topics.moves > moves) evened.set(topic, before)
        if (!isDone) return false
        work += LOOK_ROWS * brokers ** 2
      }
      if (work < ROWS_PER_STEP) continue
      work = 0
      yield
    }
    return true
  }

  *#levelRange(
    scale: Scale,
    board: Board,
    range: readonly [first: number, end: number],
    movedFirst: boolean,
  ): Generator<void, boolean> {
    const assignments = this.#assignments
    if (movedFirst && assignments.changes > 0 && !isLevel(scale, this.#takers)) {
      const moved = yield* movableIn(board, range, partition => assignments.isChanged(partition))
      yield* new Levelling(scale, moved, this.#takers).level(() => true)
    }
    if (isLevel(scale, this.#takers)) return true
    const movable = yield* movableIn(board, range, partition => !assignments.isFixed(partition))
    return yield* new Levelling(scale, movable, this.#takers).level(
      () => assignments.changes < this.#movesMax,
    )
  }

  result(): Omit<RebalancePlan, 'complete'> {
    const reasons = new Reasons(this.#brokers, this.#assignments, this.#crowds, this.#evened)
    const changed = this.#assignments.changed().sort((a, b) => a - b)
    const moves = changed.flatMap(partition => this.#moveOf(partition, reasons))
    const copies = moves.reduce((sum, { from, to }) => sum + to.filter(id => !from.includes(id)).length, 0)
    return { moves, copies }
  }

  #moveOf(partition: number, reasons: Reasons): RebalanceMove[] {
    const from = this.#assignments.idsBefore(partition)
    const to = this.#assignments.ids(partition)
    if (from.every((brokerId, i) => brokerId === to[i])) return []
    return [{ ...this.#assignments.name(partition), from, to, reason: reasons.of(partition) }]
  }
}

function* movableIn(
  board: Board,
  [first, end]: readonly [number, number],
  mayMove: (partition: number) => boolean,
): Generator<void, Movable> {
  const movable = new Movable(board)
  for (let partition = first; partition < end; partition++) {
    if (mayMove(partition)) movable.add(partition)
    if (partition % ROWS_PER_STEP === ROWS_PER_STEP - 1) yield
  }
  return movable
}
