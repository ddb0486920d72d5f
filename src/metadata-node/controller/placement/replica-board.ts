import type { Assignments } from './assignments.ts'
import { hostNumbers } from './host-numbers.ts'
import type { Board } from './movable.ts'
import { keepsSpread, rackNumbers } from './racks.ts'
import type { BrokerLoad } from './view.ts'

/** Board of replicas. A replica may go to any broker, unless its partition would then lie closer together. */
export class ReplicaBoard implements Board {
  readonly loads: Int32Array
  readonly weights: readonly number[]
  readonly racks: Int32Array
  readonly hosts: Int32Array
  /** False: each broker has a host of its own. */
  readonly sharesHosts: boolean
  readonly #assignments: Assignments

  constructor(assignments: Assignments, brokers: readonly BrokerLoad[]) {
    this.#assignments = assignments
    this.loads = Int32Array.from(brokers, broker => broker.replicas)
    this.weights = brokers.map(broker => broker.weight)
    this.racks = rackNumbers(brokers)
    this.hosts = hostNumbers(brokers)
    this.sharesHosts = new Set(this.hosts).size < brokers.length
  }

  holders(partition: number): Int32Array {
    return this.#assignments.at(partition)
  }

  mayGoToRack(partition: number, from: number, rack: number): boolean {
    const replicas = this.#assignments.at(partition)
    if (!replicas.includes(from)) return false
    const home = this.racks[from]!
    return home === rack || keepsSpread(this.countInRack(replicas, home), this.countInRack(replicas, rack))
  }

  mayGo(partition: number, from: number, to: number): boolean {
    const replicas = this.#assignments.at(partition)
    if (replicas.includes(to) || !this.mayGoToRack(partition, from, this.racks[to]!)) return false
    return !this.sharesHosts || this.hosts[from] === this.hosts[to] || this.countOnHostOf(replicas, to) === 0
  }

  /** Returns 0 for a broker that was removed. */
  countOnHostOf(replicas: Int32Array, broker: number): number {
    const host = this.hosts[broker]
    if (host === undefined) return 0
    let count = 0
    for (let i = 0; i < replicas.length; i++) if (this.hosts[replicas[i]!] === host) count += 1
    return count
  }

  countInRack(replicas: Int32Array, rack: number): number {
    let count = 0
    for (let i = 0; i < replicas.length; i++) if (this.racks[replicas[i]!] === rack) count += 1
    return count
  }

  /** The new replica takes the place of the old one in the list. */
  move(partition: number, from: number, to: number): void {
    const replicas = this.#assignments.at(partition)
    this.#assignments.change(
      partition,
      replicas.map(broker => (broker === from ? to : broker)),
    )
    this.loads[from]! -= 1
    this.loads[to]! += 1
  }
}
