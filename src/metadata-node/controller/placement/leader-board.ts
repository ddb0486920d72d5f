import type { Assignments } from './assignments.ts'
import type { Board } from './movable.ts'
import type { BrokerLoad } from './view.ts'

/** Board of leaderships: the first places in replica lists. They go to another member of the list, so no data moves. */
export class LeaderBoard implements Board {
  readonly loads: Int32Array
  readonly weights: readonly number[]
  /** One rack for all brokers: within a list racks do not matter. */
  readonly racks: Int32Array
  readonly #assignments: Assignments
  /** Original replica lists of partitions that get another leader. */
  readonly #before = new Map<number, Int32Array>()

  constructor(assignments: Assignments, brokers: readonly BrokerLoad[]) {
    this.#assignments = assignments
    this.loads = Int32Array.from(brokers, broker => broker.leaders)
    this.weights = brokers.map(broker => broker.weight)
    this.racks = new Int32Array(brokers.length)
    for (const partition of assignments.changed()) {
      this.loads[assignments.original(partition)[0]!]! -= 1
      this.loads[assignments.at(partition)[0]!]! += 1
    }
  }

  holders(partition: number): Int32Array {
    return this.#assignments.at(partition).subarray(0, 1)
  }

  mayGoToRack(partition: number, from: number): boolean {
    return this.#assignments.at(partition)[0] === from
  }

  mayGo(partition: number, from: number, to: number): boolean {
    const replicas = this.#assignments.at(partition)
    return replicas[0] === from && replicas.includes(to)
  }

  /** Puts the new leader first; the others keep their order. */
  move(partition: number, from: number, to: number): void {
    const before = this.#before.get(partition) ?? this.#assignments.at(partition)
    this.#before.set(partition, before)
    this.#assignments.change(partition, Int32Array.of(to, ...before.filter(broker => broker !== to)))
    this.loads[from]! -= 1
    this.loads[to]! += 1
  }
}
