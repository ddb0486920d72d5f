import { type Assignments, ROWS_PER_STEP } from './assignments.ts'
import { improvesSpread } from './racks.ts'
import type { ReplicaBoard } from './replica-board.ts'

/** A broker of the host or the rack that held the most replicas of a partition, and how many these were. */
export type Crowd = { readonly level: 'host' | 'rack'; readonly broker: number; readonly replicas: number }

type Move = { readonly from: number; readonly to: number }

export type RackRepairs = {
  readonly found: ReadonlyMap<number, Crowd>
  /** False: there is more to do than was allowed. */
  readonly all: boolean
}

/**
 * Moves replicas of partitions that lie closer together than they need to: first off a host that holds several, then from the
 * rack that holds the most of them to one that holds at least two less. Each such move is needed, so they are the fewest.
 */
export function* repairRacks(
  assignments: Assignments,
  board: ReplicaBoard,
  takers: readonly number[],
  changesMax: number,
): Generator<void, RackRepairs> {
  const repair = new RackRepair(board, assignments, takers)
  const found = new Map<number, Crowd>()
  if (!repair.hasRacks && !board.sharesHosts) return { found, all: true }

  for (let partition = 0; partition < assignments.count; partition++) {
    if (partition % ROWS_PER_STEP === ROWS_PER_STEP - 1) yield
    const crowd = repair.crowd(partition)
    if (crowd.replicas < 2 || assignments.isFixed(partition)) continue

    for (let move = repair.find(partition); move !== null; move = repair.find(partition)) {
      if (!found.has(partition) && assignments.changes >= changesMax) return { found, all: false }
      found.set(partition, crowd)
      board.move(partition, move.from, move.to)
    }
  }

  return { found, all: true }
}

class RackRepair {
  readonly #assignments: Assignments
  readonly #board: ReplicaBoard
  /** Brokers that get new replicas, by rack. */
  readonly #takers = new Map<number, number[]>()

  constructor(board: ReplicaBoard, assignments: Assignments, takers: readonly number[]) {
    this.#assignments = assignments
    this.#board = board
    for (const broker of takers) {
      const rack = board.racks[broker]!
      this.#takers.set(rack, [...(this.#takers.get(rack) ?? []), broker])
    }
  }

  get hasRacks(): boolean {
    return this.#takers.size > 1
  }

  crowd(partition: number): Crowd {
    const members = this.#assignments.at(partition)
    const sharing = this.#board.sharesHosts ? members.find(one => this.#sharesHost(members, one)) : undefined
    if (sharing !== undefined)
      return { level: 'host', broker: sharing, replicas: this.#board.countOnHostOf(members, sharing) }
    if (!this.hasRacks) return { level: 'rack', broker: -1, replicas: 0 }

    let broker = -1
    let replicas = 0
    for (let i = 0; i < members.length; i++) {
      const count = this.#inRackOf(members, members[i]!)
      if (count <= replicas) continue
      broker = members[i]!
      replicas = count
    }
    return { level: 'rack', broker, replicas }
  }

  #sharesHost(members: Int32Array, broker: number): boolean {
    return this.#board.countOnHostOf(members, broker) > 1
  }

  #inRackOf(members: Int32Array, broker: number): number {
    const rack = this.#board.racks[broker]
    return rack === undefined ? 0 : this.#board.countInRack(members, rack)
  }

  find(partition: number): Move | null {
    const members = this.#assignments.at(partition)
    const holders = [...members].filter(broker => this.#takes(broker)).reverse()
    const sharing = holders.filter(broker => this.#sharesHost(members, broker))
    return this.#bestMove(members, sharing, () => true) ?? this.#bestMove(members, holders, improvesSpread)
  }

  /** `helps`: whether a replica is to go from a rack with so many of the partition to one with so many. */
  #bestMove(members: Int32Array, holders: readonly number[], helps: typeof improvesSpread): Move | null {
    const from = best(holders, (a, b) => {
      const byCrowd = this.#inRackOf(members, b) - this.#inRackOf(members, a)
      return byCrowd || this.#level(b, 0) - this.#level(a, 0)
    })
    if (from === null) return null

    const crowd = this.#inRackOf(members, from)
    const others = members.filter(broker => broker !== from)
    const to = best(
      this.#targets(members, inRack => helps(crowd, inRack)),
      (a, b) => {
        const byCrowd = this.#inRackOf(others, a) - this.#inRackOf(others, b)
        return byCrowd || this.#level(a, 1) - this.#level(b, 1)
      },
    )
    return to === null ? null : { from, to }
  }

  #takes(broker: number): boolean {
    return this.#takers.get(this.#board.racks[broker]!)?.includes(broker) === true
  }

  #targets(members: Int32Array, isOpen: (inRack: number) => boolean): number[] {
    const open = [...this.#takers].filter(([rack]) => isOpen(this.#board.countInRack(members, rack)))
    return open.flatMap(([, brokers]) =>
      brokers.filter(broker => this.#board.countOnHostOf(members, broker) === 0),
    )
  }

  #level(broker: number, more: number): number {
    return (this.#board.loads[broker]! + more) / this.#board.weights[broker]!
  }
}

function best(brokers: readonly number[], compare: (a: number, b: number) => number): number | null {
  return brokers.reduce<number | null>((a, b) => (a === null || compare(b, a) < 0 ? b : a), null)
}
